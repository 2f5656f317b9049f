//! Values as other programs export them. A form is read only if the form has exactly one value in the field's type.

use chrono::{DateTime, Datelike as _, NaiveDate, SecondsFormat};
use tabularaft::schema::__private::LogicalType;
use tabularaft::schema::Value;

/// From here on a floating-point number may be the rounding of another integer.
const EXACT_FLOAT_END: u64 = 1 << 53;
/// From here on a spreadsheet shows an integer with an exponent, and saves only the digits that it shows.
const EXACT_EXPONENT_END: u64 = 100_000_000_000;

/// The words for true and false: first those of databases, then those of spreadsheets in their languages.
const TRUTH_WORDS: [(&str, &str); 24] = [
    ("TRUE", "FALSE"),
    ("T", "F"),
    ("1", "0"),
    ("1.0", "0.0"),
    ("YES", "NO"),
    ("Y", "N"),
    ("ON", "OFF"),
    ("CERT", "FALS"),        // Catalan
    ("PRAVDA", "NEPRAVDA"),  // Czech, Slovak
    ("SAND", "FALSK"),       // Danish
    ("WAAR", "ONWAAR"),      // Dutch
    ("TOSI", "EPÄTOSI"),     // Finnish
    ("VRAI", "FAUX"),        // French
    ("WAHR", "FALSCH"),      // German
    ("IGAZ", "HAMIS"),       // Hungarian
    ("VERO", "FALSO"),       // Italian
    ("SANN", "USANN"),       // Norwegian
    ("PRAWDA", "FAŁSZ"),     // Polish
    ("VERDADEIRO", "FALSO"), // Portuguese
    ("ИСТИНА", "ЛОЖЬ"),      // Russian
    ("VERDADERO", "FALSO"),  // Spanish
    ("SANT", "FALSKT"),      // Swedish
    ("DOĞRU", "YANLIŞ"),     // Turkish
    ("ІСТИНА", "ХИБНІСТЬ"),  // Ukrainian
];

/// The text in the form that the type reads. `None` if the text has no value, or several possible values.
pub(super) fn in_own_form(of: &LogicalType, text: &str) -> Option<String> {
    match of.required() {
        LogicalType::Bool => truth(text).map(|truth| truth.to_string()),
        LogicalType::Integer(_) => Decimal::parse(text)?.integer(),
        LogicalType::F32 | LogicalType::F64 => Some(Decimal::parse(text)?.as_json()),
        LogicalType::Timestamp | LogicalType::SystemTime => time(text),
        LogicalType::Date => day_of_midnight(text).map(str::to_owned).or_else(|| day(text)),
        LogicalType::Bytes | LogicalType::ByteArray(_) => {
            LogicalType::Bytes.to_text(&Value::Bytes(hex_bytes(text)?)).ok()
        }
        _ => None,
    }
}

fn truth(text: &str) -> Option<bool> {
    let word = text.to_uppercase();
    TRUTH_WORDS.iter().find_map(|(yes, no)| (word == *yes || word == *no).then(|| word == *yes))
}

/// Needs a zone, such as `+01`, `+0100` or `UTC`.
fn time(text: &str) -> Option<String> {
    let (day, clock) = day_and_clock(text)?;
    let text = format!("{day} {}", clock.replace("UTC", "Z"));
    let formats = ["%F %T%.f %#z", "%F %R %#z"];
    let time = formats.iter().find_map(|format| DateTime::parse_from_str(&text, format).ok())?;
    Some(time.to_rfc3339_opts(SecondsFormat::AutoSi, true))
}

/// A day whose month cannot be mistaken: the year comes first, or the month has its English name.
fn day(text: &str) -> Option<String> {
    let formats = ["%Y/%m/%d", "%d %B %Y", "%d-%B-%Y", "%B %d, %Y"];
    let day = formats.iter().find_map(|format| NaiveDate::parse_from_str(text, format).ok())?;
    (day.year() >= 1_000).then(|| day.to_string())
}

/// pandas has no type for a day.
fn day_of_midnight(text: &str) -> Option<&str> {
    let (day, clock) = day_and_clock(text)?;
    (clock.starts_with("00:00") && clock.bytes().all(|byte| b"0:.".contains(&byte))).then_some(day)
}

/// The year must come first, with four digits.
fn day_and_clock(text: &str) -> Option<(&str, &str)> {
    text.split_once(['T', ' ']).filter(|(day, _)| day.find('-') == Some(4))
}

/// PostgreSQL's `\x00ff`. Without that prefix, hexadecimal digits may be base64 too.
fn hex_bytes(text: &str) -> Option<Vec<u8>> {
    let pairs = text.strip_prefix("\\x")?.as_bytes().chunks(2);
    let bytes = pairs.map(|pair| match *pair {
        [high, low] => u8::try_from(char::from(high).to_digit(16)? * 16 + char::from(low).to_digit(16)?).ok(),
        _ => None,
    });
    bytes.collect()
}

/// A number with a decimal point, kept as digits so that nothing is rounded.
struct Decimal<'t> {
    sign: &'static str,
    whole: &'t str,
    fraction: &'t str,
    exponent: Option<i16>,
}

impl<'t> Decimal<'t> {
    fn parse(text: &'t str) -> Option<Self> {
        let sign = if text.starts_with('-') { "-" } else { "" };
        let unsigned = text.strip_prefix(['+', '-']).unwrap_or(text);
        let (digits, exponent) = match unsigned.split_once(['e', 'E']) {
            Some((digits, exponent)) => (digits, Some(exponent.parse().ok()?)),
            None => (unsigned, None),
        };

        let (whole, fraction) = digits.split_once('.').unwrap_or((digits, ""));
        let is_number = whole.len() + fraction.len() > 0
            && whole.bytes().chain(fraction.bytes()).all(|byte| byte.is_ascii_digit());
        is_number.then_some(Self { sign, whole: whole.trim_start_matches('0'), fraction, exponent })
    }

    fn as_json(&self) -> String {
        let point = if self.fraction.is_empty() { "" } else { "." };
        let exponent = self.exponent.map(|exponent| format!("e{exponent}")).unwrap_or_default();
        format!("{}{:0>1}{point}{}{exponent}", self.sign, self.whole, self.fraction)
    }

    fn integer(&self) -> Option<String> {
        let digits = [self.whole, self.fraction].concat();
        let significant = digits.trim_end_matches('0');
        if significant.is_empty() {
            return Some("0".to_owned());
        }

        let places = self.whole.len().checked_add_signed(self.exponent.unwrap_or(0).into())?;
        let zeros = u32::try_from(places.checked_sub(significant.len())?).ok()?;
        let number = significant.parse::<u64>().ok()?.checked_mul(10_u64.checked_pow(zeros)?)?;
        let end = if self.exponent.is_some() { EXACT_EXPONENT_END } else { EXACT_FLOAT_END };
        (number < end).then(|| format!("{}{number}", self.sign))
    }
}
