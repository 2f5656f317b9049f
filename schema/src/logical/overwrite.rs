//! Merges what a program writes into the stored value, so that the write changes only what its writer has changed.

use std::collections::BTreeMap;

use super::convert::Convert;
use super::items::{Form, Types, in_doubt, key_fields, overwrite_items};
use super::logical_type::{LogicalType, Named};
use super::marks::Mark;
use crate::error::RecordError;
use crate::record::value::Value;

/// The fields of a struct or a record in the table after a write. Those that the program lacks stay as they are.
pub(crate) fn overwrite_fields(
    written: &[Value],
    program: &[Named],
    stored: &[Value],
    table: &[Named],
) -> Result<Vec<Value>, RecordError> {
    let field = |(field, stored): (&Named, &Value)| {
        let given = field.counterpart(table, program).and_then(|(at, ours)| Some((written.get(at)?, ours)));
        let Some((value, ours)) = given else { return Ok(stored.clone()) };
        value.over(stored, Types::of(ours, field)).map_err(|error| error.within_name(&ours.name))
    };
    table.iter().zip(stored).map(field).collect()
}

impl Form for Value {
    fn read(&self, types: Types<'_>) -> Option<Self> {
        Convert::Read.value(self, types.table, types.program).ok()
    }

    fn fresh(&self, types: Types<'_>) -> Result<Self, RecordError> {
        Convert::Write.value(self, types.program, types.table)
    }

    fn over(&self, stored: &Self, types: Types<'_>) -> Result<Self, RecordError> {
        use LogicalType::{Enum, Map, Set, Struct, Tagged, Tuple};
        if self.is_null() || stored.is_null() || !types.program.sees_part_of(types.table) {
            return self.fresh(types);
        }
        match stored.read(types) {
            Some(read) if read == *self => return Ok(stored.clone()),
            Some(read) if self.is_other_than(&read, types) => return self.fresh(types),
            _ => {}
        }
        let types @ Types { program, table } = types.required();
        match (program, table) {
            (Struct(ours), Struct(theirs)) => {
                let fields =
                    overwrite_fields(&program.fields_in(self)?, ours, &table.fields_in(stored)?, theirs);
                table.with_fields(&fields?)
            }
            (Tuple(ours), Tuple(theirs)) => {
                let values = program.fields_in(self)?.into_iter().zip(table.fields_in(stored)?);
                let types = ours.iter().zip(theirs).map(|(program, table)| Types { program, table });
                let items = values.zip(types).map(|((item, stored), types)| item.over(&stored, types));
                table.with_fields(&items.collect::<Result<Vec<_>, _>>()?)
            }
            (Enum(ours), Enum(theirs)) => {
                let (variant, data) = program.variant_in(self)?;
                let (was, before) = table.variant_in(stored)?;
                let same = variant.counterpart(ours, theirs).filter(|(_, same)| same.name == was.name);
                let Some((place, _)) = same else { return self.fresh(types) };
                let data = data.over(&before, Types::of(variant, was));
                table.with_variant(place, &data.map_err(|error| error.within_name(&variant.name))?)
            }
            (Map(our_key, our_item), Map(key, item)) => table.with_entries(overwrite_entries(
                program.entries_in(self)?,
                table.entries_in(stored)?,
                Types { program: our_key, table: key },
                Types { program: our_item, table: item },
            )?),
            (Tagged(_), Tagged(_)) => {
                table.parse_json(&program.to_json(self)?.over(&table.to_json(stored)?, types)?)
            }
            _ => match (program.item().zip(table.item()), self, stored) {
                (Some((ours, theirs)), Self::List(written), Self::List(stored)) => {
                    let of_items = Types { program: ours, table: theirs };
                    table.with_items(overwrite_items(written, stored, of_items, matches!(table, Set(_)))?)
                }
                _ => self.fresh(types),
            },
        }
    }

    fn key(&self, types: Types<'_>) -> Option<Vec<Self>> {
        let types @ Types { program, table } = types.required();
        match (program, table) {
            (LogicalType::Struct(ours), LogicalType::Struct(theirs)) => {
                let values = program.fields_in(self).ok()?;
                key_fields(ours, theirs)?.into_iter().map(|(at, _)| values.get(at).cloned()).collect()
            }
            (LogicalType::Enum(ours), LogicalType::Enum(theirs)) => {
                let (variant, data) = program.variant_in(self).ok()?;
                let key = data.key(Types::of(variant, variant.counterpart(ours, theirs)?.1))?;
                Some([vec![variant.name.as_str().into()], key].concat())
            }
            (LogicalType::Tagged(_), LogicalType::Tagged(_)) => program.to_json(self).ok()?.key(types),
            _ => None,
        }
    }

    fn identity(&self, _: Types<'_>) -> Self {
        self.clone()
    }

    fn hides(&self, read: &Self, types: Types<'_>) -> bool {
        read.fresh(types).ok().as_ref() != Some(self)
    }
}

type Entries = Vec<(Value, Value)>;

/// An entry of a map is identified by what the writer knows of its key.
fn overwrite_entries(
    written: Entries,
    stored: Entries,
    of_keys: Types<'_>,
    of_values: Types<'_>,
) -> Result<Entries, RecordError> {
    let mut by_key = BTreeMap::new();
    for (key, value) in stored {
        let Some(read) = key.read(of_keys) else { continue };
        if by_key.insert(read, (key, value)).is_some() && !written.is_empty() {
            return Err(in_doubt());
        }
    }
    let entry = |(key, value): (Value, Value)| match by_key.remove(&key) {
        Some((stored_key, stored)) => Ok((stored_key, value.over(&stored, of_values)?)),
        None => Ok((key.fresh(of_keys)?, value.fresh(of_values)?)),
    };
    written.into_iter().map(entry).collect()
}

impl LogicalType {
    /// Whether a program with this type may read two different values of the table's type as one.
    #[must_use]
    pub fn sees_part_of(&self, table: &Self) -> bool {
        match (self.required(), table.required()) {
            (Self::Tagged(_), Self::Tagged(_)) => true,
            (Self::Struct(ours), Self::Struct(theirs)) => theirs.iter().any(|field| {
                field.counterpart(theirs, ours).is_none_or(|(_, same)| same.of.sees_part_of(&field.of))
            }),
            (Self::Enum(ours), Self::Enum(theirs)) => {
                theirs.iter().any(|variant| match variant.counterpart(theirs, ours) {
                    Some((_, same)) => same.of.sees_part_of(&variant.of),
                    None => ours.iter().any(|variant| variant.is(Mark::Other)),
                })
            }
            (ours, theirs) => ours.children().iter().zip(theirs.children()).any(|(a, b)| a.sees_part_of(b)),
        }
    }

    /// Whether a program with this type may read several values of the table's type as this one, which is in its readable form.
    #[must_use]
    pub fn stands_for_several(&self, readable: &Value, table: &Self) -> bool {
        match (self.required(), readable) {
            (Self::Enum(variants), Value::String(name)) => {
                variants.iter().any(|variant| variant.name == *name && variant.is(Mark::Other))
                    && self.sees_part_of(table)
            }
            _ => !readable.is_null() && self.sees_part_of(table),
        }
    }

    /// Whether the table's type has the values of this one in another order.
    #[must_use]
    pub fn sorts_unlike(&self, table: &Self) -> bool {
        match (self.required(), table.required()) {
            (Self::Enum(ours), Self::Enum(theirs)) => {
                !ours.iter().filter_map(|variant| Some(variant.counterpart(ours, theirs)?.0)).is_sorted()
            }
            (ours, theirs) => ours.children().iter().zip(theirs.children()).any(|(a, b)| a.sorts_unlike(b)),
        }
    }
}
