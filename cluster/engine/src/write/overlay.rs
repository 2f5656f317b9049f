//! The changes of entries in flight: the sequencer decides on the newest view with these on top.

use std::collections::{BTreeMap, VecDeque};

use bytes::Bytes;
use litemap::LiteMap;
use tabularaft_schema::TableId;
use tabularaft_store::Incarnation;

use super::hot::row_lock_table::RecordKey;
use super::quota::{Count, Growth};
use super::unique_claims::UniqueClaims;

/// A record as an entry in flight leaves it; `None`: deleted.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Pending {
    pub(crate) row: Option<PendingRow>,
    entry: u64,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct PendingRow {
    pub(crate) version: u64,
    pub(crate) value: Bytes,
    pub(crate) owner: Option<Incarnation>,
}

/// Changes decided but not yet applied, in the order of their entries.
#[derive(Debug, Default)]
pub(crate) struct Overlay {
    pub(super) rows: BTreeMap<RecordKey, Pending>,
    /// The last entry that has changed a row.
    newest_entry: u64,
    /// Keys of bags whose deleted records are too many for `rows`, with their entries. Rows are newer than these.
    wiped: VecDeque<(u64, RecordKey)>,
    /// The values of unique indexes that these changes claim.
    pub(super) claims: UniqueClaims,
    /// What tables with a limit hold, entries in flight included.
    counts: LiteMap<TableId, Count>,
}

impl Overlay {
    pub(crate) fn get(&self, table: TableId, key: &Bytes) -> Option<&Pending> {
        if self.rows.is_empty() {
            return None;
        }
        static WIPED: Pending = Pending { row: None, entry: 0 };
        let is_wiped = || self.wiped.iter().any(|(_, wiped)| is_under(wiped, table, key));
        self.rows.get(&(table, key.clone())).or_else(|| is_wiped().then_some(&WIPED))
    }

    /// All records of the view under this key are deleted. The same entry must [`set`](Self::set) at least one of them.
    pub(crate) fn wipe(&mut self, entry: u64, key: RecordKey) {
        self.wiped.push_back((entry, key));
    }

    pub(crate) fn set(&mut self, entry: u64, table: TableId, key: Bytes, row: Option<PendingRow>) {
        self.newest_entry = entry;
        self.rows.insert((table, key), Pending { row, entry });
    }

    /// What a table with a limit holds: `in_view`, unless something has been decided on the table since.
    pub(crate) fn count(&self, table: TableId, in_view: Count) -> Count {
        self.counts.get(&table).copied().unwrap_or(in_view)
    }

    pub(crate) fn grow(&mut self, table: TableId, in_view: Count, growth: Growth) {
        self.counts.insert(table, self.count(table, in_view).grown(growth));
    }

    /// Drops the counts. Called when nothing is in flight, so that the view's own counts are exact again.
    pub(crate) fn forget_counts(&mut self) {
        self.counts.clear();
    }

    /// Drops the changes of entries up to `entry`: the view holds them now.
    pub(crate) fn retire(&mut self, entry: u64) {
        self.claims.retire(entry);
        self.wiped.retain(|(of, _)| *of > entry);
        // Few entries are in flight, so passing over their rows is cheaper than searching each row of this entry.
        match self.newest_entry <= entry {
            true => self.rows.clear(),
            false => self.rows.retain(|_, pending| pending.entry > entry),
        }
    }
}

/// Whether a storage key is that of a record under a key of a bag.
pub(super) fn is_under((of, prefix): &RecordKey, table: TableId, key: &[u8]) -> bool {
    *of == table && key.starts_with(prefix)
}

/// The changes of `table` whose keys start with `prefix`, in key order.
pub(super) fn with_prefix<'a, T>(
    rows: &'a BTreeMap<RecordKey, T>,
    table: TableId,
    prefix: &'a Bytes,
) -> impl Iterator<Item = (&'a Bytes, &'a T)> {
    rows.range((table, prefix.clone())..)
        .take_while(move |((of, key), _)| *of == table && key.starts_with(prefix))
        .map(|((_, key), row)| (key, row))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn row(version: u64) -> Option<PendingRow> {
        Some(PendingRow { version, value: Bytes::new(), owner: None })
    }

    #[test]
    fn a_later_entry_keeps_its_change_when_an_earlier_one_retires() {
        let mut overlay = Overlay::default();
        let key = Bytes::from_static(b"k");
        overlay.set(1, TableId(1), key.clone(), row(1));
        overlay.set(2, TableId(1), key.clone(), row(2));
        overlay.retire(1);
        assert_eq!(overlay.get(TableId(1), &key).and_then(|p| p.row.as_ref()).map(|r| r.version), Some(2));
        overlay.retire(2);
        assert!(overlay.get(TableId(1), &key).is_none());
    }

    #[test]
    fn a_prefix_stays_within_its_table() {
        let mut overlay = Overlay::default();
        overlay.set(1, TableId(1), Bytes::from_static(b"ab"), row(1));
        overlay.set(1, TableId(1), Bytes::from_static(b"b"), row(2));
        overlay.set(1, TableId(2), Bytes::from_static(b"ac"), row(3));
        let found: Vec<_> = with_prefix(&overlay.rows, TableId(1), &Bytes::from_static(b"a"))
            .map(|(key, _)| key.clone())
            .collect();
        assert_eq!(found, vec![Bytes::from_static(b"ab")]);
    }
}
