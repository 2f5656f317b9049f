//! Which entries of an index are read, for a record type of this program or of a client.

use std::ops::{Bound, ControlFlow};

use tabularaft_engine::base::text::joined;
use tabularaft_engine::error::ReadError;
use tabularaft_schema::__private::Declaration;
use tabularaft_schema::{IndexKeys, Value};
use tabularaft_store::{IndexBounds, IndexEntry, IndexReadError, TableView};

use super::declared::entries;
use super::value_range::{ValueRange, WantedEntries};
use crate::data::paging::{PageLimits, Pager, Resume};
use crate::data::table::{Cursor, Page, Placed};
use crate::data::transaction::{Next, Passes, Reading, Span};

#[derive(Debug, Clone)]
pub(crate) struct IndexWalk {
    pub(crate) index: String,
    pub(crate) wanted: Vec<Narrowing>,
    /// Records that have `None` in a field of the index are left out.
    pub(crate) skips_none: bool,
    pub(crate) reverse: bool,
    pub(crate) limit: usize,
}

/// Which values are wanted.
#[derive(Debug, Clone)]
pub(crate) enum Narrowing {
    Values(Bound<Value>, Bound<Value>),
    Prefix(String),
}

/// Takes one record: the copy, the index entry that led to it, and its bytes.
pub(crate) type Visit<'v> = &'v mut dyn FnMut(&TableView, IndexEntry<'_>, &[u8]) -> Result<(), ReadError>;

impl IndexWalk {
    pub(crate) fn all(index: &str) -> Self {
        Self {
            index: index.to_owned(),
            wanted: Vec::new(),
            skips_none: false,
            reverse: false,
            limit: usize::MAX,
        }
    }

    pub(crate) fn for_each(
        &self,
        own: &Declaration,
        reading: Reading<'_>,
        visit: Visit<'_>,
    ) -> Result<(), ReadError> {
        let mut left = self.limit;
        self.visit(own, reading, &mut |entry, record| {
            if left > 0 {
                visit(reading.copy, entry, record)?;
                left -= 1;
            }
            Ok(if left == 0 { ControlFlow::Break(()) } else { ControlFlow::Continue(()) })
        })
    }

    pub(crate) fn count(
        &self,
        own: &Declaration,
        reading: Reading<'_>,
        passes: Passes<'_>,
    ) -> Result<u64, ReadError> {
        let mut count = 0;
        self.visit(own, reading, &mut |entry, record| {
            count += usize::from(count < self.limit && passes(entry.storage_key(), record)?);
            Ok(if count == self.limit { ControlFlow::Break(()) } else { ControlFlow::Continue(()) })
        })?;
        Ok(count as u64)
    }

    /// The entries after the cursor, in the direction of the cursor's page. The walk's own limit is ignored.
    pub(crate) fn page(
        &self,
        own: &Declaration,
        reading: Reading<'_>,
        cursor: Option<&Cursor>,
        limits: PageLimits,
        passes: Passes<'_>,
    ) -> Result<Page<Placed>, ReadError> {
        let copy = reading.copy;
        let entries = entries(copy, own, &self.index, self.only_value())?;
        let wanted = self.wanted_entries(copy, entries.keys())?;
        if cursor.is_some_and(|it| it.table != copy.id() || it.index.as_ref() != Some(&self.index)) {
            return Err(ReadError::Cursor);
        }

        let reversed = cursor.map_or(self.reverse, |cursor| cursor.reversed);
        let value_type = entries.keys().map(IndexKeys::value_type);
        let resume =
            cursor.map(|cursor| Resume::parse(copy, value_type, &cursor.key, reversed)).transpose()?;
        let mut pager = Pager::new(reading, limits, reversed, resume);

        let span = Span { bounds: wanted.bounds.clone().and(pager.seek_entries()), reverse: reversed };
        entries.read(copy, &span, limits.records, |index, part| {
            pager.read_index(index, part.bounds.clone(), &wanted, passes)?;
            Ok(if pager.is_run_over() { ControlFlow::Break(()) } else { ControlFlow::Continue(()) })
        })?;
        Ok(pager.finish().with_cursor(copy.id(), reversed, Some(self.index.clone())))
    }

    fn visit(
        &self,
        own: &Declaration,
        reading: Reading<'_>,
        visit: &mut dyn FnMut(IndexEntry<'_>, &[u8]) -> Next,
    ) -> Result<(), ReadError> {
        let entries = entries(reading.copy, own, &self.index, self.only_value())?;
        let mut wanted = self.wanted_entries(reading.copy, entries.keys())?;
        let span =
            Span { bounds: std::mem::replace(&mut wanted.bounds, IndexBounds::ALL), reverse: self.reverse };
        entries.read(reading.copy, &span, self.limit, |index, part| {
            let mut next = ControlFlow::Continue(());
            reading.scan_index(index, part, self.limit, &mut |entry, record| {
                if wanted.has(index.keys(), entry.value()) {
                    next = visit(entry, record)?;
                }
                Ok(next)
            })?;
            Ok(next)
        })
    }

    pub(super) fn only_value(&self) -> Option<&Value> {
        match self.wanted.as_slice() {
            [Narrowing::Values(Bound::Included(low), Bound::Included(high))] if low == high => Some(low),
            _ => None,
        }
    }

    fn wanted_entries(&self, copy: &TableView, keys: Option<&IndexKeys>) -> Result<WantedEntries, ReadError> {
        let Some(keys) = keys else { return Ok(WantedEntries::ALL) };
        if let Some(value) = self
            .only_value()
            .filter(|_| !self.skips_none)
            .and_then(|value| keys.operands(value))
            .filter(|parts| !parts.iter().any(Value::is_float_zero))
            .and_then(|parts| keys.encode(&parts))
        {
            return Ok(WantedEntries::within(IndexBounds::value(&value)));
        }

        let mistyped = |found: &str| IndexReadError::Value {
            table: copy.def().name.clone(),
            index: self.index.clone(),
            expected: joined(keys.parts(), ", "),
            found: found.to_owned(),
        };
        let stored = |bound: &Bound<Value>| {
            let parts = |value: &Value| keys.operands(value).ok_or_else(|| mistyped(value.kind_name()));
            Ok::<_, IndexReadError>(match bound {
                Bound::Included(value) => Bound::Included(parts(value)?),
                Bound::Excluded(value) => Bound::Excluded(parts(value)?),
                Bound::Unbounded => Bound::Unbounded,
            })
        };

        let mut all = WantedEntries::within(self.bounds_without_none(keys));
        all.skips_none = self.skips_none && keys.parts().len() > 1;
        for wanted in &self.wanted {
            match wanted {
                Narrowing::Prefix(prefix) => {
                    let first = keys.parts().first().filter(|first| first.is_plain());
                    let prefix = first.and_then(|first| first.stored().key_prefix_of_text(prefix));
                    let prefix = keys.bound(prefix.ok_or_else(|| mistyped("a prefix of text"))?);
                    all.bounds = all.bounds.and(IndexBounds::prefix(&prefix));
                }
                Narrowing::Values(low, high) => {
                    let range = ValueRange { low: stored(low)?, high: stored(high)? };
                    all = all.and(keys, range).ok_or_else(|| mistyped("a value of another type"))?;
                }
            }
        }
        Ok(all)
    }

    /// Begins behind the entries that lack the first value which varies within the walk.
    fn bounds_without_none(&self, keys: &IndexKeys) -> IndexBounds {
        if !self.skips_none {
            return IndexBounds::ALL;
        }

        let first_none = match keys.parts().len() {
            1 => Value::Null,
            _ => {
                let fixed = self.wanted.iter().map(Narrowing::fixed_values).max_by_key(Vec::len);
                Value::List(fixed.into_iter().flatten().chain([Value::Null]).collect())
            }
        };
        // A field that is not optional has no encoding of `None`.
        let Some(first_none) = keys.operands(&first_none).and_then(|parts| keys.encode(&parts)) else {
            return IndexBounds::ALL;
        };
        IndexBounds::values(Bound::Excluded(&first_none), Bound::Unbounded)
    }
}

impl Narrowing {
    /// The values of the first fields of a compound index that all wanted entries have in common.
    fn fixed_values(&self) -> Vec<Value> {
        let Self::Values(
            Bound::Included(low) | Bound::Excluded(low),
            Bound::Included(high) | Bound::Excluded(high),
        ) = self
        else {
            return Vec::new();
        };

        let common = as_list(low)
            .iter()
            .zip(as_list(high))
            .take_while(|(low, high)| low == high && !low.is_float_zero());
        common.map(|(value, _)| value.clone()).collect()
    }
}

/// A bound of a compound index may be the bare value of its first field.
fn as_list(bound: &Value) -> &[Value] {
    match bound {
        Value::List(values) => values,
        first => std::slice::from_ref(first),
    }
}
