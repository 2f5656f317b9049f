//! Refuses a write that takes an item to another place of its record, and would leave its unknown fields behind.
//!
//! Whether they belong to the item or to the place is in doubt: the administrator of one room may be a guest in the next.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::Value as Json;

use super::items::{Form, Types};
use super::logical_type::{LogicalType, Named};
use crate::error::RecordError;
use crate::record::value::Value;

/// Compares the fields of a record of the table before and after a program's write.
pub(crate) fn check_moves(
    before: &[Value],
    after: &[Value],
    program: &[Named],
    table: &[Named],
) -> Result<(), RecordError> {
    let mut moves = Moves::default();
    for ((field, before), after) in table.iter().zip(before).zip(after) {
        let Some((_, ours)) = field.counterpart(table, program) else { continue };
        if before != after && ours.of.sees_part_of(&field.of) {
            let types = Types::of(ours, field);
            moves.compare(&ours.name, &field.of.to_json(before)?, &field.of.to_json(after)?, types);
        }
    }
    let Some((_, field)) = moves.gone.into_iter().find(|(item, _)| moves.come.contains(item)) else {
        return Ok(());
    };
    let problem = "an item moves to another place, and has values in fields that this record version does not have; its #[key] \
                   identifies it only within one list, so move it with a program that has those fields, or remove and add it \
                   in separate writes, which resets them";
    Err(RecordError::Refused { field, problem: problem.to_owned() })
}

/// The type of an item in the program, and its key or else its content.
type Identity = (String, Vec<Value>);

/// The outermost items in a value, by their paths and identities.
type Items<'t> = BTreeMap<(String, Identity), (Json, Types<'t>)>;

#[derive(Default)]
struct Moves {
    /// The items with unknown values that have left their place, and the field in which that is.
    gone: Vec<(Identity, String)>,
    /// The items that are new in their place.
    come: BTreeSet<Identity>,
}

impl Moves {
    fn compare(&mut self, field: &str, before: &Json, after: &Json, types: Types<'_>) {
        let [before, after] = [before, after].map(|json| items_of(vec![Part::named("", json, types)]));
        self.compare_items(field, before, after);
    }

    fn compare_items(&mut self, field: &str, before: Items<'_>, mut after: Items<'_>) {
        for (place, (json, types)) in before {
            match after.remove(&place) {
                Some((now, _)) if now != json => {
                    let [before, after] =
                        [&json, &now].map(|json| items_of(parts(json, types).unwrap_or_default()));
                    self.compare_items(field, before, after);
                }
                None if json.read(types).is_some_and(|read| json.hides(&read, types)) => {
                    self.gone.push((place.1, field.to_owned()))
                }
                _ => {}
            }
        }
        self.come.extend(after.into_keys().map(|(_, identity)| identity));
    }
}

/// A value inside another.
struct Part<'t> {
    path: String,
    json: Json,
    types: Types<'t>,
    is_in_list: bool,
}

impl<'t> Part<'t> {
    fn named(name: impl ToString, json: &Json, types: Types<'t>) -> Self {
        Self { path: name.to_string(), json: json.clone(), types, is_in_list: false }
    }

    /// Outside of a list only a key makes a value an item.
    fn identity(&self) -> Option<Identity> {
        let read = self.json.read(self.types)?;
        let content = || self.is_in_list.then(|| vec![read.identity(self.types)]);
        let values = read.key(self.types).or_else(content)?;
        Some((self.types.program.required().to_string(), values))
    }
}

fn items_of(mut open: Vec<Part<'_>>) -> Items<'_> {
    let mut items = Items::new();
    while let Some(part) = open.pop() {
        if part.json.is_null() || !part.types.program.sees_part_of(part.types.table) {
            continue;
        }
        if let Some(identity) = part.identity() {
            items.insert((part.path, identity), (part.json, part.types));
            continue;
        }
        let inner = parts(&part.json, part.types).into_iter().flatten();
        open.extend(inner.map(|inner| Part { path: format!("{}.{}", part.path, inner.path), ..inner }));
    }
    items
}

/// What the program knows directly inside a value of the table.
fn parts<'t>(json: &Json, types: Types<'t>) -> Option<Vec<Part<'t>>> {
    use LogicalType::{Enum, Map, Struct, Tagged, Tuple};
    let Types { program, table } = types.required();
    Some(match (program, table) {
        (Struct(ours), Struct(theirs)) => {
            let part = |field: &'t Named| {
                let types = Types::of(field.counterpart(theirs, ours)?.1, field);
                Some(Part::named(&field.name, field.member(theirs, json.as_object()?)?, types))
            };
            theirs.iter().filter_map(part).collect()
        }
        (Enum(_) | Tagged(_), _) => {
            let (variant, data) = table.open_variant(json)?;
            let (_, ours) = variant.counterpart(table.variants()?, program.variants()?)?;
            vec![Part::named(&variant.name, &data?, Types::of(ours, variant))]
        }
        (Tuple(ours), Tuple(theirs)) => {
            let types = ours.iter().zip(theirs).map(|(program, table)| Types { program, table });
            let items = json.as_array()?.iter().zip(types).enumerate();
            items.map(|(place, (json, types))| Part::named(place, json, types)).collect()
        }
        (Map(_, program), Map(_, table)) => {
            let types = Types { program, table };
            let of_pair = |pair: &Json| Some(Part::named(pair.get(0)?, pair.get(1)?, types));
            match json {
                Json::Object(entries) => {
                    entries.iter().map(|(key, json)| Part::named(key, json, types)).collect()
                }
                pairs => pairs.as_array()?.iter().filter_map(of_pair).collect(),
            }
        }
        _ => {
            let types = Types { program: program.item()?, table: table.item()? };
            json.as_array()?
                .iter()
                .map(|json| Part { is_in_list: true, ..Part::named("", json, types) })
                .collect()
        }
    })
}
