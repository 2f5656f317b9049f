//! Finds what CBOR cannot carry, before the value is sent: it writes `Some(None)` as it writes `None`, and its reader
//! limits the nesting.

use serde::ser::{self, Error as _, Serialize, Serializer};

type Error = serde::de::value::Error;

/// The reader allows 256 levels, and takes two for a variant with fields.
const DEPTH_MAX: u16 = 128;

pub(super) fn check(value: &(impl Serialize + ?Sized)) -> Result<(), String> {
    value.serialize(Probe { depth: 0 }).map(drop).map_err(|error| error.to_string())
}

/// Writes nothing. Its outcome says whether the value is written as `null`.
#[derive(Clone, Copy)]
struct Probe {
    depth: u16,
}

impl Probe {
    #[inline]
    fn inside(self) -> Result<Self, Error> {
        if self.depth == DEPTH_MAX {
            return Err(Error::custom(format_args!(
                "it is nested more than {DEPTH_MAX} levels deep; use a list"
            )));
        }
        Ok(Self { depth: self.depth + 1 })
    }
}

/// Each method ignores its arguments.
macro_rules! methods {
    (|$probe:ident| -> $outcome:ty = $body:expr; $($method:ident($($argument:ty),*))+) => {$(
        #[inline]
        fn $method(self, $(_: $argument),*) -> Result<$outcome, Error> {
            let $probe = self;
            $body
        }
    )+};
}

type Name = &'static str;

impl Serializer for Probe {
    type Ok = bool;
    type Error = Error;
    type SerializeSeq = Self;
    type SerializeTuple = Self;
    type SerializeTupleStruct = Self;
    type SerializeTupleVariant = Self;
    type SerializeMap = Self;
    type SerializeStruct = Self;
    type SerializeStructVariant = Self;

    methods!(|_probe| -> bool = Ok(true); serialize_none() serialize_unit() serialize_unit_struct(Name));
    methods!(|_probe| -> bool = Ok(false);
        serialize_bool(bool) serialize_char(char) serialize_str(&str) serialize_bytes(&[u8]) serialize_f32(f32) serialize_f64(f64)
        serialize_i8(i8) serialize_i16(i16) serialize_i32(i32) serialize_i64(i64) serialize_i128(i128)
        serialize_u8(u8) serialize_u16(u16) serialize_u32(u32) serialize_u64(u64) serialize_u128(u128)
    );
    methods!(|probe| -> bool = probe.inside().map(|_| false); serialize_unit_variant(Name, u32, Name));
    methods!(|probe| -> Self = probe.inside();
        serialize_seq(Option<usize>) serialize_tuple(usize) serialize_tuple_struct(Name, usize) serialize_map(Option<usize>)
        serialize_struct(Name, usize) serialize_tuple_variant(Name, u32, Name, usize) serialize_struct_variant(Name, u32, Name, usize)
    );

    fn serialize_some<T: Serialize + ?Sized>(self, value: &T) -> Result<bool, Error> {
        if value.serialize(self)? {
            return Err(Error::custom(
                "`Some(None)` and `Some(())` would arrive as `None`; use an enum or a `bool` in place of the outer `Option`",
            ));
        }
        Ok(false)
    }

    fn serialize_newtype_struct<T: Serialize + ?Sized>(self, _: Name, value: &T) -> Result<bool, Error> {
        value.serialize(self)
    }

    fn serialize_newtype_variant<T: Serialize + ?Sized>(
        self,
        _: Name,
        _: u32,
        _: Name,
        value: &T,
    ) -> Result<bool, Error> {
        value.serialize(self.inside()?).map(|_| false)
    }

    fn is_human_readable(&self) -> bool {
        false
    }
}

macro_rules! compounds {
    ($($compound:ident { $($method:ident($($name:ty)?))+ })+) => {$(
        impl ser::$compound for Probe {
            type Ok = bool;
            type Error = Error;

            $(fn $method<T: Serialize + ?Sized>(&mut self, $(_: $name,)? value: &T) -> Result<(), Error> {
                value.serialize(*self).map(drop)
            })+

            fn end(self) -> Result<bool, Error> {
                Ok(false)
            }
        }
    )+};
}

compounds! {
    SerializeSeq { serialize_element() }
    SerializeTuple { serialize_element() }
    SerializeTupleStruct { serialize_field() }
    SerializeTupleVariant { serialize_field() }
    SerializeMap { serialize_key() serialize_value() }
    SerializeStruct { serialize_field(Name) }
    SerializeStructVariant { serialize_field(Name) }
}
