//! What a table may hold: read-only tables take no writes, and tables with a limit are counted exactly.
//!
//! A view may hold some of the entries in flight already, and does not say which. So the sequencer counts by
//! itself: it takes the numbers of a view once, while nothing is in flight for the table, and adds its later
//! decisions.

use tabularaft_schema::{IndexKeys, IndexValues, RecordError};
use tabularaft_store::{IndexView, TableView};

use super::rejection::{Rejection, TableLimit, name, not_applicable};

/// How much a table holds.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct Count {
    pub(crate) records: u64,
    /// Keys and records together.
    pub(crate) bytes: u64,
}

/// By how much a table has grown, or shrunk.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct Growth {
    pub(crate) records: i64,
    pub(crate) bytes: i64,
}

impl Count {
    pub(crate) fn in_view(copy: &TableView) -> Self {
        Self { records: copy.len(), bytes: copy.payload_bytes() }
    }

    pub(super) fn grown(self, growth: Growth) -> Self {
        Self {
            records: self.records.saturating_add_signed(growth.records),
            bytes: self.bytes.saturating_add_signed(growth.bytes),
        }
    }
}

impl Growth {
    pub(super) fn and(self, other: Self) -> Self {
        Self { records: self.records + other.records, bytes: self.bytes + other.bytes }
    }

    /// The growth from a value of `before` bytes to one of `after` bytes; `None`: there is no record.
    pub(super) fn between(key_bytes: usize, before: Option<usize>, after: Option<usize>) -> Self {
        let bytes = |value: Option<usize>| value.map_or(0, |value| (key_bytes + value) as i64);
        Self {
            records: i64::from(after.is_some()) - i64::from(before.is_some()),
            bytes: bytes(after) - bytes(before),
        }
    }
}

pub(super) fn is_limited(copy: &TableView) -> bool {
    let options = &copy.def().options;
    options.records_max.is_some() || options.bytes_max.is_some()
}

/// Fails for a read-only table. Only writes of callers are checked: the leader's own, such as the deletion of
/// records whose owners are gone, are allowed.
pub fn check_writable(copy: &TableView) -> Result<(), Rejection> {
    match copy.def().options.read_only {
        false => Ok(()),
        true if copy.def().is_system() => Err(Rejection::SystemTable { table: name(copy) }),
        true => Err(Rejection::ReadOnly { table: name(copy) }),
    }
}

/// Fails for a record that a Rust type can express and the table cannot: one with a number that is not finite, or
/// outside of its field's range, or one at which an index function fails. Every written record is checked here, whatever
/// its source, and only tables with such fields or indexes pay for it.
pub(super) fn check_values(copy: &TableView, record: &[u8]) -> Result<(), Rejection> {
    let shape = &copy.def().shape;
    let refused = |error: RecordError| not_applicable(copy.def(), error);
    let is_restored = || copy.def().name.is_being_restored();
    if let Err(error) = copy.layout().check_limits(record) {
        // A backup may have records from before the ranges of their table were known.
        match is_restored() {
            true => shape.check(record).map_err(refused)?,
            false => return Err(refused(error)),
        }
    }
    let mut values = IndexValues::default();
    // A backup may also have records from before an index was added. They stay out of it, as they did there.
    let is_checked = |keys: &&IndexKeys| keys.is_function() && !is_restored();
    for keys in copy.indexes().iter().filter_map(IndexView::keys).filter(is_checked) {
        keys.values(shape, record, &mut values).map_err(refused)?;
    }
    Ok(())
}

/// Rejects a step after which the table holds too much. A table that exceeds a lowered limit may still shrink.
pub(super) fn check_growth(copy: &TableView, now: Count, step: Growth) -> Result<(), Rejection> {
    let then = now.grown(step);
    let options = &copy.def().options;
    let check = |limit: Option<u64>, now: u64, then: u64, of: TableLimit| match limit {
        Some(limit) if then > limit && then > now => {
            Err(Rejection::TableFull { table: name(copy), of, limit, now })
        }
        _ => Ok(()),
    };
    check(options.records_max, now.records, then.records, TableLimit::Records)?;
    check(options.bytes_max, now.bytes, then.bytes, TableLimit::Bytes)
}

#[cfg(test)]
mod tests {
    use tabularaft_schema::TableId;

    use super::*;
    use crate::write::overlay::Overlay;

    #[test]
    fn growth_counts_keys_once_per_record() {
        assert_eq!(Growth::between(3, None, Some(4)), Growth { records: 1, bytes: 7 });
        assert_eq!(Growth::between(3, Some(4), Some(1)), Growth { records: 0, bytes: -3 });
        assert_eq!(Growth::between(3, Some(4), None), Growth { records: -1, bytes: -7 });
        assert_eq!(Growth::between(3, None, None), Growth::default());
    }

    #[test]
    fn the_view_counts_until_something_was_decided() {
        let (mut counts, table) = (Overlay::default(), TableId(1));
        let view = Count { records: 5, bytes: 50 };
        assert_eq!(counts.count(table, view), view);
        counts.grow(table, view, Growth { records: 1, bytes: 10 });
        let later_view = Count { records: 6, bytes: 60 };
        assert_eq!(counts.count(table, later_view), Count { records: 6, bytes: 60 }, "counted once");
        counts.grow(table, later_view, Growth { records: -2, bytes: -20 });
        assert_eq!(counts.count(table, later_view), Count { records: 4, bytes: 40 });
    }
}
