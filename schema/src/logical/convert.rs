//! Converts a value from one version of its type to another, by names and by value.
//!
//! Converting to the same type checks a value and gives it its one encoding.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use super::logical_type::{LogicalType, Named};
use crate::error::RecordError;
use crate::name::{NodeName, TableName};
use crate::record::value::Value;
use crate::record::value_codec::{self, Reader};

type Converted = Result<Value, RecordError>;

/// The value of type `from` as one of type `to`. Fields that `from` lacks keep what they have in `replaced`, the value
/// of type `to` that is being overwritten, or else get their initial values.
pub(crate) fn convert(
    value: &Value,
    from: &LogicalType,
    to: &LogicalType,
    replaced: Option<&Value>,
) -> Converted {
    use LogicalType::{Enum, Integer, Json, Map, Optional, Struct, Tuple};
    let replaced = replaced.filter(|replaced| !replaced.is_null());
    match (from.required(), to, value) {
        (_, Optional(_), Value::Null) => Ok(Value::Null),
        (_, _, Value::Null) => Err(to.mistyped("null")),
        (Json, Optional(_), Value::String(text)) if text == "null" => {
            Err(to.mistyped("Some(null), which JSON cannot tell from None"))
        }
        (from, Optional(to), _) => convert(value, from, to, replaced),
        (Integer(theirs), Integer(ours), _) => {
            let number = theirs.number(value).ok_or_else(|| to.mistyped(value.kind_name()))?;
            ours.value(number).ok_or_else(|| to.mistyped(format!("the number {number}")))
        }
        (from @ Struct(theirs), Struct(ours), _) => {
            let replaced = replaced.map(|replaced| to.fields_in(replaced)).transpose()?;
            to.with_fields(&convert_fields(&from.fields_in(value)?, theirs, ours, replaced.as_deref())?)
        }
        (from @ Tuple(_), Tuple(_), _) => convert_tuple(value, from, to, replaced),
        (from @ Enum(theirs), Enum(ours), _) => {
            let (variant, data) = from.variant_in(value)?;
            let unknown = || to.mistyped(format!("the variant {}", variant.name));
            let (place, same) = variant.counterpart(theirs, ours).ok_or_else(unknown)?;
            let replaced = replaced.map(|replaced| to.variant_in(replaced)).transpose()?;
            let replaced = replaced.filter(|(was, _)| was.name == same.name).map(|(_, data)| data);
            let data = convert(&data, &variant.of, &same.of, replaced.as_ref());
            to.with_variant(place, &data.map_err(|error| error.within_name(&same.name))?)
        }
        (from @ Map(their_key, their_item), Map(key, item), _) => {
            let replaced = replaced.map(|replaced| to.entries_in(replaced)).transpose()?;
            let replaced: BTreeMap<Value, Value> = replaced.into_iter().flatten().collect();
            let entry = |(name, value): (Value, Value)| {
                let name = convert(&name, their_key, key, None)?;
                let value = convert(&value, their_item, item, replaced.get(&name))?;
                Ok((name, value))
            };
            to.with_entries(from.entries_in(value)?.into_iter().map(entry).collect::<Result<_, _>>()?)
        }
        (from, _, _) => match (from.item(), to.item(), value) {
            (Some(theirs), Some(ours), Value::List(items)) => to.with_items(convert_items(
                items,
                theirs,
                ours,
                replaced,
                !matches!(to, LogicalType::Set(_)),
            )?),
            _ => to.checked(value.clone()),
        },
    }
}

/// As [`convert`], for the fields of a struct or a record.
pub(crate) fn convert_fields(
    values: &[Value],
    from: &[Named],
    to: &[Named],
    replaced: Option<&[Value]>,
) -> Result<Vec<Value>, RecordError> {
    let field = |(place, field): (usize, &Named)| {
        let replaced = replaced.and_then(|replaced| replaced.get(place));
        let given = field.counterpart(to, from).and_then(|(at, theirs)| Some((values.get(at)?, theirs)));
        let value = match given {
            Some((value, theirs)) => convert(value, &theirs.of, &field.of, replaced),
            None => replaced.cloned().map_or_else(|| field.initial(), Ok),
        };
        value.map_err(|error| error.within_name(&field.name))
    };
    to.iter().enumerate().map(field).collect()
}

fn convert_tuple(value: &Value, from: &LogicalType, to: &LogicalType, replaced: Option<&Value>) -> Converted {
    let replaced = replaced.map(|replaced| to.fields_in(replaced)).transpose()?.unwrap_or_default();
    let types = from.children().into_iter().zip(to.children());
    let items =
        from.fields_in(value)?.into_iter().zip(types).enumerate().map(|(place, (item, (from, to)))| {
            convert(&item, from, to, replaced.get(place)).map_err(|error| error.within_item(place))
        });
    to.with_fields(&items.collect::<Result<Vec<_>, _>>()?)
}

/// Items have no identity. One that the writer has left unchanged replaces itself, wherever it has moved. Another one
/// replaces the item that was at its position, unless that has moved; otherwise it is new.
fn convert_items(
    items: &[Value],
    from: &LogicalType,
    to: &LogicalType,
    replaced: Option<&Value>,
    has_positions: bool,
) -> Result<Vec<Value>, RecordError> {
    let before = match replaced {
        Some(Value::List(before)) if !to.children().is_empty() => before.as_slice(),
        _ => &[],
    };
    let mut as_read: BTreeMap<Option<Value>, VecDeque<usize>> = BTreeMap::new();
    for (place, item) in before.iter().enumerate() {
        as_read.entry(convert(item, to, from, None).ok()).or_default().push_back(place);
    }
    let mut same = |item: &Value| match as_read.is_empty() {
        true => None,
        false => as_read.get_mut(&Some(item.clone()))?.pop_front(),
    };
    let unchanged: Vec<Option<usize>> = items.iter().map(&mut same).collect();
    let others: BTreeSet<usize> = as_read.into_values().flatten().filter(|_| has_positions).collect();
    let item = |(place, (item, unchanged)): (usize, (&Value, Option<usize>))| {
        let replaced = unchanged.or_else(|| others.get(&place).copied()).and_then(|at| before.get(at));
        convert(item, from, to, replaced).map_err(|error| error.within_item(place))
    };
    items.iter().zip(unchanged).enumerate().map(item).collect()
}

impl LogicalType {
    /// The value of a type without inner types, if it is within its range.
    pub(crate) fn checked(&self, value: Value) -> Converted {
        let holds = match (self, &value) {
            (Self::Integer(_), _) => return convert(&value, self, self, None),
            (Self::F32, Value::F64(number)) => f64::from(*number as f32) == *number,
            (Self::Char, Value::String(text)) => text.chars().count() == 1,
            (Self::NodeName, Value::String(text)) => text.parse::<NodeName>().is_ok(),
            (Self::TableName, Value::String(text)) => TableName::new(text.as_str()).is_ok(),
            (Self::Position, Value::String(text)) => is_position(text),
            (Self::Json, Value::String(text)) => {
                let json = serde_json::from_str(text).map_err(|error| self.mistyped(error.to_string()))?;
                return Ok(Value::String(json_text(json)));
            }
            (Self::ByteArray(length), Value::Bytes(bytes)) => bytes.len() == *length,
            (scalar, Value::Bytes(bytes)) if scalar.is_scalar() => scalar.holds_scalar(bytes),
            _ => value.is_of(&self.stored()),
        };
        if holds { Ok(value) } else { Err(self.mistyped(format!("another {}", value.kind_name()))) }
    }

    /// Reads past a value, and checks that it is one of this type, in its one encoding. The leader does this for
    /// every write, so the most common types allocate nothing.
    pub(crate) fn check(&self, reader: &mut Reader<'_>) -> Result<(), RecordError> {
        match self {
            Self::String => reader.string().map(drop),
            Self::Bytes => reader.bytes().map(drop),
            Self::Bool => reader.bool().map(drop),
            Self::F64 => reader.f64().map(drop),
            Self::Integer(integer) if integer.bits <= 64 => {
                let number = if integer.signed { reader.i64()?.into() } else { i128::from(reader.u64()?) };
                match integer.holds(number.into()) {
                    true => Ok(()),
                    false => Err(self.mistyped(format!("the number {number}"))),
                }
            }
            Self::Optional(inner) if **inner != Self::Json => {
                if reader.is_some()? {
                    inner.check(reader)
                } else {
                    Ok(())
                }
            }
            Self::List(item) => (0..reader.items()?)
                .try_for_each(|place| item.check(reader).map_err(|error| error.within_item(place))),
            _ => {
                let value = value_codec::decode(reader, &self.stored())?;
                match convert(&value, self, self, None)? == value {
                    true => Ok(()),
                    false => Err(self.mistyped("a value that is not in its canonical encoding")),
                }
            }
        }
    }
}

/// The one text of a JSON value.
pub(crate) fn json_text(mut json: serde_json::Value) -> String {
    json.sort_all_objects();
    json.to_string()
}

/// The token of a position in a cluster's changes: `0` and four groups of hexadecimal digits.
fn is_position(text: &str) -> bool {
    text.starts_with("0-")
        && text.split('-').map(str::len).eq([1, 4, 16, 16, 32])
        && text.bytes().all(|byte| matches!(byte, b'0'..=b'9' | b'a'..=b'f' | b'-'))
}
