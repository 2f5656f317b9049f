//! Writes the items of lists, tuples, structs and maps. Their count or length is put before them at the end.

use std::fmt::Display;
use std::marker::PhantomData;

use chrono::NaiveDate;
use serde::ser::{self, Serialize};

use super::logical_type::{LogicalType, Named};
use super::scalars::{duration_bytes, time_bytes};
use crate::error::RecordError;
use crate::record::value_codec::{self, put_bytes, put_varint};

/// A [`RecordError`] as an error of serde.
#[derive(Debug, thiserror::Error)]
#[error(transparent)]
pub(super) struct Failed(#[from] pub(super) RecordError);

impl Failed {
    pub(super) fn map(self, place: impl FnOnce(RecordError) -> RecordError) -> Self {
        Self(place(self.0))
    }
}

impl ser::Error for Failed {
    fn custom<T: Display>(problem: T) -> Self {
        Self(RecordError::Refused { field: String::new(), problem: problem.to_string() })
    }
}

impl serde::de::Error for Failed {
    fn custom<T: Display>(problem: T) -> Self {
        ser::Error::custom(problem)
    }
}

/// Writes one item.
pub(super) trait Write {
    fn write<T: Serialize + ?Sized>(value: &T, of: &LogicalType, out: &mut Vec<u8>) -> Result<(), Failed>;
    fn write_byte<T: Serialize + ?Sized>(value: &T, out: &mut Vec<u8>) -> Result<(), Failed>;
}

/// A value whose items are being written.
pub(super) struct Parts<'a, W> {
    of: &'a LogicalType,
    out: &'a mut Vec<u8>,
    start: usize,
    count: usize,
    is_record: bool,
    /// Where the enum begins whose data this is.
    enum_start: Option<usize>,
    entry_start: usize,
    /// The numbers of which a time or a duration consists.
    numbers: Vec<i128>,
    writer: PhantomData<W>,
}

fn insert_varint(out: &mut Vec<u8>, at: usize, number: usize) {
    let end = out.len();
    put_varint(out, number as u64);
    let added = out.len() - end;
    out.split_at_mut(at).1.rotate_right(added);
}

pub(super) fn insert_length(out: &mut Vec<u8>, at: usize) {
    insert_varint(out, at, out.len() - at);
}

impl<'a, W: Write> Parts<'a, W> {
    pub(super) fn new(
        of: &'a LogicalType,
        out: &'a mut Vec<u8>,
        is_record: bool,
        enum_start: Option<usize>,
    ) -> Self {
        let (start, numbers) = (out.len(), Vec::new());
        Self { of, out, start, count: 0, is_record, enum_start, entry_start: 0, numbers, writer: PhantomData }
    }

    #[inline]
    fn item<T: Serialize + ?Sized>(&mut self, value: &T) -> Result<(), Failed> {
        let place = self.count;
        self.count += 1;
        let of = match self.of {
            LogicalType::Bytes | LogicalType::ByteArray(_) => return W::write_byte(value, self.out),
            LogicalType::Timestamp | LogicalType::SystemTime | LogicalType::Duration => {
                let number = serde_json::to_value(value).ok().and_then(|json| json.as_number()?.as_i128());
                self.numbers.push(number.ok_or_else(|| self.of.mistyped("a struct"))?);
                return Ok(());
            }
            LogicalType::Tuple(items) => items.get(place),
            other => other.item(),
        };
        let of = of.ok_or_else(|| self.of.mistyped("a list or a tuple"))?;
        W::write(value, of, self.out).map_err(|error| error.map(|error| error.within_item(place)))
    }

    /// The next field of a struct, which must have this name.
    fn next_field(&mut self, name: &str) -> Result<&'a Named, RecordError> {
        let field = if let LogicalType::Struct(fields) = self.of { fields.get(self.count) } else { None };
        self.count += 1;
        field
            .filter(|field| field.name == name)
            .ok_or_else(|| self.of.mistyped(format!("the field `{name}`")))
    }

    fn field<T: Serialize + ?Sized>(&mut self, name: &str, value: &T) -> Result<(), Failed> {
        if self.of.is_scalar() {
            return self.item(value);
        }
        let field = self.next_field(name)?;
        W::write(value, &field.of, self.out).map_err(|error| error.map(|error| error.within_name(name)))
    }

    /// `skip_serializing_if` has left a field out. Serde would read its default.
    fn skipped(&mut self, name: &str) -> Result<(), Failed> {
        let field = self.next_field(name)?;
        Ok(value_codec::encode(self.out, &field.of.stored(), &field.initial()?)?)
    }

    pub(super) fn finish(self) -> Result<(), Failed> {
        let Self { of, out, start, count, .. } = self;
        match of {
            _ if of.is_scalar() => {
                let bytes = scalar(of, &self.numbers).filter(|bytes| of.holds_scalar(bytes));
                put_bytes(out, &bytes.ok_or_else(|| of.mistyped("a value outside of the range"))?);
            }
            LogicalType::Bytes | LogicalType::List(_) | LogicalType::Set(_) | LogicalType::Map(..) => {
                insert_varint(out, start, count);
            }
            LogicalType::Array(_, length) | LogicalType::ByteArray(length) if *length == count => {
                insert_varint(out, start, count);
            }
            LogicalType::Struct(fields) if fields.len() == count && self.is_record => {}
            LogicalType::Struct(fields) if fields.len() == count => insert_length(out, start),
            LogicalType::Tuple(items) if items.len() == count => insert_length(out, start),
            _ => return Err(of.mistyped(format!("{count} items")).into()),
        }
        self.enum_start.inspect(|start| insert_length(out, *start));
        Ok(())
    }
}

/// The stored bytes of a `Duration`, a `SystemTime` or a `time::OffsetDateTime`, from the numbers that serde gives.
fn scalar(of: &LogicalType, numbers: &[i128]) -> Option<Vec<u8>> {
    match (of, numbers) {
        (LogicalType::Duration, &[seconds, nanos]) => {
            Some(duration_bytes(seconds.try_into().ok()?, nanos.try_into().ok()?))
        }
        (LogicalType::Duration, _) => None,
        (_, &[seconds, nanos]) => Some(time_bytes(seconds.try_into().ok()?, nanos.try_into().ok()?)),
        (_, &[year, day, hour, minute, second, nanos, east_hours, east_minutes, east_seconds]) => {
            let date = NaiveDate::from_yo_opt(year.try_into().ok()?, day.try_into().ok()?)?;
            let midnight = i128::from(date.and_hms_opt(0, 0, 0)?.and_utc().timestamp());
            let since = (hour - east_hours) * 3_600 + (minute - east_minutes) * 60 + second - east_seconds;
            scalar(of, &[midnight + since, nanos])
        }
        _ => None,
    }
}

macro_rules! impl_parts {
    ($($trait:ident: $method:ident($($name:ident)?) => $part:ident $(, $skip:ident)?;)+) => {$(
        impl<W: Write> ser::$trait for Parts<'_, W> {
            type Ok = ();
            type Error = Failed;

            fn $method<T: Serialize + ?Sized>(&mut self, $($name: &'static str,)? value: &T) -> Result<(), Failed> {
                self.$part($($name,)? value)
            }

            $(fn $skip(&mut self, name: &'static str) -> Result<(), Failed> {
                self.skipped(name)
            })?

            fn end(self) -> Result<(), Failed> {
                self.finish()
            }
        }
    )+};
}

impl_parts! {
    SerializeSeq: serialize_element() => item;
    SerializeTuple: serialize_element() => item;
    SerializeTupleStruct: serialize_field() => item;
    SerializeTupleVariant: serialize_field() => item;
    SerializeStruct: serialize_field(name) => field, skip_field;
    SerializeStructVariant: serialize_field(name) => field, skip_field;
}

impl<W: Write> ser::SerializeMap for Parts<'_, W> {
    type Ok = ();
    type Error = Failed;

    fn serialize_key<T: Serialize + ?Sized>(&mut self, key: &T) -> Result<(), Failed> {
        let LogicalType::Map(of, _) = self.of else { return Err(self.of.mistyped("a map").into()) };
        (self.entry_start, self.count) = (self.out.len(), self.count + 1);
        W::write(key, of, self.out)
    }

    fn serialize_value<T: Serialize + ?Sized>(&mut self, value: &T) -> Result<(), Failed> {
        let LogicalType::Map(key, of) = self.of else { return Err(self.of.mistyped("a map").into()) };
        W::write(value, of, self.out)?;
        if !key.is_stored_as_text() {
            insert_length(self.out, self.entry_start);
        }
        Ok(())
    }

    fn end(self) -> Result<(), Failed> {
        self.finish()
    }
}
