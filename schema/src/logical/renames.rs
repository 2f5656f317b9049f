//! Finds the fields that a program may have renamed without an alias, or has given their alias too late.

use super::expansion::pairs;
use super::logical_type::{LogicalType, Named};
use super::marks::Mark;
use super::merge::{Merge, Relation};

/// The fields of one struct, as a program and its table have them.
struct StructPair<'t> {
    /// The struct's path, with a dot after it.
    within: String,
    program: &'t [Named],
    table: &'t [Named],
}

/// Refuses a program that drops a field and adds one that could hold its values: a rename without an alias looks the same.
pub(crate) fn refuse_exchange(
    program: &LogicalType,
    table: &LogicalType,
    is_meant: &dyn Fn(&str) -> bool,
) -> Result<(), String> {
    for StructPair { within, program, table } in struct_pairs(program, table, "") {
        let dropped = unmatched(table, program).filter(|old| !is_meant(&format!("{within}{}", old.name)));
        let mut exchanges = dropped.flat_map(|old| unmatched(program, table).map(move |new| (old, new)));
        let could_hold = |(old, new): &(&Named, &Named)| {
            match (old.of.required(), new.of.required()) {
                // Whatever their signs are.
                (LogicalType::Integer(old), LogicalType::Integer(new)) => new.bits >= old.bits,
                (old, _) => Merge::of(Relation::Newer).types(old, &new.of, "").is_ok(),
            }
        };
        if let Some((Named { name: old, .. }, Named { name: new, .. })) = exchanges.find(could_hold) {
            return Err(format!(
                "the field `{within}{old}` is dropped, and the new field `{within}{new}` could hold its values; if it is the same \
                 field, give `{new}` #[serde(alias = \"{old}\")]; if it is another, give the record \
                 #[record(drops = \"{within}{old}\")]"
            ));
        }
    }
    Ok(())
}

/// The path and the alias of each field that the table has added beside the field which the alias names.
pub(crate) fn ignored_aliases(program: &LogicalType, table: &LogicalType) -> Vec<(String, String)> {
    let mut found = Vec::new();
    for StructPair { within, program, table } in struct_pairs(program, table, "") {
        let is_added = |field: &&Named| table.iter().any(|it| it.name == field.name && it.is(Mark::Added));
        let lacked = || table.iter().filter(|old| program.iter().all(|field| field.name != old.name));
        for field in program.iter().filter(is_added) {
            let aliased = lacked().filter(|old| field.has_alias(&old.name));
            found.extend(aliased.map(|old| (format!("{within}{}", field.name), old.name.clone())));
        }
    }
    found
}

/// Those of `fields` that `others` lack, unless an earlier version has removed them.
pub(super) fn unmatched<'f>(fields: &'f [Named], others: &'f [Named]) -> impl Iterator<Item = &'f Named> {
    fields.iter().filter(|field| !field.is(Mark::Removed) && field.counterpart(fields, others).is_none())
}

fn struct_pairs<'t>(program: &'t LogicalType, table: &'t LogicalType, within: &str) -> Vec<StructPair<'t>> {
    let mut all = Vec::new();
    if let (LogicalType::Struct(program), LogicalType::Struct(table)) = (program.required(), table.required())
    {
        all.push(StructPair { within: within.to_owned(), program, table });
    }

    for (name, ours, theirs) in pairs(program, table) {
        let within = name.map_or_else(|| within.to_owned(), |name| format!("{within}{name}."));
        all.extend(struct_pairs(ours, theirs, &within));
    }
    all
}
