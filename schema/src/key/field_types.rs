//! The Rust types a key may consist of.

use core::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use std::num::NonZero;
use std::sync::Arc;
use std::time::{Duration, SystemTime};

use crate::key::codec::{put_bool, put_bytes, put_f64, put_i64, put_null, put_some, put_u64};
use crate::logical::scalars::{duration_bytes, ip_bytes, socket_bytes, time_bytes};
use crate::name::{NodeName, TableName};
use crate::record::rust_types::FieldShape;
use crate::record::stored::StoredKey;

/// A Rust type that may be part of a key, or be indexed: a [`FieldShape`] with a natural order.
///
/// `#[derive(FieldShape)]` implements it for enums without data, and for newtypes around such a type. An implementation by
/// hand MUST delegate to the type that it is stored as; a write whose key disagrees with its record is refused.
///
/// ```
/// use serde::{Deserialize, Serialize};
/// use tabularaft_schema::{FieldShape, FieldType, KeyField};
///
/// #[derive(Serialize, Deserialize)]
/// struct ClientId(String);
///
/// impl FieldShape for ClientId {
///     fn field_type() -> FieldType {
///         String::field_type()
///     }
/// }
///
/// impl KeyField for ClientId {
///     fn append_to_key(&self, key: &mut Vec<u8>) {
///         self.0.append_to_key(key);
///     }
/// }
/// ```
#[diagnostic::on_unimplemented(
    message = "`{Self}` cannot be part of a key or be indexed",
    label = "not a key type",
    note = "keys may consist of numbers, text, bytes, times, addresses, UUIDs, enums without data, and newtypes and options of these; for several fields write #[key] above each",
    note = "to index the items of a list or a set one by one, write #[index(each)]"
)]
pub trait KeyField: FieldShape {
    /// False for an implementation by hand, whose keys are checked at each write.
    #[doc(hidden)]
    const KEY_VERIFIED: bool = false;

    /// Appends the order-preserving encoding of this value; see [`Key`](crate::key::encoded::Key).
    fn append_to_key(&self, key: &mut Vec<u8>);
}

#[diagnostic::do_not_recommend]
impl<T: KeyField> StoredKey for T {
    const KEY_VERIFIED: bool = T::KEY_VERIFIED;

    fn append_stored(&self, key: &mut Vec<u8>) {
        self.append_to_key(key);
    }
}

macro_rules! impl_key_field {
    ($($(#[$feature:meta])? $rust:ty: |$value:ident, $key:ident| $append:expr;)+) => {$(
        $(#[$feature])?
        impl KeyField for $rust {
            const KEY_VERIFIED: bool = true;

            fn append_to_key(&self, $key: &mut Vec<u8>) {
                let $value = self;
                $append;
            }
        }
    )+};
}

macro_rules! impl_nonzero {
    ($($integer:ty),+) => {
        impl_key_field! { $(NonZero<$integer>: |value, key| value.get().append_to_key(key);)+ }
    };
}

impl_nonzero!(u16, u32, u64, u128, usize, i8, i16, i32, i64, i128, isize);

impl_key_field! {
    bool: |value, key| put_bool(key, *value);
    u16: |value, key| put_u64(key, u64::from(*value));
    u32: |value, key| put_u64(key, u64::from(*value));
    u64: |value, key| put_u64(key, *value);
    usize: |value, key| put_u64(key, *value as u64);
    i16: |value, key| put_i64(key, i64::from(*value));
    i32: |value, key| put_i64(key, i64::from(*value));
    i64: |value, key| put_i64(key, *value);
    isize: |value, key| put_i64(key, *value as i64);
    f64: |value, key| put_f64(key, *value);
    String: |value, key| put_bytes(key, value.as_bytes());
    Box<str>: |value, key| put_bytes(key, value.as_bytes());
    Arc<str>: |value, key| put_bytes(key, value.as_bytes());
    NodeName: |value, key| put_bytes(key, value.as_bytes());
    TableName: |value, key| put_bytes(key, value.as_bytes());
    Vec<u8>: |value, key| put_bytes(key, value);
    bytes::Bytes: |value, key| put_bytes(key, value);
    Option<u8>: |value, key| value.map(u16::from).append_to_key(key);
    NonZero<u8>: |value, key| put_u64(key, u64::from(value.get()));
    i8: |value, key| put_i64(key, i64::from(*value));
    u128: |value, key| put_bytes(key, &value.to_be_bytes());
    i128: |value, key| put_bytes(key, &(value ^ i128::MIN).to_be_bytes());
    f32: |value, key| put_f64(key, f64::from(*value));
    char: |value, key| put_bytes(key, value.encode_utf8(&mut [0; 4]).as_bytes());
    Duration: |value, key| put_bytes(key, &duration_bytes(value.as_secs(), value.subsec_nanos()));
    SystemTime: |value, key| put_system_time(key, *value);
    IpAddr: |value, key| put_bytes(key, &ip_bytes(*value));
    Ipv4Addr: |value, key| put_bytes(key, &ip_bytes((*value).into()));
    Ipv6Addr: |value, key| put_bytes(key, &ip_bytes((*value).into()));
    SocketAddr: |value, key| put_bytes(key, &socket_bytes(*value));
    #[cfg(feature = "uuid")]
    uuid::Uuid: |value, key| put_bytes(key, value.as_bytes());
    #[cfg(feature = "chrono")]
    chrono::DateTime<chrono::Utc>: |value, key| put_date_time(key, value);
    #[cfg(feature = "chrono")]
    chrono::DateTime<chrono::FixedOffset>: |value, key| put_date_time(key, value);
    #[cfg(feature = "chrono")]
    chrono::DateTime<chrono::Local>: |value, key| put_date_time(key, value);
    #[cfg(feature = "chrono")]
    // A bound after the year 9999 has the sign `+`, which would sort before the digits.
    chrono::NaiveDate: |value, key| put_bytes(key, value.to_string().replace('+', "~").as_bytes());
    #[cfg(feature = "jiff")]
    jiff::Timestamp: |value, key| put_time(key, value.as_nanosecond());
    #[cfg(feature = "time")]
    time::OffsetDateTime: |value, key| put_time(key, value.unix_timestamp_nanos());
}

fn put_time(key: &mut Vec<u8>, unix_nanos: i128) {
    const PER_SECOND: i128 = 1_000_000_000;
    let (seconds, nanos) = (unix_nanos.div_euclid(PER_SECOND), unix_nanos.rem_euclid(PER_SECOND));
    put_bytes(key, &time_bytes(seconds as i64, nanos as u32));
}

fn put_system_time(key: &mut Vec<u8>, time: SystemTime) {
    match time.duration_since(SystemTime::UNIX_EPOCH) {
        Ok(since) => put_time(key, since.as_nanos().cast_signed()),
        Err(before) => put_time(key, -before.duration().as_nanos().cast_signed()),
    }
}

#[cfg(feature = "chrono")]
fn put_date_time(key: &mut Vec<u8>, time: &chrono::DateTime<impl chrono::TimeZone>) {
    put_bytes(key, &time_bytes(time.timestamp(), time.timestamp_subsec_nanos()));
}

impl<const N: usize> KeyField for [u8; N] {
    const KEY_VERIFIED: bool = true;

    fn append_to_key(&self, key: &mut Vec<u8>) {
        put_bytes(key, self);
    }
}

impl<T: KeyField> KeyField for Option<T> {
    const KEY_VERIFIED: bool = T::KEY_VERIFIED;

    fn append_to_key(&self, key: &mut Vec<u8>) {
        match self {
            None => put_null(key),
            Some(value) => {
                put_some(key);
                value.append_to_key(key);
            }
        }
    }
}
