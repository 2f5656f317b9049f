//! Converts a value from one version of its type to another, by names and by value.
//!
//! Converting to the same type checks a value and gives it its one encoding.

use super::items::{Form as _, Types};
use super::logical_type::{LogicalType, Named};
use super::scalars::is_date;
use super::tagged_versions::{is_readable, read_json};
use crate::error::RecordError;
use crate::name::{NodeName, TableName};
use crate::record::json_text::json_text;
use crate::record::value::Value;
use crate::record::value_codec::{self, Reader};

type Converted = Result<Value, RecordError>;

/// The direction of a conversion. It matters in tagged enums, whose members the table may not all know.
#[derive(Clone, Copy)]
pub(crate) enum Convert {
    /// What the new type lacks is dropped.
    Read,
    /// From a program to its table: nothing is dropped.
    Write,
    /// As `Read`, and also fails where only serde would, inside a tagged enum.
    Check,
}

impl Convert {
    /// The value of type `from` as one of type `to`. Fields that `from` lacks get their initial values.
    pub(crate) fn value(self, value: &Value, from: &LogicalType, to: &LogicalType) -> Converted {
        use LogicalType::{Enum, Integer, Json, Map, Optional, Struct, Tagged, Tuple};
        match (from.required(), to, value) {
            (_, Optional(_), Value::Null) => Ok(Value::Null),
            (_, _, Value::Null) => Err(to.mistyped("null")),
            (Json, Optional(_), Value::String(text)) if text == "null" => {
                Err(to.mistyped("Some(null), which JSON cannot tell from None"))
            }
            (from, Optional(to), _) => self.value(value, from, to),
            (Integer(theirs), Integer(ours), _) => {
                let number = theirs.number(value).ok_or_else(|| to.mistyped(value.kind_name()))?;
                ours.value(number).ok_or_else(|| to.mistyped(format!("the number {number}")))
            }
            (from @ Struct(theirs), Struct(ours), _) => {
                to.with_fields(&self.fields(&from.fields_in(value)?, theirs, ours)?)
            }
            (from @ Tuple(theirs), Tuple(ours), _) => {
                to.with_fields(&self.each(&from.fields_in(value)?, theirs.iter().zip(ours))?)
            }
            (from @ Enum(theirs), Enum(ours), _) => {
                let (variant, data) = from.variant_in(value)?;
                let unknown = || to.mistyped(format!("the variant {}", variant.name));
                let (place, same) = variant.read_as(theirs, ours).ok_or_else(unknown)?;
                let data =
                    if same.of.is_unit() { Ok(data) } else { self.value(&data, &variant.of, &same.of) };
                to.with_variant(place, &data.map_err(|error| error.within_name(&same.name))?)
            }
            (from @ Map(their_key, their_item), Map(key, item), _) => {
                let entry = |(name, value): (Value, Value)| {
                    Ok((self.value(&name, their_key, key)?, self.value(&value, their_item, item)?))
                };
                to.with_entries(from.entries_in(value)?.into_iter().map(entry).collect::<Result<_, _>>()?)
            }
            (from @ (Tagged(_) | Json), Tagged(_), _) if matches!(self, Self::Check) => {
                match is_readable(&from.to_json(value)?, from, to) {
                    true => Ok(value.clone()),
                    false => Err(to.mistyped("a value of a newer version")),
                }
            }
            // `canonical` passes one type twice, and leaves the members as their writer has given them.
            (from @ Tagged(_), Tagged(_), _) if !std::ptr::eq(from, to) => {
                let json = from.to_json(value)?;
                to.parse_json(&match self {
                    Self::Read | Self::Check => read_json(&json, from, to),
                    Self::Write => json.fresh(Types { program: from, table: to })?,
                })
            }
            (from, _, _) => match (from.item().zip(to.item()), value) {
                (Some(types), Value::List(items)) => {
                    to.with_items(self.each(items, std::iter::repeat(types))?)
                }
                _ => to.checked(value.clone()),
            },
        }
    }

    /// As [`value`](Self::value), for the fields of a struct or a record.
    pub(crate) fn fields(
        self,
        values: &[Value],
        from: &[Named],
        to: &[Named],
    ) -> Result<Vec<Value>, RecordError> {
        self.some_fields(values, from, to, |_| true)
    }

    /// As [`fields`](Self::fields), for the fields at these places. The others get their defaults.
    pub(crate) fn some_fields(
        self,
        values: &[Value],
        from: &[Named],
        to: &[Named],
        is_wanted: impl Fn(usize) -> bool,
    ) -> Result<Vec<Value>, RecordError> {
        let field = |(place, field): (usize, &Named)| {
            let given = field.counterpart(to, from).and_then(|(at, theirs)| Some((values.get(at)?, theirs)));
            let value = match given.filter(|_| is_wanted(place)) {
                Some((value, theirs)) => self.value(value, &theirs.of, &field.of),
                None => field.initial(),
            };
            value.map_err(|error| error.within_name(&field.name))
        };
        to.iter().enumerate().map(field).collect()
    }

    fn each<'t>(
        self,
        items: &[Value],
        types: impl Iterator<Item = (&'t LogicalType, &'t LogicalType)>,
    ) -> Result<Vec<Value>, RecordError> {
        let numbered = items.iter().zip(types).enumerate();
        numbered
            .map(|(at, (item, (from, to)))| self.value(item, from, to).map_err(|error| error.within_item(at)))
            .collect()
    }
}

impl LogicalType {
    /// The value in its one encoding, if it is one of this type.
    pub(crate) fn canonical(&self, value: &Value) -> Converted {
        Convert::Read.value(value, self, self)
    }

    /// A value of another version of this type, as a program with this one reads it.
    ///
    /// # Errors
    /// [`RecordError`] if this type cannot hold it.
    pub fn read(&self, value: &Value, from: &Self) -> Converted {
        Convert::Read.value(value, from, self)
    }

    /// The value of a type without inner types, if it is within its range.
    pub(crate) fn checked(&self, value: Value) -> Converted {
        let holds = match (self, &value) {
            (Self::Integer(_), _) => return self.canonical(&value),
            (Self::F32, Value::F64(number)) => f64::from(*number as f32) == *number,
            (Self::Char, Value::String(text)) => text.chars().count() == 1,
            (Self::NodeName, Value::String(text)) => text.parse::<NodeName>().is_ok(),
            (Self::TableName, Value::String(text)) => TableName::new(text.as_str()).is_ok(),
            (Self::Position, Value::String(text)) => is_position(text),
            (Self::Date, Value::String(text)) => is_date(text),
            (Self::Json | Self::Tagged(_), Value::String(text)) => {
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
                match self.canonical(&value)? == value {
                    true => Ok(()),
                    false => Err(self.mistyped("a value that is not in its canonical encoding")),
                }
            }
        }
    }
}

/// The token of a position in a cluster's changes: `0` and four groups of hexadecimal digits.
fn is_position(text: &str) -> bool {
    text.starts_with("0-")
        && text.split('-').map(str::len).eq([1, 4, 16, 16, 32])
        && text.bytes().all(|byte| matches!(byte, b'0'..=b'9' | b'a'..=b'f' | b'-'))
}
