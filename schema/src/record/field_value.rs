//! One field of a record, read where the field lies.

use std::borrow::Cow;
use std::cmp::Ordering;

use crate::error::RecordError;
use crate::record::field_type::FieldType;
use crate::record::shape::RecordShape;
use crate::record::value::Value;
use crate::record::value_codec::{self, Reader};

/// The value of a field. Text and bytes stay in their record, so only a list or a map allocates.
#[derive(Debug)]
pub enum FieldValue<'r> {
    /// As [`Value::String`].
    Text(&'r str),
    /// As [`Value::Bytes`].
    Bytes(&'r [u8]),
    /// Any value.
    Owned(Value),
}

impl<'r> FieldValue<'r> {
    /// Reads the field at this place. The other fields are not checked.
    ///
    /// # Errors
    /// [`RecordError`] if the record has no such field, or ends before the end of the field.
    #[inline]
    pub fn read(shape: &RecordShape, record: &'r [u8], place: usize) -> Result<Self, RecordError> {
        let Some((before, [field, ..])) = shape.fields.split_at_checked(place) else {
            return Err(RecordError::ValueCount { expected: place + 1, found: shape.fields.len() });
        };

        let mut reader = Reader::new(record);
        for earlier in before {
            match earlier.field_type {
                // Checking UTF-8 would take most of a scan's time.
                FieldType::String | FieldType::Bytes => reader.bytes().map(drop),
                FieldType::U64 | FieldType::I64 => reader.u64().map(drop),
                _ => value_codec::skip(&mut reader, &earlier.field_type),
            }?;
        }

        Self::decode(&mut reader, &field.field_type)
    }

    /// Reads all fields.
    ///
    /// # Errors
    /// [`RecordError`] if the bytes are no record of this shape. The error names no field.
    pub fn read_all(shape: &RecordShape, record: &'r [u8]) -> Result<Vec<Self>, RecordError> {
        let mut reader = Reader::new(record);
        let mut values = Vec::with_capacity(shape.fields.len());
        for field in &shape.fields {
            values.push(Self::decode(&mut reader, &field.field_type)?);
        }
        reader.finish().map(|()| values)
    }

    #[inline]
    fn decode(reader: &mut Reader<'r>, field_type: &FieldType) -> Result<Self, RecordError> {
        let required = match field_type {
            FieldType::Optional(inner) if reader.is_some()? => inner,
            FieldType::Optional(_) => return Ok(Self::Owned(Value::Null)),
            required => required,
        };
        match required {
            FieldType::String => reader.string().map(Self::Text),
            FieldType::Bytes => reader.bytes().map(Self::Bytes),
            FieldType::U64 => reader.u64().map(|number| Self::Owned(Value::U64(number))),
            _ => value_codec::decode(reader, required).map(Self::Owned),
        }
    }

    /// The order in a condition: that of [`Value`], except that both zeros are equal.
    #[inline]
    #[must_use]
    pub fn compare(&self, other: &Value) -> Ordering {
        match (self, other) {
            // Most filters compare whole numbers, which need no call.
            (Self::Owned(Value::U64(number)), Value::U64(other)) => number.cmp(other),
            (Self::Owned(Value::I64(number)), Value::I64(other)) => number.cmp(other),
            (Self::Owned(value), _) => value.compare(other),
            (Self::Text(text), Value::String(other)) => (*text).cmp(other.as_str()),
            (Self::Bytes(bytes), Value::Bytes(other)) => (*bytes).cmp(other.as_slice()),
            // Values of different kinds are ordered by their kinds alone.
            (Self::Text(_), _) => Value::String(String::new()).cmp(other),
            (Self::Bytes(_), _) => Value::Bytes(Vec::new()).cmp(other),
        }
    }

    /// The text, if this is one.
    #[inline]
    #[must_use]
    pub fn text(&self) -> Option<&str> {
        match self {
            Self::Text(text) => Some(text),
            Self::Owned(Value::String(text)) => Some(text),
            _ => None,
        }
    }

    /// The same as a [`Value`], for which text and bytes are copied.
    #[must_use]
    pub fn to_value(&self) -> Cow<'_, Value> {
        match self {
            Self::Text(text) => Cow::Owned((*text).into()),
            Self::Bytes(bytes) => Cow::Owned(bytes.to_vec().into()),
            Self::Owned(value) => Cow::Borrowed(value),
        }
    }

    /// A value that outlives the record.
    #[must_use]
    pub fn into_value(self) -> Value {
        match self {
            Self::Text(text) => text.into(),
            Self::Bytes(bytes) => bytes.to_vec().into(),
            Self::Owned(value) => value,
        }
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;
    use crate::testing;

    proptest! {
        #[test]
        fn a_field_in_place_reads_and_compares_as_the_decoded_field(
            fields in prop::collection::vec(testing::typed_value(), 1..5),
            (_, other) in testing::typed_value(),
            cut: prop::sample::Index,
        ) {
            let (types, values): (Vec<_>, Vec<_>) = fields.into_iter().unzip();
            let shape = RecordShape::new(1, types.into_iter().map(|field_type| ("field", field_type)));
            let record = shape.encode(&values).unwrap();
            let short = &record[..cut.index(record.len())];

            for (place, value) in values.iter().enumerate() {
                let in_place = FieldValue::read(&shape, &record, place).unwrap();
                for operand in values.iter().chain([&other]) {
                    prop_assert_eq!(in_place.compare(operand), value.cmp(operand));
                }
                prop_assert_eq!(&in_place.into_value(), value);

                let decoded = shape.decode_first(short, place + 1).ok().and_then(|mut first| first.pop());
                prop_assert_eq!(FieldValue::read(&shape, short, place).ok().map(FieldValue::into_value), decoded);
            }
            prop_assert!(FieldValue::read(&shape, &record, values.len()).is_err());

            let all = FieldValue::read_all(&shape, &record).unwrap();
            prop_assert_eq!(Vec::from_iter(all.iter().map(|field| field.to_value().into_owned())), values);
            prop_assert!(FieldValue::read_all(&shape, short).is_err());
            prop_assert!(FieldValue::read_all(&shape, &[&record[..], &[0]].concat()).is_err());
        }
    }
}
