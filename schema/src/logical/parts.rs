//! Takes stored structs, enums and maps apart, and puts them together.
//!
//! Persistent: add, never change or reuse.
//!
//! | type | stored as |
//! |---|---|
//! | struct, tuple | bytes: the encodings of its fields, as those of a record |
//! | enum without data | `u64`: the place of the variant |
//! | enum with data | bytes: the place of the variant as `u64`, then its data, if it has any |
//! | set | a list, in ascending order of the stored values |
//! | map whose keys are not text | a list of tuples of key and value, in ascending order of the stored keys |

use std::collections::BTreeMap;

use super::integer::{Integer, Whole};
use super::logical_type::{LogicalType, Named};
use super::scalars;
use crate::error::RecordError;
use crate::record::field_type::FieldType;
use crate::record::value::Value;
use crate::record::value_codec::{self, Reader};

/// The values of these types that the bytes hold, one after the other. Maps may be in any order.
pub(crate) fn split<'t>(
    types: impl IntoIterator<Item = &'t LogicalType>,
    bytes: &[u8],
) -> Result<Vec<Value>, RecordError> {
    let mut reader = Reader::of_unordered_maps(bytes);
    let values = types.into_iter().map(|of| value_codec::decode(&mut reader, &of.stored()));
    let values = values.collect::<Result<_, _>>()?;
    reader.finish().map(|()| values)
}

pub(crate) fn join<'t>(
    types: impl IntoIterator<Item = &'t LogicalType>,
    values: &[Value],
) -> Result<Vec<u8>, RecordError> {
    let mut bytes = Vec::new();
    let mut parts = types.into_iter().zip(values);
    parts.try_for_each(|(of, value)| value_codec::encode(&mut bytes, &of.stored(), value))?;
    Ok(bytes)
}

pub(crate) fn types(all: &[Named]) -> impl Iterator<Item = &LogicalType> {
    all.iter().map(|named| &named.of)
}

impl Named {
    /// The value of this field in a record whose writer does not know it.
    pub(crate) fn initial(&self) -> Result<Value, RecordError> {
        self.default.as_ref().map_or_else(|| self.of.zero(), |default| self.of.parse_json(default))
    }
}

impl LogicalType {
    fn bytes_in<'v>(&self, value: &'v Value) -> Result<&'v [u8], RecordError> {
        match value {
            Value::Bytes(bytes) => Ok(bytes),
            other => Err(self.mistyped(other.kind_name())),
        }
    }

    /// The fields of a struct or a tuple.
    pub(crate) fn fields_in(&self, value: &Value) -> Result<Vec<Value>, RecordError> {
        split(self.children(), self.bytes_in(value)?)
    }

    pub(crate) fn with_fields(&self, values: &[Value]) -> Result<Value, RecordError> {
        join(self.children(), values).map(Value::Bytes)
    }

    /// The variant at this place of an enum.
    pub(crate) fn variant_at(&self, place: u64) -> Result<&Named, RecordError> {
        let Self::Enum(variants) = self else { return Err(self.mistyped("an enum")) };
        let variant = usize::try_from(place).ok().and_then(|place| variants.get(place));
        variant.ok_or_else(|| self.mistyped(format!("variant number {place}")))
    }

    /// The variant of an enum, and its data.
    pub(crate) fn variant_in(&self, value: &Value) -> Result<(&Named, Value), RecordError> {
        let nothing = Value::Bytes(Vec::new());
        if let Value::U64(place) = value {
            return Ok((self.variant_at(*place)?, nothing));
        }
        let mut reader = Reader::of_unordered_maps(self.bytes_in(value)?);
        let variant = self.variant_at(reader.u64()?)?;
        let data = match variant.of.is_unit() {
            true => nothing,
            false => value_codec::decode(&mut reader, &variant.of.stored())?,
        };
        reader.finish().map(|()| (variant, data))
    }

    pub(crate) fn with_variant(&self, place: usize, data: &Value) -> Result<Value, RecordError> {
        let (variant, place) = (self.variant_at(place as u64)?, Value::U64(place as u64));
        if self.is_unit_enum() {
            return Ok(place);
        }
        let mut bytes = Vec::new();
        value_codec::encode(&mut bytes, &FieldType::U64, &place)?;
        if !variant.of.is_unit() {
            value_codec::encode(&mut bytes, &variant.of.stored(), data)?;
        }
        Ok(Value::Bytes(bytes))
    }

    /// The keys and values of a map.
    pub(crate) fn entries_in(&self, value: &Value) -> Result<Vec<(Value, Value)>, RecordError> {
        let pair = |entry| match <[Value; 2]>::try_from(self.fields_in(entry)?) {
            Ok([key, item]) => Ok((key, item)),
            Err(_) => Err(self.mistyped("a list")),
        };
        match value {
            Value::Map(items) => Ok(items.iter().map(|(name, item)| (name.into(), item.clone())).collect()),
            Value::List(entries) => entries.iter().map(pair).collect(),
            other => Err(self.mistyped(other.kind_name())),
        }
    }

    pub(crate) fn with_entries(&self, entries: Vec<(Value, Value)>) -> Result<Value, RecordError> {
        let count = entries.len();
        let sorted: BTreeMap<Value, Value> = entries.into_iter().collect();
        if sorted.len() < count {
            return Err(self.mistyped("a key that occurs twice"));
        }
        if !matches!(self.stored(), FieldType::Map(_)) {
            let entries = sorted.into_iter().map(|(key, item)| self.with_fields(&[key, item]));
            return entries.collect::<Result<_, _>>().map(Value::List);
        }
        let named = sorted.into_iter().map(|entry| match entry {
            (Value::String(name), item) => Ok((name, item)),
            (other, _) => Err(self.mistyped(other.kind_name())),
        });
        named.collect::<Result<_, _>>().map(Value::Map)
    }

    /// A list, set or array of these items.
    pub(crate) fn with_items(&self, mut items: Vec<Value>) -> Result<Value, RecordError> {
        match self {
            Self::Array(_, length) if items.len() != *length => {
                return Err(self.mistyped(format!("{} items", items.len())));
            }
            Self::Set(_) => {
                items.sort_unstable();
                items.dedup();
            }
            _ => {}
        }
        Ok(Value::List(items))
    }

    /// The value that stands for a field without a default: zero, empty, or the first variant.
    ///
    /// # Errors
    /// [`RecordError`] if a default inside it is invalid.
    pub fn zero(&self) -> Result<Value, RecordError> {
        let text = |text: &str| self.parse_text(text);
        match self {
            Self::Bool => Ok(Value::Bool(false)),
            Self::Integer(integer @ Integer { nonzero, .. }) => {
                integer.value(Whole::from(u128::from(*nonzero))).ok_or_else(|| self.mistyped("zero"))
            }
            Self::F32 | Self::F64 => Ok(Value::F64(0.0)),
            Self::Char => text("\0"),
            Self::String | Self::Bytes => text(""),
            Self::NodeName => text("none@none"),
            Self::Date => text("1970-01-01"),
            Self::TableName => text("none"),
            Self::Position => text(&format!("0-{0:04}-{0:016}-{0:016}-{0:032}", 0)),
            Self::Json => text("null"),
            Self::Tagged(_) => self.parse_json(&self.zero_json().unwrap_or_default()),
            Self::ByteArray(length) => Ok(Value::Bytes(vec![0; *length])),
            Self::Uuid => Ok(Value::Bytes(vec![0; 16])),
            Self::Timestamp | Self::SystemTime => Ok(Value::Bytes(scalars::time_bytes(0, 0))),
            Self::Duration => text("0s"),
            Self::Ip | Self::Ipv4 => text("0.0.0.0"),
            Self::Ipv6 => text("::"),
            Self::SocketAddr => text("0.0.0.0:0"),
            Self::Optional(_) => Ok(Value::Null),
            Self::List(_) | Self::Set(_) => Ok(Value::List(Vec::new())),
            Self::Array(item, length) => Ok(Value::List(vec![item.zero()?; *length])),
            Self::Map(..) => self.with_entries(Vec::new()),
            Self::Tuple(items) => {
                self.with_fields(&items.iter().map(Self::zero).collect::<Result<Vec<_>, _>>()?)
            }
            Self::Struct(all) => {
                self.with_fields(&all.iter().map(Named::initial).collect::<Result<Vec<_>, _>>()?)
            }
            Self::Enum(_) => self.with_variant(0, &self.variant_at(0)?.of.zero()?),
        }
    }
}
