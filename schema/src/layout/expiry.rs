//! The field that holds the end of a record, and the index by which the leader finds the records that have ended.

use std::time::Duration;

use super::table_layout::Layout;
use crate::index::definition::{IndexDef, IndexOn};
use crate::logical::logical_type::{LogicalType, Named};
use crate::logical::marks::Mark;
use crate::logical::scalars::time;
use crate::record::value::Value;
use crate::table::definition::TableDef;

/// Persistent: the name of the index that a table with such a field has.
pub const EXPIRY_INDEX: &str = "tabularaft_expires";

/// The stored value of a time in milliseconds since 1970.
#[must_use]
pub fn time_value(unix_ms: u64) -> Value {
    Value::Bytes(stored_time(Duration::from_millis(unix_ms)).into())
}

/// The stored bytes of a time since 1970. They compare as the times do.
#[must_use]
#[inline]
pub fn stored_time(since_1970: Duration) -> [u8; 12] {
    let seconds = since_1970.as_secs() | 1 << 63;
    let [_, _, _, _, bytes @ ..] =
        (u128::from(seconds) << 32 | u128::from(since_1970.subsec_nanos())).to_be_bytes();
    bytes
}

/// The milliseconds since 1970 of a stored time; 0 for an earlier one.
#[must_use]
pub fn unix_ms_of(value: &Value) -> Option<u64> {
    let Value::Bytes(bytes) = value else { return None };
    Some(time(bytes)?.timestamp_millis().try_into().unwrap_or(0))
}

impl Layout {
    /// The field from whose time on a record is absent, if the table has one: `#[expires]`.
    #[must_use]
    pub fn expires(&self) -> Option<&str> {
        self.expiry_field().map(|field| field.name.as_str())
    }

    pub(crate) fn expiry_field(&self) -> Option<&Named> {
        self.fields().get(self.expiry_place?)
    }

    /// The place of that field in a record.
    #[doc(hidden)]
    #[must_use]
    #[inline]
    pub const fn expiry_place(&self) -> Option<usize> {
        self.expiry_place
    }

    /// The name that this layout has for the field by which the records of the other one expire.
    #[doc(hidden)]
    #[must_use]
    pub fn field_for_expiry_of(&self, other: &Self) -> Option<&str> {
        let (_, field) = other.expiry_field()?.counterpart(other.fields(), self.fields())?;
        Some(&field.name)
    }

    /// The field by which records expire in the next layout, unless they do so in this one already.
    #[doc(hidden)]
    #[must_use]
    pub fn new_expiry_in<'n>(&self, next: &'n Self) -> Option<&'n str> {
        next.expires().filter(|field| next.field_for_expiry_of(self) != Some(*field))
    }

    /// The defaults that have passed of the field by which records newly expire in the next layout. A record with such an
    /// end was never given one.
    #[doc(hidden)]
    #[must_use]
    pub fn past_default_ends(&self, next: &Self, now_unix_ms: u64) -> Vec<Value> {
        let Some(field) = self.new_expiry_in(next).and(next.expiry_field()) else { return Vec::new() };
        let present = field.counterpart(next.fields(), self.fields()).map(|(_, present)| present);
        let with_default = present.into_iter().chain([field]).filter(|field| field.default.is_some());
        let defaults = with_default.filter_map(|field| field.initial().ok());
        defaults.filter(|end| unix_ms_of(end).is_some_and(|end_ms| end_ms <= now_unix_ms)).collect()
    }

    /// The same, with records that expire by this field or by none. A program that declares the former rule still starts.
    #[doc(hidden)]
    #[must_use]
    pub fn with_expiry(&self, name: Option<&str>) -> Self {
        let mut layout = self.with_each_field(|field| {
            field.marks.remove(&Mark::Expires);
            field.marks.extend((name == Some(field.name.as_str())).then_some(Mark::Expires));
        });
        if name != self.expires() {
            layout.history.note_declared_expiry(self.version, self.expires());
        }
        layout
    }

    /// As [`with_expiry`](Self::with_expiry), and gives the definition the index for that.
    #[doc(hidden)]
    #[must_use]
    pub fn expiring_by(&self, name: Option<&str>, def: &mut TableDef) -> Self {
        let layout = self.with_expiry(name);
        layout.set_expiry_index(def);
        layout
    }

    /// Gives the definition the index that this layout needs, and takes one away that it does not.
    pub(crate) fn set_expiry_index(&self, def: &mut TableDef) {
        let wanted =
            self.expires().map(|field| IndexDef::new(EXPIRY_INDEX, IndexOn::Field(field.to_owned())));
        if def.index(EXPIRY_INDEX) != wanted.as_ref() {
            def.indexes.retain(|index| index.name != EXPIRY_INDEX);
            def.indexes.extend(wanted);
        }
    }

    pub(crate) fn check_expiry(&self, def: &TableDef) -> Result<(), String> {
        let mut marked = self.fields().iter().filter(|field| field.is(Mark::Expires));
        let Some(Named { name, of, .. }) = marked.next() else { return Ok(()) };
        if marked.next().is_some() {
            return Err("only one field can hold the time at which a record expires".to_owned());
        }
        if of.required().widest() != LogicalType::Timestamp {
            return Err(format!("records cannot expire by the field `{name}` of type {of}; use a timestamp"));
        }
        if def.options.local_content {
            return Err(
                "the leader does not expire local records; remove `expires` or `local_content`".to_owned()
            );
        }
        Ok(())
    }

    /// This expansion of `present` with the program's `#[expires]`, as far as that deletes no record that older programs keep.
    pub(crate) fn with_safe_expiry(&self, present: &Self, program: &Self) -> Self {
        let wanted = program.expiry_field().filter(|field| {
            match field.counterpart(program.fields(), present.fields()) {
                Some((_, old)) => old.is(Mark::Expires),
                None => field.initial().is_ok_and(|value| value.is_null()),
            }
        });
        self.with_expiry(wanted.map(|field| field.name.as_str()))
    }
}
