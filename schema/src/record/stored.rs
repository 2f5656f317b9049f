//! The field types and key types, together with `u8`.
//!
//! `Vec<u8>` has an implementation of [`FieldShape`](crate::FieldShape) of its own, beside that for every `Vec<T>`.
//! Rust allows both only while `u8` does not implement the trait. The derives and the containers therefore ask for the
//! traits of this file.

use crate::key::codec::put_u64;
use crate::logical::integer::Integer;
use crate::logical::logical_type::LogicalType;
use crate::record::field_type::FieldType;

/// A [`FieldShape`](crate::FieldShape), or `u8`. The items are those of that trait.
#[diagnostic::on_unimplemented(
    message = "`{Self}` cannot be a field of a record",
    label = "not a field type of a table",
    note = "write #[derive(FieldShape)] above a type of your own, or #[record(serde)] above the field to store any serde type as JSON",
    note = "the Cargo features uuid, chrono, jiff and time add only these: Uuid; DateTime and NaiveDate; Timestamp; OffsetDateTime"
)]
#[expect(missing_docs, reason = "`FieldShape` describes them")]
pub trait Stored {
    const ORDERED: bool;
    const VERIFIED: bool;
    const DERIVED: bool;
    const IS_TEXT: bool;

    fn field_type() -> FieldType;
    fn logical_type() -> LogicalType;
}

impl Stored for u8 {
    const ORDERED: bool = true;
    const VERIFIED: bool = true;
    const DERIVED: bool = false;
    const IS_TEXT: bool = false;

    fn field_type() -> FieldType {
        FieldType::U64
    }

    fn logical_type() -> LogicalType {
        LogicalType::Integer(Integer::U8)
    }
}

/// A [`KeyField`](crate::KeyField), or `u8`. The items are those of that trait.
#[diagnostic::on_unimplemented(
    message = "`{Self}` cannot be part of a key or be indexed",
    label = "not a key type",
    note = "keys may consist of numbers, text, bytes, times, addresses, UUIDs, enums without data, and newtypes and options of these; for several fields write #[key] above each",
    note = "to index the items of a list or a set one by one, write #[index(each)]"
)]
#[expect(missing_docs, reason = "`KeyField` describes them")]
pub trait StoredKey: Stored {
    const KEY_VERIFIED: bool;

    fn append_stored(&self, key: &mut Vec<u8>);
}

impl StoredKey for u8 {
    const KEY_VERIFIED: bool = true;

    fn append_stored(&self, key: &mut Vec<u8>) {
        put_u64(key, u64::from(*self));
    }
}
