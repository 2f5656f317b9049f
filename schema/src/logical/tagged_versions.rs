//! Reads and overwrites the JSON of a tagged enum with another version of its type.
//!
//! JSON that was stored below feature level 3 may not fit its type. What does not fit is passed on unchanged.

use serde_json::{Map, Value as Json};

use super::items::{Form, Types, key_fields, overwrite_items};
use super::logical_type::{LogicalType, Named};
use super::marks::Mark;
use crate::error::RecordError;
use crate::record::json_text::json_text;
use crate::record::value::Value;

type Object = Map<String, Json>;

/// The JSON of type `from` as serde writes it for type `to`.
pub(super) fn read_json(json: &Json, from: &LogicalType, to: &LogicalType) -> Json {
    converted(json, from.required(), to.required()).unwrap_or_else(|| json.clone())
}

fn converted(json: &Json, from: &LogicalType, to: &LogicalType) -> Option<Json> {
    use LogicalType::{Enum, Map, Struct, Tagged, Tuple};
    Some(match (from, to) {
        (Struct(theirs), Struct(ours)) => Json::Object(read_members(json.as_object()?, theirs, ours)),
        (Enum(_) | Tagged(_), _) => {
            let (variant, data) = from.open_variant(json)?;
            let (_, same) = variant.read_as(from.variants()?, to.variants()?)?;
            let data = data.filter(|_| !same.is(Mark::Other));
            to.close_variant(same, data.map(|data| read_json(&data, &variant.of, &same.of)))
        }
        (Tuple(theirs), Tuple(ours)) => {
            let items =
                json.as_array().filter(|items| items.len() == theirs.len() && items.len() == ours.len())?;
            items
                .iter()
                .zip(theirs.iter().zip(ours))
                .map(|(item, (from, to))| read_json(item, from, to))
                .collect()
        }
        (Map(their_key, their_item), Map(key, item)) => {
            let entries = json.as_object()?.iter();
            entries
                .map(|(name, json)| (read_key(name, their_key, key), read_json(json, their_item, item)))
                .collect()
        }
        _ => {
            let (theirs, ours) = from.item().zip(to.item())?;
            json.as_array()?.iter().map(|item| read_json(item, theirs, ours)).collect()
        }
    })
}

/// Whether serde reads JSON of type `from`, or any JSON in its place, as the former type `to`.
pub(super) fn is_readable(json: &Json, from: &LogicalType, to: &LogicalType) -> bool {
    use LogicalType::{Enum, Map, Optional, Struct, Tagged, Tuple};
    if json.is_null() && matches!(from, Optional(_)) {
        return matches!(to, Optional(_) | LogicalType::Json);
    }
    let to = to.required();
    let from = if *from.required() == LogicalType::Json { to } else { from.required() };
    match (from, to, json) {
        (_, LogicalType::Json, _) => true,
        (Struct(theirs), Struct(ours), Json::Object(object)) => ours.iter().all(|field| {
            let same = field.counterpart(ours, theirs).map(|(_, same)| same);
            let given = same.and_then(|same| Some((same.member(theirs, object)?, same)));
            given.is_none_or(|(json, same)| is_readable(json, &same.of, &field.of))
        }),
        (Enum(_) | Tagged(_), ..) => from.open_variant(json).is_some_and(|(variant, data)| {
            let same =
                from.variants().zip(to.variants()).and_then(|(theirs, ours)| variant.read_as(theirs, ours));
            same.is_some_and(|(_, same)| {
                same.of.is_unit() || data.is_none_or(|data| is_readable(&data, &variant.of, &same.of))
            })
        }),
        (Tuple(theirs), Tuple(ours), Json::Array(items)) => {
            items.iter().zip(theirs.iter().zip(ours)).all(|(item, (from, to))| is_readable(item, from, to))
        }
        (Map(their_key, their_item), Map(key, item), Json::Object(object)) => {
            object.iter().all(|(name, json)| {
                (their_key == key || key.parse_text(&read_key(name, their_key, key)).is_ok())
                    && is_readable(json, their_item, item)
            })
        }
        _ => match from.item().zip(to.item()).zip(json.as_array()) {
            Some(((theirs, ours), items)) => items.iter().all(|item| is_readable(item, theirs, ours)),
            None => from == to || to.parse_json(json).is_ok(),
        },
    }
}

/// The key of a map may be a renamed variant.
fn read_key(name: &str, from: &LogicalType, to: &LogicalType) -> String {
    let renamed = || {
        let (variant, _) = from.open_variant(&name.into())?;
        Some(variant.counterpart(from.variants()?, to.variants()?)?.1.name.as_str())
    };
    renamed().unwrap_or(name).to_owned()
}

fn read_members(object: &Object, from: &[Named], to: &[Named]) -> Object {
    let mut members = object.clone();
    members.retain(|name, _| Named::position(from, name).is_none());
    for field in to {
        let given = match field.counterpart(to, from) {
            Some((_, theirs)) => {
                let json = theirs.member(from, object).cloned().or_else(|| theirs.if_absent());
                json.map(|json| read_json(&json, &theirs.of, &field.of))
            }
            None if field.member(to, &members).is_some() => continue,
            None => None,
        };
        set(&mut members, field, given.or_else(|| field.if_absent()));
    }
    members
}

/// Sets a member, or leaves it out where serde does.
fn set(members: &mut Object, field: &Named, json: Option<Json>) {
    match json.filter(|json| !field.is(Mark::Omitted) || field.if_absent().as_ref() != Some(json)) {
        Some(json) => members.insert(field.name.clone(), json),
        None => members.shift_remove(&field.name),
    };
}

fn overwrite_members(
    written: &Object,
    program: &[Named],
    stored: &Object,
    table: &[Named],
) -> Result<Object, RecordError> {
    let mut members = read_members(stored, table, table);
    for field in program {
        let given = field.member(program, written).cloned().or_else(|| field.if_absent());
        // The table does not describe the fields that a program had removed before feature level 3.
        let same = field.counterpart(program, table).map_or(field, |(_, same)| same);
        let types = Types::of(field, same);
        let json = given.map(|json| match members.get(&same.name) {
            Some(stored) => json.over(stored, types),
            None => json.fresh(types),
        });
        set(&mut members, same, json.transpose().map_err(|error| error.within_name(&field.name))?);
    }
    Ok(members)
}

/// `None` if the written JSON has nothing of the structure of the table's type.
fn overwritten(written: &Json, stored: &Json, types: Types<'_>) -> Option<Result<Json, RecordError>> {
    use LogicalType::{Enum, Map, Set, Struct, Tagged, Tuple};
    let Types { program, table } = types;
    let items = stored.as_array().map_or(&[][..], Vec::as_slice);
    Some(match (program, table) {
        (Struct(ours), Struct(theirs)) => {
            let stored = stored.as_object().cloned().unwrap_or_default();
            overwrite_members(written.as_object()?, ours, &stored, theirs).map(Json::Object)
        }
        (Enum(_) | Tagged(_), _) => {
            let (variant, data) = program.open_variant(written)?;
            let (_, same) = variant.counterpart(program.variants()?, table.variants()?)?;
            let before = table.open_variant(stored).filter(|(was, _)| was.name == same.name);
            let before = before.and_then(|(_, data)| data).unwrap_or_default();
            let data = data.map(|data| data.over(&before, Types::of(variant, same)));
            data.transpose().map(|data| table.close_variant(same, data))
        }
        (Tuple(ours), Tuple(theirs)) if ours.len() == theirs.len() => {
            let written = written.as_array().filter(|written| written.len() == ours.len())?;
            let values = written.iter().zip(items.iter().chain(std::iter::repeat(&Json::Null)));
            let types = ours.iter().zip(theirs).map(|(program, table)| Types { program, table });
            values.zip(types).map(|((item, stored), types)| item.over(stored, types)).collect()
        }
        (Map(our_key, our_item), Map(key, item)) => {
            let entry = |(name, json): (&String, &Json)| {
                let name = read_key(name, our_key, key);
                let stored = stored.get(&name).unwrap_or(&Json::Null);
                Ok((name, json.over(stored, Types { program: our_item, table: item })?))
            };
            written.as_object()?.iter().map(entry).collect()
        }
        _ => {
            let of_items = Types { program: program.item()?, table: table.item()? };
            overwrite_items(written.as_array()?, items, of_items, matches!(table, Set(_))).map(Json::Array)
        }
    })
}

impl Form for Json {
    fn read(&self, types: Types<'_>) -> Option<Self> {
        Some(read_json(self, types.table, types.program))
    }

    fn fresh(&self, types: Types<'_>) -> Result<Self, RecordError> {
        self.over(&Self::Null, types)
    }

    fn over(&self, stored: &Self, types: Types<'_>) -> Result<Self, RecordError> {
        let read = read_json(stored, types.table, types.program);
        if read == *self {
            return Ok(stored.clone());
        }
        let stored = if self.is_other_than(&read, types) { &Self::Null } else { stored };
        overwritten(self, stored, types.required()).unwrap_or_else(|| Ok(self.clone()))
    }

    fn key(&self, types: Types<'_>) -> Option<Vec<Value>> {
        let Types { program, table } = types.required();
        if let (LogicalType::Struct(ours), LogicalType::Struct(theirs)) = (program, table) {
            let text = |field: &Named| json_text(self.get(&field.name).cloned().unwrap_or_default());
            return Some(
                key_fields(ours, theirs)?.into_iter().map(|(_, field)| text(field).into()).collect(),
            );
        }
        let (variant, data) = program.open_variant(self)?;
        let (_, same) = variant.counterpart(program.variants()?, table.variants()?)?;
        Some([vec![variant.name.as_str().into()], data?.key(Types::of(variant, same))?].concat())
    }

    fn identity(&self, types: Types<'_>) -> Value {
        json_text(read_json(self, types.program, types.program)).into()
    }

    fn hides(&self, read: &Self, types: Types<'_>) -> bool {
        read.fresh(types).ok() != Some(read_json(self, types.table, types.table))
    }
}
