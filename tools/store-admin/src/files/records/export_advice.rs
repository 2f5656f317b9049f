//! Names the flag or the export option with which a refused file loads. The advice on a value names a program only if the
//! value shows that program.

use tabularaft::schema::__private::LogicalType;

use super::exported_values::in_own_form;

pub(super) const ESCAPED_TSV: &str =
    "give --escaped-tsv for tab-separated text that has escapes such as \\N, and no quoting";
pub(super) const DOUBLED_QUOTES: &str =
    "a cell with a quote needs quotes around it, and its own quote twice, as in \"12\"\" pipe\"";
pub(super) const HEADER: &str = "psql writes that row with the option `header`, and sqlite3 with -header";
const BARS: &str = "if `|` separates the cells, export with `psql --csv` or `sqlite3 -csv -header`";
pub(super) const INDEX_COLUMN: &str = "give --skip-column '' to leave the column out";
const ORIENT: &str = "pandas writes one object for each record with to_json(orient=\"records\"), and rounds \
     floats less with double_precision=15";
pub(super) const PSQL_JSON: &str = "from PostgreSQL, export JSON with `psql -At -c 'select row_to_json(TABLE.*) from TABLE'`, \
     and not with \\copy";
pub(super) const REQUIRED: &str = "only a field that is optional or has a default may lack its value";

const NO_COMMENTS: &str = "neither CSV nor JSON has comments, so delete the line";
const BYTES: &str = "bytes are base64, or pairs of hexadecimal digits after \\x or with --hex";
pub(super) const ESCAPED_BYTES: &str = r"in SQL, select `concat('\\x', hex(COLUMN)) as COLUMN`";
const PYTHON_BYTES: &str = r"Python prints bytes like this, so export `'\\x' + value.hex()` instead";

const WRAPPED_TEXT: &str = r#"mongoexport wraps times and ids like this, so unwrap them with `sed -E 's/\{"\$(date|oid)":("[^"]*")\}/\2/g'`"#;
const WRAPPED_VALUE: &str =
    "mongoexport wraps values like this, so replace each such object by its plain value";
const POSTGRES_ARRAY: &str = "PostgreSQL writes arrays like this, so select `to_json(COLUMN) as COLUMN`";

const ZONE: &str = "the time has no zone; if your times are in UTC, append Z to each, in SQL with \
     `concat(COLUMN, 'Z') as COLUMN`, or with `COLUMN || 'Z' as COLUMN` if that fails";
const TIME: &str = "a time needs the year first, a time of day and a zone";
const UNIT: &str = "a number does not show its unit, so export the value as text";
const ROUNDED: &str =
    "a large number with a decimal mark or an exponent may be rounded, so export all its digits";

/// The reason for which a value is refused, followed by a value that loads, and by the way out if one is known.
pub(super) fn refusal(why: &str, example: Option<String>, way_out: Option<String>) -> String {
    let example = example.map(|example| format!("a value that loads is `{example}`"));
    [Some(why.to_owned()), example, way_out].into_iter().flatten().collect::<Vec<_>>().join("; ")
}

/// The way out for a line that is no record in JSON.
pub(super) fn for_json_line(line: &str) -> Option<&'static str> {
    let is_object = line.starts_with('{');
    let is_json = || serde_json::from_str::<serde::de::IgnoredAny>(line).is_ok();
    let has_doubled_backslashes = line.contains(r#"\\""#) || line.starts_with(r"\n");
    match line {
        _ if [r#"{"columns":"#, r#"{"schema":"#, r#"{"0":"#].iter().any(|start| line.starts_with(start)) => {
            Some(ORIENT)
        }
        _ if line.starts_with(r#"{"dump":"#) => {
            Some("this is a dump of all tables, which `load --all` reads")
        }
        _ if line.starts_with('#') || line.starts_with("//") => Some(NO_COMMENTS),
        _ if line.starts_with("```") => Some("delete the lines with ```"),
        _ if line.starts_with('[') => Some("write one object for each record"),
        _ if is_json() => None,
        _ if has_doubled_backslashes || (!is_object && line.contains("json")) => Some(PSQL_JSON),
        _ if !is_object && line.contains('|') => Some(BARS),
        _ => None,
    }
}

/// The way out for text that the type refuses.
pub(super) fn for_value(of: &LogicalType, text: &str) -> Option<&'static str> {
    let number = text.replace(',', ".").parse::<f64>().ok();
    let is_time = matches!(of, LogicalType::Timestamp | LogicalType::SystemTime);
    Some(match of {
        _ if has_any(text, &["\"$number", "\"$binary\""]) => WRAPPED_VALUE,
        _ if has_any(text, &["\"$date\"", "\"$oid\""]) => WRAPPED_TEXT,
        _ if text.starts_with(r#"{"0":"#) && of.is_one_word() => ORIENT,
        _ if of.item().is_some() && is_postgres_array(text) => POSTGRES_ARRAY,
        LogicalType::Timestamp | LogicalType::SystemTime | LogicalType::Date | LogicalType::Duration
            if number.is_some() =>
        {
            UNIT
        }
        _ if is_time && in_own_form(of, &format!("{text}Z")).is_some() => ZONE,
        _ if is_time && in_own_form(of, text).is_none() => TIME,
        LogicalType::Bytes | LogicalType::ByteArray(_) if text.starts_with("b'") => PYTHON_BYTES,
        LogicalType::Bytes | LogicalType::ByteArray(_) => BYTES,
        LogicalType::Integer(_) if text.contains(['.', ',', 'e', 'E']) && number?.abs() >= 1e11 => ROUNDED,
        _ => return None,
    })
}

fn has_any(text: &str, signs: &[&str]) -> bool {
    signs.iter().any(|sign| text.contains(sign))
}

/// Such as `{a,b}`. An object has a colon after a quote, and a set of Python has spaces or apostrophes.
fn is_postgres_array(text: &str) -> bool {
    text.starts_with('{') && text.ends_with('}') && !has_any(text, &["\":", "{'", ", "])
}
