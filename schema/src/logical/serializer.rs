//! Writes a Rust value as a value of a logical type. It converts by value, so `21_i32` is 21 in any integer type, and
//! it refuses what the type cannot hold. Sets and maps are written in the order in which they come.

use std::fmt::Display;

use serde::ser::{self, Serialize};

use super::finite::Finite;
use super::integer::Whole;
use super::logical_type::{LogicalType, Named};
use super::marks::Mark;
use super::serializer_parts::{Failed, Parts, Write};
use crate::error::RecordError;
use crate::key::single_value::exact_f64;
use crate::record::json_text::json_text;
use crate::record::value::Value;
use crate::record::value_codec::{self, put_bytes, put_varint};

/// Appends the stored encoding of a value.
pub(crate) fn write<T: Serialize + ?Sized>(
    value: &T,
    of: &LogicalType,
    out: &mut Vec<u8>,
) -> Result<(), RecordError> {
    Writer::write(value, of, out).map_err(|Failed(error)| error)
}

/// The encoding of a record with these fields.
pub(crate) fn write_record(record: &impl Serialize, of: &LogicalType) -> Result<Vec<u8>, RecordError> {
    let mut out = Vec::new();
    record.serialize(Writer { of, out: &mut out, is_bare: true }).map_err(|Failed(error)| error)?;
    Ok(out)
}

pub(super) struct Writer<'a> {
    of: &'a LogicalType,
    out: &'a mut Vec<u8>,
    /// A record has no length before its fields, and an item of bytes is one plain byte.
    is_bare: bool,
}

impl Write for Writer<'_> {
    fn write<T: Serialize + ?Sized>(value: &T, of: &LogicalType, out: &mut Vec<u8>) -> Result<(), Failed> {
        if !of.is_json() {
            return value.serialize(Writer { of, out, is_bare: false });
        }
        value.serialize(Finite)?;
        let json = serde_json::to_value(value).map_err(<Failed as ser::Error>::custom)?;
        put_bytes(out, json_text(json).as_bytes());
        Ok(())
    }

    fn write_byte<T: Serialize + ?Sized>(value: &T, out: &mut Vec<u8>) -> Result<(), Failed> {
        static BYTE: LogicalType = LogicalType::Integer(super::integer::Integer::U8);
        value.serialize(Writer { of: &BYTE, out, is_bare: true })
    }
}

impl<'a> Writer<'a> {
    /// Marks an optional value as present, so that a bare value may be given for it.
    fn present(self) -> Self {
        let LogicalType::Optional(of) = self.of else { return self };
        self.out.push(1);
        Self { of, ..self }
    }

    /// Writes what `stored` makes for the type; `None` means that the type cannot hold what was `found`.
    fn put(
        self,
        found: impl Display,
        stored: impl FnOnce(&LogicalType) -> Option<Value>,
    ) -> Result<(), Failed> {
        let Self { of, out, .. } = self.present();
        let value = stored(of).ok_or_else(|| of.mistyped(found.to_string()))?;
        Ok(value_codec::encode(out, &of.stored(), &value)?)
    }

    fn integer(self, number: Whole) -> Result<(), Failed> {
        if let (true, Some(Ok(byte))) = (self.is_bare, number.unsigned().map(u8::try_from)) {
            self.out.push(byte);
            return Ok(());
        }
        self.put(format_args!("the number {number}"), |of| match of {
            LogicalType::Integer(integer) => integer.value(number),
            LogicalType::Enum(_) => {
                let place = u64::try_from(number.unsigned()?).ok()?;
                of.variant_at(place).ok()?.is(Mark::Numbered).then_some(Value::U64(place))
            }
            _ => float(of, exact_f64(number.signed()?)?),
        })
    }

    /// Begins a variant with data. Returns where the enum begins, and the writer of the data.
    fn variant(self, name: &str) -> Result<(usize, Self), Failed> {
        let Self { of, out, .. } = self.present();
        let start = out.len();
        let place = place_of(of, name)?;
        put_varint(out, place as u64);
        Ok((start, Self { of: &of.variant_at(place as u64)?.of, out, is_bare: false }))
    }

    fn parts(self, enum_start: Option<usize>) -> Parts<'a, Self> {
        let Self { of, out, is_bare } = self.present();
        Parts::new(of, out, is_bare, enum_start)
    }

    fn variant_parts(self, name: &str) -> Result<Parts<'a, Self>, Failed> {
        self.variant(name).map(|(start, data)| data.parts(Some(start)))
    }
}

fn float(of: &LogicalType, number: f64) -> Option<Value> {
    match of {
        LogicalType::F64 => Some(Value::F64(number)),
        LogicalType::F32 => Some(Value::F64(f64::from(number as f32))),
        _ => None,
    }
}

fn place_of(of: &LogicalType, name: &str) -> Result<usize, RecordError> {
    let place = if let LogicalType::Enum(variants) = of { Named::position(variants, name) } else { None };
    place.ok_or_else(|| of.mistyped(format!("the variant {name}")))
}

macro_rules! integers {
    ($($method:ident: $narrow:ty as $wide:ty),+) => {$(
        fn $method(self, number: $narrow) -> Result<(), Failed> {
            self.integer(<$wide>::from(number).into())
        }
    )+};
}

impl<'a> ser::Serializer for Writer<'a> {
    type Ok = ();
    type Error = Failed;
    type SerializeSeq = Parts<'a, Self>;
    type SerializeTuple = Parts<'a, Self>;
    type SerializeTupleStruct = Parts<'a, Self>;
    type SerializeTupleVariant = Parts<'a, Self>;
    type SerializeMap = Parts<'a, Self>;
    type SerializeStruct = Parts<'a, Self>;
    type SerializeStructVariant = Parts<'a, Self>;

    /// Only the text of an address has its IPv6 scope.
    fn is_human_readable(&self) -> bool {
        self.of.required().is_address()
    }

    integers!(serialize_u16: u16 as u128, serialize_u32: u32 as u128, serialize_u64: u64 as u128);
    integers!(serialize_u128: u128 as u128, serialize_i8: i8 as i128, serialize_i16: i16 as i128);
    integers!(serialize_i32: i32 as i128, serialize_i64: i64 as i128, serialize_i128: i128 as i128);

    #[inline]
    fn serialize_u8(self, byte: u8) -> Result<(), Failed> {
        if !self.is_bare {
            return self.integer(u128::from(byte).into());
        }
        self.out.push(byte);
        Ok(())
    }

    fn serialize_bool(self, value: bool) -> Result<(), Failed> {
        self.put("a boolean", |of| matches!(of, LogicalType::Bool).then_some(Value::Bool(value)))
    }

    fn serialize_f32(self, number: f32) -> Result<(), Failed> {
        self.serialize_f64(number.into())
    }

    fn serialize_f64(self, number: f64) -> Result<(), Failed> {
        self.put("a floating-point number", |of| float(of, number))
    }

    fn serialize_char(self, character: char) -> Result<(), Failed> {
        self.serialize_str(character.encode_utf8(&mut [0; 4]))
    }

    fn serialize_str(self, text: &str) -> Result<(), Failed> {
        if matches!(self.of.required(), LogicalType::String | LogicalType::Bytes) {
            put_bytes(self.present().out, text.as_bytes());
            return Ok(());
        }
        self.put("another string", |of| of.parse_json(&text.into()).ok())
    }

    fn serialize_bytes(self, bytes: &[u8]) -> Result<(), Failed> {
        self.put(format_args!("{} bytes", bytes.len()), |of| match of {
            LogicalType::Bytes | LogicalType::ByteArray(_) | LogicalType::Uuid => {
                of.checked(bytes.into()).ok()
            }
            _ => None,
        })
    }

    fn serialize_none(self) -> Result<(), Failed> {
        Ok(value_codec::encode(self.out, &self.of.stored(), &Value::Null)?)
    }

    fn serialize_some<T: Serialize + ?Sized>(self, value: &T) -> Result<(), Failed> {
        let Self { of, out, .. } = self.present();
        Self::write(value, of, out)
    }

    fn serialize_unit(self) -> Result<(), Failed> {
        self.parts(None).finish()
    }

    fn serialize_unit_struct(self, _: &'static str) -> Result<(), Failed> {
        self.serialize_unit()
    }

    fn serialize_unit_variant(self, _: &'static str, place: u32, name: &'static str) -> Result<(), Failed> {
        match self.of.required() {
            // A type with a `FieldShape` by hand may call its enum a number, as postcard writes it.
            LogicalType::Integer(_) => self.serialize_u32(place),
            _ => self.put(format_args!("the variant {name}"), |of| of.parse_json(&name.into()).ok()),
        }
    }

    fn serialize_newtype_struct<T: Serialize + ?Sized>(
        self,
        _: &'static str,
        value: &T,
    ) -> Result<(), Failed> {
        value.serialize(self)
    }

    fn serialize_newtype_variant<T: Serialize + ?Sized>(
        self,
        of: &'static str,
        place: u32,
        name: &'static str,
        value: &T,
    ) -> Result<(), Failed> {
        let enumeration = self.of.required();
        if enumeration.variant_at(place_of(enumeration, name)? as u64)?.of.is_unit() {
            Self::write(value, &LogicalType::unit(), &mut Vec::new())?;
            return self.serialize_unit_variant(of, place, name);
        }
        let (start, Self { of, out, .. }) = self.variant(name)?;
        Self::write(value, of, out)?;
        super::serializer_parts::insert_length(out, start);
        Ok(())
    }

    fn serialize_seq(self, _: Option<usize>) -> Result<Self::SerializeSeq, Failed> {
        Ok(self.parts(None))
    }

    fn serialize_tuple(self, _: usize) -> Result<Self::SerializeSeq, Failed> {
        Ok(self.parts(None))
    }

    fn serialize_tuple_struct(self, _: &'static str, _: usize) -> Result<Self::SerializeSeq, Failed> {
        Ok(self.parts(None))
    }

    fn serialize_tuple_variant(
        self,
        _: &'static str,
        _: u32,
        name: &'static str,
        _: usize,
    ) -> Result<Self::SerializeSeq, Failed> {
        self.variant_parts(name)
    }

    fn serialize_map(self, _: Option<usize>) -> Result<Self::SerializeSeq, Failed> {
        Ok(self.parts(None))
    }

    fn serialize_struct(self, _: &'static str, _: usize) -> Result<Self::SerializeSeq, Failed> {
        Ok(self.parts(None))
    }

    fn serialize_struct_variant(
        self,
        _: &'static str,
        _: u32,
        name: &'static str,
        _: usize,
    ) -> Result<Self::SerializeSeq, Failed> {
        self.variant_parts(name)
    }
}
