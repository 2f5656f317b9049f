//! A stored record whose fields are read one by one.

use std::fmt;
use std::marker::PhantomData;

use serde::Deserialize;
use serde::de::DeserializeOwned;

use super::field::Field;
use crate::error::RecordError;
use crate::logical::deserializer::{plain_content, read_field};
use crate::record::typed::Record;

/// An encoded record of type `R`. Reading a text, bytes or a number from it allocates nothing.
///
/// ```
/// use serde::{Deserialize, Serialize};
/// use tabularaft_schema::{Record, RecordError, RecordRef};
///
/// #[derive(Record, Serialize, Deserialize)]
/// #[record(table = "user", crate = "tabularaft_schema")]
/// struct User { #[key] id: u64, name: String, city: Option<String> }
///
/// fn is_ann_of_bern(user: RecordRef<'_, User>) -> Result<bool, RecordError> {
///     let fields = User::fields();
///     Ok(user.get(fields.id)? == 1 && user.borrow(fields.name)? == "ann" && user.borrow(fields.city)? == Some("Bern"))
/// }
/// # let ann = User { id: 1, name: "ann".into(), city: Some("Bern".into()) };
/// # assert!(is_ann_of_bern(RecordRef::of_encoded(&ann.encode()?))?);
/// # Ok::<(), RecordError>(())
/// ```
pub struct RecordRef<'a, R> {
    bytes: &'a [u8],
    record: PhantomData<fn() -> R>,
}

/// A field type whose value can be borrowed from a stored record: `String`, `Vec<u8>`, or an `Option` of one.
pub trait Lend: sealed::Sealed {
    /// The borrowed value.
    type Ref<'a>: Deserialize<'a>;

    /// The value of a stored text, or of stored bytes.
    #[doc(hidden)]
    fn of_content(_: &[u8]) -> Option<Self::Ref<'_>> {
        None
    }
}

mod sealed {
    pub trait Sealed {}
    impl Sealed for String {}
    impl Sealed for Vec<u8> {}
    impl<T: Sealed> Sealed for Option<T> {}
}

impl Lend for String {
    type Ref<'a> = &'a str;

    #[inline]
    fn of_content(content: &[u8]) -> Option<&str> {
        std::str::from_utf8(content).ok()
    }
}

impl Lend for Vec<u8> {
    type Ref<'a> = &'a [u8];

    #[inline]
    fn of_content(content: &[u8]) -> Option<&[u8]> {
        Some(content)
    }
}

impl<T: Lend> Lend for Option<T> {
    type Ref<'a> = Option<T::Ref<'a>>;
}

impl<'a, R: Record> RecordRef<'a, R> {
    /// The record of bytes that [`Record::encode`] has returned.
    #[doc(hidden)]
    #[must_use]
    pub const fn of_encoded(bytes: &'a [u8]) -> Self {
        Self { bytes, record: PhantomData }
    }

    /// A field's text or bytes, without a copy.
    ///
    /// # Errors
    /// As [`get`](Self::get).
    #[inline]
    pub fn borrow<T: Lend>(self, field: Field<R, T>) -> Result<T::Ref<'a>, RecordError> {
        let record = &R::declaration().layout.root;
        match field
            .top_level_name()
            .and_then(|name| plain_content(record, name, self.bytes))
            .and_then(T::of_content)
        {
            Some(value) => Ok(value),
            None => read_field(record, field.names(), self.bytes),
        }
    }

    /// A field's value.
    ///
    /// # Errors
    /// The type cannot hold the stored value, the field is inside an optional struct that has no value, or it is stored as JSON.
    #[inline]
    pub fn get<T: DeserializeOwned>(self, field: Field<R, T>) -> Result<T, RecordError> {
        read_field(&R::declaration().layout.root, field.names(), self.bytes)
    }

    /// The whole record.
    ///
    /// # Errors
    /// As [`Record::decode`].
    #[inline]
    pub fn to_record(self) -> Result<R, RecordError> {
        R::decode(self.bytes)
    }
}

impl<R> Clone for RecordRef<'_, R> {
    fn clone(&self) -> Self {
        *self
    }
}

impl<R> Copy for RecordRef<'_, R> {}

/// Shows no content, which must not reach a log line.
impl<R: Record> fmt::Debug for RecordRef<'_, R> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("RecordRef").field("table", &R::TABLE).field("bytes", &self.bytes.len()).finish()
    }
}
