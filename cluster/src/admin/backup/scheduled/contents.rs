//! What a marker says about the tables of its backup.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

/// A table that shrinks by more than this factor from one backup to the next counts as emptied.
const STEEP_FALL_FACTOR: u64 = 10;

/// Persistent, as JSON: add fields with a default, never change one.
#[derive(Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct BackupContents {
    /// The tables whose records a restore brings back.
    pub(super) tables: BTreeMap<String, TableContents>,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct TableContents {
    pub(super) records: u64,
    /// The versions of the records; 0 without records.
    pub(super) lowest_version: u64,
    pub(super) highest_version: u64,
}

impl TableContents {
    pub(super) fn add_record(&mut self, version: u64) {
        self.lowest_version = if self.records == 0 { version } else { self.lowest_version.min(version) };
        self.highest_version = self.highest_version.max(version);
        self.records += 1;
    }

    /// Whether the table has become empty before a later backup. A program may have begun to fill the table again, as after a
    /// restart with ram tables: then the table is smaller, and none of its former records is left. A steep fall counts
    /// too: a wrong `ttl` spares the records that were written last, until the next backup.
    pub(super) fn is_emptied_in(&self, later: Option<&Self>) -> bool {
        let records_left = later.map_or(0, |later| later.records);
        records_left.saturating_mul(STEEP_FALL_FACTOR) < self.records || self.has_no_record_in(later)
    }

    /// Whether the table is smaller in a later backup, and has none of its former records there.
    pub(super) fn has_no_record_in(&self, later: Option<&Self>) -> bool {
        let later = later.copied().unwrap_or_default();
        later.records < self.records && (later.records == 0 || later.lowest_version > self.highest_version)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn table(versions: &[u64]) -> TableContents {
        let mut table = TableContents::default();
        versions.iter().for_each(|version| table.add_record(*version));
        table
    }

    #[test]
    fn the_text_of_a_marker_stays_readable() {
        let text = r#"{"tables":{"cart":{"records":3,"lowest_version":4,"highest_version":9}}}"#;
        let contents = BackupContents { tables: [("cart".to_owned(), table(&[7, 4, 9]))].into() };
        assert_eq!(serde_json::to_string(&contents).unwrap(), text);
        assert_eq!(serde_json::from_str::<BackupContents>(text).unwrap(), contents);
    }

    #[test]
    fn a_table_is_emptied_if_it_has_shrunk_and_kept_no_record() {
        let before = table(&[4, 7, 9]);
        assert!(before.is_emptied_in(None));
        assert!(before.is_emptied_in(Some(&table(&[]))));
        assert!(before.is_emptied_in(Some(&table(&[10]))));
        assert!(!before.is_emptied_in(Some(&table(&[9, 10]))));
        assert!(!before.is_emptied_in(Some(&table(&[10, 11, 12]))));
        assert!(!table(&[]).is_emptied_in(None));
    }
}
