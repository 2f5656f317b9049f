//! Records of a layout: their JSON, their check, and their conversion from another layout.

use std::borrow::Cow;

use serde::Serialize;
use serde_json::Value as Json;

use super::table_layout::Layout;
use crate::error::RecordError;
use crate::logical::convert::Convert;
use crate::logical::integer::Integer;
use crate::logical::json::{fields_to_json, parse_fields};
use crate::logical::logical_type::{LogicalType, Named};
use crate::logical::moves::check_moves;
use crate::logical::overwrite::overwrite_fields;
use crate::logical::parts::{join, split, types};
use crate::logical::serializer;
use crate::logical::tagged_input::complete;
use crate::record::json::kind_name;
use crate::record::value::Value;
use crate::record::value_codec::{self, Reader};

impl Layout {
    /// The record as a JSON object, its fields in order.
    ///
    /// # Errors
    /// [`RecordError`] if the bytes are no record of this layout.
    pub fn to_json(&self, record: &[u8]) -> Result<Json, RecordError> {
        fields_to_json(self.fields(), &self.values(record)?).map_err(RecordError::at_top)
    }

    /// The record written as a JSON object. Fields that are optional or have a default may be left out.
    ///
    /// # Errors
    /// [`RecordError`] names the field that is missing, unknown or of another type, and says what was expected.
    pub fn from_json(&self, json: &Json) -> Result<Vec<u8>, RecordError> {
        let mut json = Cow::Borrowed(json);
        if self.has_tagged_enums() {
            complete(json.to_mut(), &self.root, false).map_err(RecordError::at_top)?;
        }
        let Json::Object(object) = &*json else {
            return Err(RecordError::NotAnObject {
                known: Named::names(self.fields()),
                found: kind_name(&json),
            });
        };
        self.encode(&parse_fields(self.fields(), object).map_err(RecordError::at_top)?)
    }

    /// As [`from_json`](Self::from_json), for the stored value of each field. `None` leaves a field out.
    #[doc(hidden)]
    pub fn from_values(&self, given: impl Iterator<Item = Option<Value>>) -> Result<Vec<u8>, RecordError> {
        let value = |(field, given): (&Named, Option<Value>)| {
            given.map_or_else(|| field.when_left_out().map_err(|error| error.within(&field.name)), Ok)
        };
        let values = self.fields().iter().zip(given).map(value).collect::<Result<Vec<_>, _>>()?;
        if self.has_tagged_enums() {
            // Only the way through JSON checks and completes their content.
            return self.from_json(&fields_to_json(self.fields(), &values).map_err(RecordError::at_top)?);
        }
        self.encode(&values)
    }

    /// The stored values of a record's fields.
    #[doc(hidden)]
    pub fn values(&self, record: &[u8]) -> Result<Vec<Value>, RecordError> {
        // Only the failure pays for the name of the field.
        split(types(self.fields()), record)
            .map_err(|error| self.shape(1).check(record).err().unwrap_or(error))
    }

    /// The record of these stored values.
    #[doc(hidden)]
    pub fn encode(&self, values: &[Value]) -> Result<Vec<u8>, RecordError> {
        join(types(self.fields()), values).or_else(|_| self.shape(1).encode(values))
    }

    /// Checks that the bytes are a record whose values are all within their types, in its one encoding.
    ///
    /// # Errors
    /// [`RecordError`] names the field at which they are not.
    pub fn check(&self, record: &[u8]) -> Result<(), RecordError> {
        let mut reader = Reader::new(record);
        for field in self.fields() {
            field.of.check(&mut reader).map_err(|error| error.within(&field.name))?;
        }
        reader.finish()
    }

    /// As [`check`](Self::check), for bytes that a Rust type of this encoding has written.
    #[doc(hidden)]
    pub fn check_limits(&self, record: &[u8]) -> Result<(), RecordError> {
        let mut reader = Reader::new(record);
        let mut limited = self.fields().iter().take(self.limited_fields);
        let is_within = limited.all(|field| match field.of {
            LogicalType::String => reader.bytes().is_ok(),
            // Zigzag encoding maps the numbers of a signed type onto those of the unsigned type of its width.
            LogicalType::Integer(Integer { bits: bits @ ..=64, nonzero: false, .. }) => {
                reader.u64().is_ok_and(|number| number <= u64::MAX >> (64 - bits))
            }
            _ => field.of.check(&mut reader).is_ok(),
        });
        // The whole check names the field and the value.
        if is_within { Ok(()) } else { self.check(record) }
    }

    /// A record of the layout `from` as a reader with this layout sees it. Fields that `from` lacks get their defaults.
    #[doc(hidden)]
    pub fn convert(&self, record: &[u8], from: &Self) -> Result<Vec<u8>, RecordError> {
        self.convert_only(record, from, |_| true)
    }

    /// As [`convert`](Self::convert), for a reader of the fields at these places. The others get their defaults.
    pub(crate) fn convert_only(
        &self,
        record: &[u8],
        from: &Self,
        is_read: impl Fn(usize) -> bool,
    ) -> Result<Vec<u8>, RecordError> {
        let values = Convert::Read.some_fields(&from.values(record)?, from.fields(), self.fields(), is_read);
        self.encode(&values.map_err(RecordError::at_top)?)
    }

    /// What the table with this layout stores for a program's record. Fields that the program lacks keep what they have in
    /// `replaced`, the record that is being overwritten, or else get their defaults.
    #[doc(hidden)]
    pub fn written(
        &self,
        record: &[u8],
        program: &Self,
        replaced: Option<&[u8]>,
    ) -> Result<Vec<u8>, RecordError> {
        let written = program.values(record)?;
        let values = match replaced {
            Some(replaced) => {
                let before = self.values(replaced)?;
                overwrite_fields(&written, program.fields(), &before, self.fields()).and_then(|after| {
                    check_moves(&before, &after, program.fields(), self.fields()).map(|()| after)
                })
            }
            None => Convert::Write.fields(&written, program.fields(), self.fields()),
        };
        self.encode(&values.map_err(RecordError::at_top)?)
    }
}

impl LogicalType {
    /// The stored form of a Rust value, converted by value.
    ///
    /// # Errors
    /// [`RecordError`] if this type cannot hold it.
    pub fn value_of<T: Serialize + ?Sized>(&self, value: &T) -> Result<Value, RecordError> {
        let mut bytes = Vec::new();
        serializer::write(value, self, &mut bytes)?;
        let value = value_codec::decode(&mut Reader::of_unordered_maps(&bytes), &self.stored())?;
        self.canonical(&value)
    }

    /// The encoding of a stored value.
    ///
    /// # Errors
    /// [`RecordError`] if it is of another type.
    pub fn encode(&self, value: Value) -> Result<Vec<u8>, RecordError> {
        join([self], &[value])
    }

    /// The stored value of an encoding.
    ///
    /// # Errors
    /// [`RecordError`] if the bytes are no value of this type.
    pub fn decode(&self, bytes: &[u8]) -> Result<Value, RecordError> {
        let value = split([self], bytes)?.pop().unwrap_or(Value::Null);
        self.canonical(&value)
    }
}
