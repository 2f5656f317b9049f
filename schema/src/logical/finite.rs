//! Refuses a value that holds NaN or an infinity. JSON would have `null` for it, which reads back as `None`.

use serde::ser::{self, Serialize};

use super::serializer_parts::Failed;
use crate::error::RecordError;

/// A serializer that writes nothing.
pub(super) struct Finite;

macro_rules! accepts {
    ($result:ty = $value:expr; $($method:ident($($argument:ty),*)),+) => {$(
        fn $method(self, $(_: $argument),*) -> Result<$result, Failed> {
            Ok($value)
        }
    )+};
}

macro_rules! looks_into {
    ($receiver:ty; $($method:ident($($argument:ty),*)),+) => {$(
        fn $method<T: Serialize + ?Sized>(self: $receiver, $(_: $argument,)* value: &T) -> Result<(), Failed> {
            value.serialize(Self)
        }
    )+};
}

type Name = &'static str;

impl ser::Serializer for Finite {
    type Ok = ();
    type Error = Failed;
    type SerializeSeq = Self;
    type SerializeTuple = Self;
    type SerializeTupleStruct = Self;
    type SerializeTupleVariant = Self;
    type SerializeMap = Self;
    type SerializeStruct = Self;
    type SerializeStructVariant = Self;

    fn serialize_f32(self, number: f32) -> Result<(), Failed> {
        self.serialize_f64(number.into())
    }

    fn serialize_f64(self, number: f64) -> Result<(), Failed> {
        if number.is_finite() {
            return Ok(());
        }
        Err(RecordError::NotFinite { field: String::new(), found: number.to_string() }.into())
    }

    accepts! {
        () = ();
        serialize_u8(u8), serialize_u16(u16), serialize_u32(u32), serialize_u64(u64), serialize_u128(u128),
        serialize_i8(i8), serialize_i16(i16), serialize_i32(i32), serialize_i64(i64), serialize_i128(i128),
        serialize_bool(bool), serialize_char(char), serialize_str(&str), serialize_bytes(&[u8]),
        serialize_none(), serialize_unit(), serialize_unit_struct(Name), serialize_unit_variant(Name, u32, Name)
    }

    accepts! {
        Self = Self;
        serialize_seq(Option<usize>), serialize_map(Option<usize>), serialize_tuple(usize),
        serialize_tuple_struct(Name, usize), serialize_tuple_variant(Name, u32, Name, usize),
        serialize_struct(Name, usize), serialize_struct_variant(Name, u32, Name, usize)
    }

    looks_into!(Self; serialize_some(), serialize_newtype_struct(Name), serialize_newtype_variant(Name, u32, Name));
}

macro_rules! impl_parts {
    ($($trait:ident: $($method:ident($($argument:ty)?)),+;)+) => {$(
        impl ser::$trait for Finite {
            type Ok = ();
            type Error = Failed;

            looks_into!(&mut Self; $($method($($argument)?)),+);
            accepts!(() = (); end());
        }
    )+};
}

impl_parts! {
    SerializeSeq: serialize_element();
    SerializeTuple: serialize_element();
    SerializeTupleStruct: serialize_field();
    SerializeTupleVariant: serialize_field();
    SerializeMap: serialize_key(), serialize_value();
    SerializeStruct: serialize_field(Name);
    SerializeStructVariant: serialize_field(Name);
}
