//! Names the flag or the export option with which a refused file loads.

use tabularaft::schema::__private::LogicalType;

pub(super) const ESCAPED_TSV: &str =
    "give --escaped-tsv for tab-separated text without quoting, as PostgreSQL and MySQL write it";
pub(super) const HEADER: &str = "psql writes that row with the option `header`, and sqlite3 with -header";
pub(super) const BARS: &str =
    "if `|` separates the cells, export with `psql --csv` or `sqlite3 -csv -header`";
pub(super) const INDEX_COLUMN: &str =
    "give --skip-column '' to leave the column out, or export from pandas with index=False";
pub(super) const ORIENT: &str = "pandas writes one object for each record with to_json(orient=\"records\"), and rounds \
     floats less with double_precision=15";
pub(super) const BYTES: &str = "export bytes as base64, or as \\x with hexadecimal digits: `iif(COLUMN is null, null, '\\x' || hex(COLUMN)) as COLUMN` in \
     sqlite3, and `.map(lambda b: '\\\\x' + b.hex(), na_action='ignore')` in pandas";

pub(super) const ESCAPED_BYTES: &str =
    r"export bytes as \x with hexadecimal digits: `concat('\\x', hex(COLUMN)) as COLUMN` in MySQL";
const PSQL_JSON: &str = "from PostgreSQL, export JSON with `psql -At -c 'select row_to_json(TABLE) from TABLE'`, and not with \\copy";

const ZONE: &str = "a time needs the year first and a zone, as in 2026-03-01 12:00:00+01; if your times are in UTC, \
     export `COLUMN at time zone 'UTC' as COLUMN` in psql, `COLUMN || 'Z' as COLUMN` in sqlite3, \
     and `.dt.tz_localize('UTC')` in pandas";
const UNIT: &str = "a number does not show its unit, so export the value as text: to_json(date_format=\"iso\", \
     date_unit=\"us\") in pandas, and `datetime(COLUMN, 'unixepoch') || 'Z' as COLUMN` for seconds in sqlite3; in a \
     spreadsheet, format the column as YYYY-MM-DD";
const ROUNDED: &str = "a large number with a decimal mark or an exponent may be rounded, so export all its digits, \
     in pandas with the type Int64";
pub(super) const MISSING: &str = "export a missing value as an empty cell";

/// The reason for which the type refuses the text, followed by the way out if one is known.
pub(super) fn with_way_out(why: &str, of: &LogicalType, text: &str) -> String {
    way_out(of.required(), text).map_or_else(|| why.to_owned(), |way_out| format!("{why}; {way_out}"))
}

/// Whether the text is a missing value of an escaped file. The way out for such a text is [`ESCAPED_TSV`].
pub(super) fn is_escaped_null(text: &str) -> bool {
    text == "\\N"
}

/// The way out for a line that is no record in JSON.
pub(super) fn for_json_line(line: &str) -> Option<&'static str> {
    let is_object = line.starts_with('{');
    let has_doubled_backslashes =
        line.contains(r#"\\""#) || line.contains(r"\\\\x") || line.starts_with(r"\n");
    match line {
        _ if has_doubled_backslashes || (!is_object && line.contains("json")) => Some(PSQL_JSON),
        _ if !is_object && line.contains('|') => Some(BARS),
        _ if [r#"{"columns":"#, r#"{"schema":"#, r#"{"0":"#, "["]
            .iter()
            .any(|start| line.starts_with(start)) =>
        {
            Some(ORIENT)
        }
        _ => None,
    }
}

fn way_out(of: &LogicalType, text: &str) -> Option<&'static str> {
    let number = text.parse::<f64>().ok();
    Some(match of {
        _ if is_escaped_null(text) => ESCAPED_TSV,
        // The advice on the whole row follows.
        _ if text.starts_with("\\\\x") => return None,
        _ if ["NULL", "NA", "<NA>", "NaT", "None"].contains(&text) => MISSING,
        _ if text == "null" => return None,
        _ if text.starts_with("{\"") && of.is_one_word() => ORIENT,
        LogicalType::Timestamp | LogicalType::SystemTime | LogicalType::Date if number.is_some() => UNIT,
        LogicalType::Timestamp | LogicalType::SystemTime => ZONE,
        LogicalType::Bytes | LogicalType::ByteArray(_) => BYTES,
        LogicalType::Integer(_) if text.contains(['.', 'e', 'E']) && number?.abs() >= 1e11 => ROUNDED,
        _ => return None,
    })
}
