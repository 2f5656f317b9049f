//! Results on stdout, and what is missing in them on stderr.

use std::io::Write;

use serde_json::{Value, json};
use store_admin::toolkit::{Columns, Outcome, print, print_json};

use crate::control::listing::{Cell, Listing};
use crate::control::protocol::Unanswered;

pub(super) fn listing(names: &[&str], listing: &Listing, json: bool) -> Outcome {
    let Listing { rows, is_cut, is_stale, unanswered } = listing;
    if json {
        let rows = objects(names, listing);
        return print_json(
            &json!({ "rows": rows, "cut": is_cut, "stale": is_stale, "unanswered": unanswered }),
        );
    }
    print(&table(names, listing))?;
    if *is_cut {
        note(&format!(
            "warning: there are more rows than these {}; use --filter, or raise --limit",
            rows.len()
        ));
    }
    warn_if_stale(*is_stale);
    warn_of(unanswered);
    Ok(())
}

pub(super) fn objects(names: &[&str], listing: &Listing) -> Vec<Value> {
    listing.rows.iter().map(|row| names.iter().copied().zip(row.iter().map(value)).collect()).collect()
}

pub(super) fn table(names: &[&str], Listing { rows, .. }: &Listing) -> String {
    let headings: Vec<_> = names.iter().map(|name| name.to_uppercase()).collect();
    let has_numbers =
        |column: &usize| rows.iter().any(|row| matches!(row.get(*column), Some(Cell::Number(_))));
    let numeric: Vec<_> = (0..names.len()).filter(has_numbers).collect();
    let mut columns = Columns::new(headings.iter().map(String::as_str)).right(&numeric);
    rows.iter().for_each(|row| columns.row(row.iter().map(text)));
    columns.text()
}

pub(super) fn warn_if_stale(is_stale: bool) {
    if is_stale {
        note("warning: this node reaches no leader, so its tables may be out of date");
    }
}

pub(super) fn warn_of(unanswered: &Unanswered) {
    unanswered.iter().for_each(|(node, why)| note(&format!("warning: {node} did not answer: {why}")));
}

pub(super) fn note(line: &str) {
    // A closed stderr must not end the command.
    let _ = writeln!(std::io::stderr(), "{line}");
}

/// Clients choose their ids, topics and payloads, and must not steer the operator's terminal with them.
pub(super) fn printable(text: &str) -> String {
    let escape = |letter: char| match letter {
        '"' | '\'' | '\\' => letter.to_string(),
        _ => letter.escape_debug().to_string(),
    };
    text.chars().map(escape).collect()
}

fn text(cell: &Cell) -> String {
    match cell {
        Cell::Empty => "-".into(),
        Cell::Flag(flag) => if *flag { "yes" } else { "no" }.into(),
        Cell::Number(number) => number.to_string(),
        Cell::Text(text) => printable(text),
    }
}

fn value(cell: &Cell) -> Value {
    match cell {
        Cell::Empty => Value::Null,
        Cell::Flag(flag) => json!(flag),
        Cell::Number(number) => json!(number),
        Cell::Text(text) => json!(text),
    }
}

#[cfg(test)]
mod tests {
    #[test]
    fn what_would_steer_a_terminal_is_escaped() {
        assert_eq!(super::printable("küche \"1\"\n\x1b[2J\u{202e}"), r#"küche "1"\n\u{1b}[2J\u{202e}"#);
    }
}
