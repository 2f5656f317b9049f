//! Reads a Rust value from the stored encoding of its logical type. A value that it cannot hold is an error.

use std::marker::PhantomData;

use serde::de::value::{SeqDeserializer, U32Deserializer, U64Deserializer};
use serde::de::{self, DeserializeOwned, DeserializeSeed, Error as _, Visitor};
use serde::{Deserialize, Deserializer as _, forward_to_deserialize_any};

use super::integer::Integer;
use super::logical_type::{LogicalType, Named};
use super::serializer_parts::Failed;
use super::value_start::{ValueStart, duration_numbers, time_numbers};
use crate::error::RecordError;
use crate::record::value_codec::Reader;

/// The record of these bytes. `of` is the struct of its fields.
pub(crate) fn read_record<R: DeserializeOwned>(of: &LogicalType, bytes: &[u8]) -> Result<R, RecordError> {
    let mut reader = Reader::new(bytes);
    let record =
        R::deserialize(WholeRecord(Items::of_record(of, &mut reader))).map_err(|Failed(error)| error)?;
    reader.finish().map(|()| record)
}

/// The field at this path of a record. `of` is the struct of its fields.
#[inline]
pub(crate) fn read_field<'de, T: Deserialize<'de>>(
    of: &LogicalType,
    path: &[&str],
    bytes: &'de [u8],
) -> Result<T, RecordError> {
    let mut reader = Reader::new(bytes);
    let field = find_field(of, path, &mut reader);
    let value = field.and_then(|of| read(PhantomData, of, &mut reader, false).map_err(|Failed(error)| error));
    value.map_err(|error| error.within(&path.join(".")))
}

/// The content of a field with text or bytes, if only text, bytes and integers stand before that field. [`read_field`] handles
/// all other cases, and explains a failure.
pub(crate) fn plain_content<'de>(of: &LogicalType, name: &str, bytes: &'de [u8]) -> Option<&'de [u8]> {
    let LogicalType::Struct(fields) = of else { return None };
    let mut reader = Reader::new(bytes);
    for field in fields {
        match &field.of {
            LogicalType::String | LogicalType::Bytes => {
                let content = reader.bytes().ok()?;
                if field.name == name {
                    return Some(content);
                }
            }
            LogicalType::Integer(integer) if integer.bits <= 64 => drop(reader.u64().ok()?),
            _ => return None,
        }
    }
    None
}

/// Reads up to the field at this path, and returns its type.
fn find_field<'t>(
    mut of: &'t LogicalType,
    path: &[&str],
    reader: &mut Reader<'_>,
) -> Result<&'t LogicalType, RecordError> {
    for (depth, name) in path.iter().enumerate() {
        while let LogicalType::Optional(inner) = of {
            if !reader.is_some()? {
                return Err(inner.mistyped("no value around the field"));
            }
            of = inner;
        }
        let LogicalType::Struct(fields) = of else { return Err(of.mistyped("a struct")) };
        if depth > 0 {
            *reader = Reader::new(reader.bytes()?);
        }
        let unknown = || RecordError::UnknownField { field: (*name).to_owned(), known: Named::names(fields) };
        let mut rest = fields.iter();
        of = loop {
            let field = rest.next().ok_or_else(unknown)?;
            match &field.of {
                found if field.name == *name => break found,
                LogicalType::String | LogicalType::Bytes | LogicalType::Struct(_) => drop(reader.bytes()?),
                LogicalType::Integer(integer) if integer.bits <= 64 => drop(reader.u64()?),
                other => other.check(reader)?,
            }
        };
    }
    match of {
        // Only the record type knows the functions of serde's `with`.
        LogicalType::Json | LogicalType::Tagged(_) => Err(RecordError::Refused {
            field: String::new(),
            problem: "it is stored as JSON, so it is read with the whole record: use `to_record`".to_owned(),
        }),
        _ => Ok(of),
    }
}

fn read<'de, S: DeserializeSeed<'de>>(
    seed: S,
    of: &LogicalType,
    reader: &mut Reader<'de>,
    is_bare: bool,
) -> Result<S::Value, Failed> {
    match of {
        LogicalType::Json | LogicalType::Tagged(_) => seed
            .deserialize(&mut serde_json::Deserializer::from_str(reader.string()?))
            .map_err(Failed::custom),
        _ => seed.deserialize(One { of, reader, is_bare }),
    }
}

/// A record is always a struct, so its type is not compiled for the other forms that [`One`] can visit.
struct WholeRecord<'a, 'de>(Items<'a, 'de>);

impl<'de> de::Deserializer<'de> for WholeRecord<'_, 'de> {
    type Error = Failed;

    fn is_human_readable(&self) -> bool {
        false
    }

    fn deserialize_any<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Failed> {
        self.0.visit(visitor)
    }

    fn deserialize_newtype_struct<V: Visitor<'de>>(
        self,
        _: &'static str,
        visitor: V,
    ) -> Result<V::Value, Failed> {
        visitor.visit_newtype_struct(self)
    }

    forward_to_deserialize_any! {
        bool i8 i16 i32 i64 i128 u8 u16 u32 u64 u128 f32 f64 char str string bytes byte_buf option unit unit_struct seq tuple
        tuple_struct map struct enum identifier ignored_any
    }
}

/// One value.
struct One<'a, 'de> {
    of: &'a LogicalType,
    reader: &'a mut Reader<'de>,
    /// No length stands before the fields of a variant without data.
    is_bare: bool,
}

impl<'de> One<'_, 'de> {
    /// Visits the fields of a struct or the items of a tuple.
    fn fields<V: Visitor<'de>>(self, count: usize, visitor: V) -> Result<V::Value, Failed> {
        let Self { of, reader, is_bare } = self;
        if is_bare {
            return Items { of, reader, place: 0, count }.visit(visitor);
        }
        let mut inner = Reader::new(reader.bytes()?);
        let value = Items { of, reader: &mut inner, place: 0, count }.visit(visitor)?;
        Ok(inner.finish().map(|()| value)?)
    }

    /// Visits bytes one by one, and a time or a duration as the numbers that serde has for it.
    fn numbers<V: Visitor<'de>>(self, count: Option<usize>, visitor: V) -> Result<V::Value, Failed> {
        if !matches!(self.of, LogicalType::Bytes | LogicalType::ByteArray(_)) && !self.of.is_scalar() {
            return self.deserialize_any(visitor);
        }
        let bytes = self.reader.bytes()?;
        match self.of {
            LogicalType::Bytes | LogicalType::ByteArray(_) => {
                SeqDeserializer::new(bytes.iter().copied()).deserialize_any(visitor)
            }
            LogicalType::Duration => {
                SeqDeserializer::new(duration_numbers(bytes)?.into_iter()).deserialize_any(visitor)
            }
            of => SeqDeserializer::new(time_numbers(of, bytes, count)?.into_iter()).deserialize_any(visitor),
        }
    }
}

impl<'de> de::Deserializer<'de> for One<'_, 'de> {
    type Error = Failed;

    fn is_human_readable(&self) -> bool {
        self.of.is_address()
    }

    fn deserialize_any<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Failed> {
        let of = self.of;
        // The usual fields need no call.
        let start = match of {
            LogicalType::String => return visitor.visit_borrowed_str(self.reader.string()?),
            LogicalType::Bytes => return visitor.visit_borrowed_bytes(self.reader.bytes()?),
            LogicalType::Integer(Integer { signed: false, bits: ..=64, .. }) => {
                return visitor.visit_u64(self.reader.u64()?);
            }
            _ => ValueStart::read(of, self.reader)?,
        };

        match start {
            ValueStart::Bool(value) => visitor.visit_bool(value),
            ValueStart::I64(number) => visitor.visit_i64(number),
            ValueStart::U64(number) => visitor.visit_u64(number),
            ValueStart::I128(number) => visitor.visit_i128(number),
            ValueStart::U128(number) => visitor.visit_u128(number),
            ValueStart::F64(number) => visitor.visit_f64(number),
            ValueStart::Bytes(bytes) => visitor.visit_borrowed_bytes(bytes),
            ValueStart::Str(text) => visitor.visit_borrowed_str(text),
            ValueStart::String(text) => visitor.visit_string(text),
            ValueStart::None => visitor.visit_none(),
            ValueStart::Some(of) => visitor.visit_some(One { of, ..self }),
            ValueStart::SomeJson(text) => {
                visitor.visit_some(&mut serde_json::Deserializer::from_str(text)).map_err(Failed::custom)
            }
            ValueStart::Items(count) => Items { of, reader: self.reader, place: 0, count }.visit(visitor),
            ValueStart::Entries(count) => {
                visitor.visit_map(Items { of, reader: self.reader, place: 0, count })
            }
            ValueStart::Fields(count) => self.fields(count, visitor),
            ValueStart::Enum => visitor.visit_enum(self),
        }
    }

    fn deserialize_seq<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Failed> {
        self.numbers(None, visitor)
    }

    fn deserialize_tuple<V: Visitor<'de>>(self, count: usize, visitor: V) -> Result<V::Value, Failed> {
        self.numbers(Some(count), visitor)
    }

    fn deserialize_struct<V: Visitor<'de>>(
        self,
        _: &'static str,
        fields: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, Failed> {
        self.numbers(Some(fields.len()), visitor)
    }

    fn deserialize_newtype_struct<V: Visitor<'de>>(
        self,
        _: &'static str,
        visitor: V,
    ) -> Result<V::Value, Failed> {
        visitor.visit_newtype_struct(self)
    }

    fn deserialize_unit<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Failed> {
        self.fields(0, de::IgnoredAny).and_then(|_| visitor.visit_unit())
    }

    fn deserialize_unit_struct<V: Visitor<'de>>(
        self,
        _: &'static str,
        visitor: V,
    ) -> Result<V::Value, Failed> {
        self.deserialize_unit(visitor)
    }

    fn deserialize_enum<V: Visitor<'de>>(
        self,
        _: &'static str,
        _: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, Failed> {
        match self.of {
            LogicalType::Integer(_) => visitor
                .visit_enum(U32Deserializer::new(self.reader.u64()?.try_into().map_err(Failed::custom)?)),
            _ => self.deserialize_any(visitor),
        }
    }

    forward_to_deserialize_any! {
        bool i8 i16 i32 i64 i128 u8 u16 u32 u64 u128 f32 f64 char str string bytes byte_buf option tuple_struct map
        identifier ignored_any
    }
}

impl<'de> de::EnumAccess<'de> for One<'_, 'de> {
    type Error = Failed;
    type Variant = Self;

    fn variant_seed<S: DeserializeSeed<'de>>(self, seed: S) -> Result<(S::Value, Self), Failed> {
        let place = self.reader.u64()?;
        let of = &self.of.variant_at(place)?.of;
        let variant = seed.deserialize(U64Deserializer::<Failed>::new(place))?;
        Ok((variant, One { of, reader: self.reader, is_bare: of.is_unit() }))
    }
}

impl<'de> de::VariantAccess<'de> for One<'_, 'de> {
    type Error = Failed;

    fn unit_variant(self) -> Result<(), Failed> {
        Ok(())
    }

    fn newtype_variant_seed<S: DeserializeSeed<'de>>(self, seed: S) -> Result<S::Value, Failed> {
        read(seed, self.of, self.reader, self.is_bare)
    }

    fn tuple_variant<V: Visitor<'de>>(self, _: usize, visitor: V) -> Result<V::Value, Failed> {
        self.deserialize_any(visitor)
    }

    fn struct_variant<V: Visitor<'de>>(
        self,
        _: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, Failed> {
        self.deserialize_any(visitor)
    }
}

/// The items of a list, a tuple, a struct or a map.
struct Items<'a, 'de> {
    of: &'a LogicalType,
    reader: &'a mut Reader<'de>,
    place: usize,
    count: usize,
}

impl<'a, 'de> Items<'a, 'de> {
    fn of_record(of: &'a LogicalType, reader: &'a mut Reader<'de>) -> Self {
        let count = if let LogicalType::Struct(fields) = of { fields.len() } else { 0 };
        Self { of, reader, place: 0, count }
    }

    fn visit<V: Visitor<'de>>(mut self, visitor: V) -> Result<V::Value, Failed> {
        let value = visitor.visit_seq(&mut self)?;
        if self.place == self.count { Ok(value) } else { Err(self.too_many()) }
    }

    #[cold]
    fn too_many(&self) -> Failed {
        self.of.mistyped(format!("{} items", self.count)).into()
    }

    /// Advances to the next item of a list, a tuple or a struct, and returns its type.
    #[inline]
    fn next_type(&mut self) -> Option<&'a LogicalType> {
        let place = self.advance()?;
        match self.of {
            LogicalType::Struct(fields) => fields.get(place).map(|field| &field.of),
            LogicalType::Tuple(items) => items.get(place),
            other => other.item(),
        }
    }

    /// Names the item that was read last.
    #[cold]
    fn within_last(&self, Failed(error): Failed) -> Failed {
        let place = self.place - 1;
        let field = if let LogicalType::Struct(fields) = self.of { fields.get(place) } else { None };
        Failed(match field {
            Some(field) => error.within_name(&field.name),
            None => error.within_item(place),
        })
    }

    /// The place of the next item, if there is one.
    fn advance(&mut self) -> Option<usize> {
        let place = Some(self.place).filter(|place| *place < self.count)?;
        self.place += 1;
        Some(place)
    }
}

impl<'de> de::SeqAccess<'de> for Items<'_, 'de> {
    type Error = Failed;

    fn next_element_seed<S: DeserializeSeed<'de>>(&mut self, seed: S) -> Result<Option<S::Value>, Failed> {
        let Some(of) = self.next_type() else { return Ok(None) };
        match read(seed, of, self.reader, false) {
            Ok(item) => Ok(Some(item)),
            Err(error) => Err(self.within_last(error)),
        }
    }

    fn size_hint(&self) -> Option<usize> {
        Some(self.count - self.place)
    }
}

impl<'de> de::MapAccess<'de> for Items<'_, 'de> {
    type Error = Failed;

    fn next_key_seed<S: DeserializeSeed<'de>>(&mut self, seed: S) -> Result<Option<S::Value>, Failed> {
        let (Some(_), LogicalType::Map(key, _)) = (self.advance(), self.of) else { return Ok(None) };
        if !key.is_stored_as_text() {
            // The length of the entry.
            self.reader.items()?;
        }
        read(seed, key, self.reader, false).map(Some)
    }

    fn next_value_seed<S: DeserializeSeed<'de>>(&mut self, seed: S) -> Result<S::Value, Failed> {
        let LogicalType::Map(_, item) = self.of else { return Err(self.of.mistyped("a map").into()) };
        read(seed, item, self.reader, false)
    }
}
