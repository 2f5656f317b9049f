//! The Rust types a record's fields may have.

use core::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet, VecDeque};
use std::num::NonZero;
use std::sync::Arc;
use std::time::{Duration, SystemTime};

use crate::logical::integer::Integer;
use crate::logical::logical_type::LogicalType;
use crate::name::{NodeName, TableName};
use crate::record::field_type::FieldType;
use crate::record::stored::Stored;

/// A Rust type that may be a field of a record.
///
/// The numbers, texts, collections, tuples, times and addresses of the standard library implement it, and so does
/// `serde_json::Value`. The Cargo features `uuid`, `chrono`, `jiff` and `time` add the UUID and the timestamps of those
/// crates. `docs/reference/records.md` lists all types with their JSON forms. A `u8` may be a field too, alone or inside
/// any of these types, although it does not implement the trait.
///
/// Derive it for the application's own structs, enums and newtypes. Any other type that serde can write is stored as
/// JSON if its field has the attribute `#[record(serde)]`.
///
/// ```
/// use serde::{Deserialize, Serialize};
/// use tabularaft_schema::{FieldShape, Record};
///
/// #[derive(FieldShape, Serialize, Deserialize)]
/// #[record(crate = "tabularaft_schema")]
/// enum Body { Text(String), Image { url: String, width: u16 } }
///
/// #[derive(Record, Serialize, Deserialize)]
/// #[record(table = "post", crate = "tabularaft_schema")]
/// struct Post {
///     #[key]
///     id: u64,
///     body: Body,
///     #[record(serde)]
///     file: std::path::PathBuf,
/// }
/// ```
///
/// Without the derive or the attribute a type is refused when the program is compiled:
///
/// ```compile_fail,E0277
/// # use serde::{Deserialize, Serialize};
/// # use tabularaft_schema::Record;
/// #[derive(Record, Serialize, Deserialize)]
/// #[record(table = "post", crate = "tabularaft_schema")]
/// struct Post {
///     #[key]
///     id: u64,
///     file: std::path::PathBuf, // error: `PathBuf` cannot be a field of a record
/// }
/// ```
///
/// An implementation by hand MUST serialise, with serde and `postcard`, to the very bytes of the [`FieldType`] that it
/// states, and MUST state the same type for ever. Each write of a record with such a field is checked for that.
#[diagnostic::on_unimplemented(
    message = "`{Self}` cannot be a field of a record",
    label = "not a field type of a table",
    note = "write #[derive(FieldShape)] above a type of your own, or #[record(serde)] above the field to store any serde type as JSON",
    note = "the Cargo features uuid, chrono, jiff and time add only these: Uuid; DateTime and NaiveDate; Timestamp; OffsetDateTime"
)]
pub trait FieldShape {
    /// Whether serde always writes the same value as the same bytes; false if a `HashMap` or a set is inside.
    const ORDERED: bool = true;

    /// False for an implementation by hand, whose bytes are checked at each write.
    #[doc(hidden)]
    const VERIFIED: bool = false;

    /// Whether it has a type with `#[derive(FieldShape)]`, which cannot see whether `Serialize` is derived too.
    #[doc(hidden)]
    const DERIVED: bool = false;

    /// Whether Rust orders the values as their stored bytes are ordered, which holds for plain text.
    #[doc(hidden)]
    const IS_TEXT: bool = false;

    /// The field type this Rust type is stored as.
    fn field_type() -> FieldType;

    /// What the stored values mean.
    #[doc(hidden)]
    #[must_use]
    fn logical_type() -> LogicalType {
        LogicalType::plain(&Self::field_type())
    }
}

#[diagnostic::do_not_recommend]
impl<T: FieldShape> Stored for T {
    const ORDERED: bool = T::ORDERED;
    const VERIFIED: bool = T::VERIFIED;
    const DERIVED: bool = T::DERIVED;
    const IS_TEXT: bool = T::IS_TEXT;

    fn field_type() -> FieldType {
        <T as FieldShape>::field_type()
    }

    fn logical_type() -> LogicalType {
        <T as FieldShape>::logical_type()
    }
}

/// A type other than `String` that may be the key of a map in a record.
///
/// All field types of this crate implement it, and so does `#[derive(FieldShape)]`. A type that implements [`FieldShape`]
/// by hand needs the line `impl MapKey for ClientId {}` to be the key of a map.
#[diagnostic::on_unimplemented(
    message = "`{Self}` cannot be the key of a map in a record",
    note = "write #[derive(FieldShape)] above the type, or `impl MapKey for {Self} {{}}` beside its FieldShape"
)]
pub trait MapKey: Stored {}

/// Implements [`FieldShape`]. After the type come its logical type, the types inside it, and the condition for `ORDERED`.
macro_rules! impl_shape {
    ([$($generic:tt)*] $rust:ty => $of:expr $(, of($($inner:ty),+))? $(, ordered($ordered:expr))? $(, text($text:expr))?) => {
        impl<$($generic)*> FieldShape for $rust {
            const ORDERED: bool = true $($(&& <$inner as Stored>::ORDERED)+)? $(&& $ordered)?;
            const VERIFIED: bool = true $($(&& <$inner as Stored>::VERIFIED)+)?;
            const DERIVED: bool = false $($(|| <$inner as Stored>::DERIVED)+)?;
            $(const IS_TEXT: bool = $text;)?

            fn field_type() -> FieldType {
                <Self as FieldShape>::logical_type().stored()
            }

            fn logical_type() -> LogicalType {
                $of
            }
        }
    };
}

/// Implements [`FieldShape`] and [`MapKey`] for each type.
macro_rules! impl_shapes {
    ($($(#[$feature:meta])? [$($generic:tt)*] $rust:ty => $of:expr $(, $property:ident $arguments:tt)*;)+) => {$(
        $(#[$feature])?
        impl_shape!([$($generic)*] $rust => $of $(, $property $arguments)*);

        $(#[$feature])?
        impl<$($generic)*> MapKey for $rust {}
    )+};
}

macro_rules! impl_integers {
    ($($rust:ty),+) => {impl_shapes! {$(
        [] $rust => LogicalType::Integer(Integer { signed: <$rust>::MIN != 0, bits: <$rust>::BITS, nonzero: false });
        [] NonZero<$rust> => LogicalType::Integer(Integer { signed: <$rust>::MIN != 0, bits: <$rust>::BITS, nonzero: true });
    )+}};
}

impl_integers!(u16, u32, u64, u128, usize, i8, i16, i32, i64, i128, isize);
impl_shape!([] String => LogicalType::String, text(true));
impl MapKey for u8 {}

fn inner<T: Stored>() -> Box<LogicalType> {
    Box::new(T::logical_type())
}

fn map<K: Stored, V: Stored>() -> LogicalType {
    LogicalType::Map(inner::<K>(), inner::<V>())
}

/// Lists and arrays of `u8`, and of newtypes around it, are bytes.
fn unless_bytes<T: Stored>(
    bytes: LogicalType,
    list: impl FnOnce(Box<LogicalType>) -> LogicalType,
) -> LogicalType {
    match T::logical_type() {
        LogicalType::Integer(Integer::U8) => bytes,
        item => list(item.into()),
    }
}

impl_shapes! {
    [] bool => LogicalType::Bool;
    [] NonZero<u8> => LogicalType::Integer(Integer { nonzero: true, ..Integer::U8 });
    [] f32 => LogicalType::F32;
    [] f64 => LogicalType::F64;
    [] char => LogicalType::Char;
    [] Box<str> => LogicalType::String, text(true);
    [] Arc<str> => LogicalType::String, text(true);
    [] NodeName => LogicalType::NodeName;
    [] TableName => LogicalType::TableName;
    [] bytes::Bytes => LogicalType::Bytes;
    [] Duration => LogicalType::Duration;
    [] SystemTime => LogicalType::SystemTime;
    [] IpAddr => LogicalType::Ip;
    [] Ipv4Addr => LogicalType::Ipv4;
    [] Ipv6Addr => LogicalType::Ipv6;
    [] SocketAddr => LogicalType::SocketAddr;
    [] serde_json::Value => LogicalType::Json;
    [] () => LogicalType::unit();
    #[cfg(feature = "uuid")]
    [] uuid::Uuid => LogicalType::Uuid;
    #[cfg(feature = "chrono")]
    [] chrono::DateTime<chrono::Utc> => LogicalType::Timestamp;
    #[cfg(feature = "chrono")]
    [] chrono::DateTime<chrono::FixedOffset> => LogicalType::Timestamp;
    #[cfg(feature = "chrono")]
    [] chrono::DateTime<chrono::Local> => LogicalType::Timestamp;
    #[cfg(feature = "chrono")]
    [] chrono::NaiveDate => LogicalType::Date;
    #[cfg(feature = "jiff")]
    [] jiff::Timestamp => LogicalType::Timestamp;
    #[cfg(feature = "time")]
    [] time::OffsetDateTime => LogicalType::Timestamp;
    [T: FieldShape] Box<T> => *inner::<T>(), of(T);
    [] Box<u8> => *inner::<u8>();
    [T: Stored] Arc<T> => *inner::<T>(), of(T);
    [T: FieldShape] Option<T> => LogicalType::Optional(inner::<T>()), of(T);
    [] Option<u8> => LogicalType::Optional(inner::<u8>());
    [T: FieldShape] Vec<T> => unless_bytes::<T>(LogicalType::Bytes, LogicalType::List), of(T);
    [] Vec<u8> => LogicalType::Bytes;
    [T: Stored] VecDeque<T> => unless_bytes::<T>(LogicalType::Bytes, LogicalType::List), of(T);
    [T: Stored, const N: usize] [T; N] =>
        unless_bytes::<T>(LogicalType::ByteArray(N), |item| LogicalType::Array(item, N)), of(T);
    [T: Stored] BTreeSet<T> => LogicalType::Set(inner::<T>()), of(T), ordered(T::IS_TEXT);
    [T: Stored, S] HashSet<T, S> => LogicalType::Set(inner::<T>()), of(T), ordered(false);
    [T: FieldShape] BTreeMap<String, T> => map::<String, T>(), of(T);
    [] BTreeMap<String, u8> => map::<String, u8>();
    [K: MapKey, V: Stored] BTreeMap<K, V> => map::<K, V>(), of(K, V), ordered(K::IS_TEXT);
    [T: FieldShape, S] HashMap<String, T, S> => map::<String, T>(), of(T), ordered(false);
    [S] HashMap<String, u8, S> => map::<String, u8>(), ordered(false);
    [K: MapKey, V: Stored, S] HashMap<K, V, S> => map::<K, V>(), of(K, V), ordered(false);
}

macro_rules! impl_tuples {
    () => {};
    ($first:ident $($item:ident)*) => {
        impl_shapes! {
            [$first: Stored, $($item: Stored),*] ($first, $($item,)*) =>
                LogicalType::Tuple(vec![$first::logical_type(), $($item::logical_type()),*]), of($first $(, $item)*);
        }
        impl_tuples!($($item)*);
    };
}

impl_tuples!(A B C D E F G H I J K L);

#[cfg(test)]
mod tests {
    use super::{BTreeMap, FieldShape, FieldType, HashMap, NodeName};

    #[test]
    fn rust_types_have_the_field_types_of_the_documentation() {
        assert_eq!(<Vec<u8>>::field_type(), FieldType::Bytes);
        assert_eq!(<Vec<u16>>::field_type().to_string(), "list<u64>");
        assert_eq!(<Option<BTreeMap<String, Vec<i32>>>>::field_type().to_string(), "map<list<i64>>?");
        assert_eq!(NodeName::field_type(), FieldType::String);
        const { assert!(!<Vec<Option<HashMap<String, u64>>> as FieldShape>::ORDERED) };
        const { assert!(<BTreeMap<String, u64> as FieldShape>::ORDERED) };
    }
}
