//! The reserved name under which a restore fills a table, before the table takes its final name.

use tabularaft_schema::TableName;
use tabularaft_store::RESTORING_PREFIX;

/// A name that would be too long is cut and ends in its digest.
pub fn hidden_name(name: &TableName) -> TableName {
    let plain = format!("{RESTORING_PREFIX}{name}");
    let short = || {
        let digest = crc32c::crc32c(name.as_str().as_bytes());
        let kept = TableName::BYTES_MAX - 9;
        format!("{}-{digest:08x}", plain.get(..kept).unwrap_or(&plain))
    };
    let text = if plain.len() <= TableName::BYTES_MAX { plain.clone() } else { short() };
    TableName::new(&text).expect("a table's name behind the prefix, cut to length, is a table's name")
}

/// Whether `hidden` is the [`hidden_name`] of `name`.
pub(crate) fn is_hidden_name(hidden: &TableName, name: &TableName) -> bool {
    let Some(rest) = hidden.as_str().strip_prefix(RESTORING_PREFIX) else { return false };
    let is_cut = RESTORING_PREFIX.len() + name.as_str().len() > TableName::BYTES_MAX;

    if is_cut { hidden_name(name) == *hidden } else { rest == name.as_str() }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn hidden_names_are_names_and_differ_for_names_that_differ() {
        let long = |last: char| TableName::new(&format!("{}{last}", "x".repeat(127))).unwrap();
        let names = ["t".parse().unwrap(), long('a'), long('b')];
        assert_eq!(hidden_name(&names[0]).as_str(), "tabularaft_restoring.t");

        for name in &names {
            let hidden = hidden_name(name);
            let matching = names.iter().filter(|other| is_hidden_name(&hidden, other));
            assert_eq!(Vec::from_iter(matching), [name]);
        }
    }
}
