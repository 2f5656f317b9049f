//! What a marker says about the tables of its backup.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use super::schedule::BackupSchedule;

/// A table that shrinks by more than this factor from one backup to the next counts as emptied.
const STEEP_FALL_FACTOR: u64 = 10;

/// Persistent, as JSON: add fields with a default, never change one.
#[derive(Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct BackupContents {
    /// The tables whose records a restore brings back.
    pub(super) tables: BTreeMap<String, TableContents>,
    /// In a backup of all shards: what each shard has contributed.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub(super) shards: BTreeMap<String, ShardContents>,
    /// The settings of the schedule that took the backup, for readers without a node.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) retention: Option<RetentionSettings>,
}

#[derive(Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct ShardContents {
    pub(super) slots: BTreeSet<u16>,
    pub(super) tables: BTreeMap<String, TableContents>,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct RetentionSettings {
    pub(super) keep: u32,
    pub(super) keep_daily: u32,
    pub(super) keep_weekly: u32,
    pub(super) keep_emptied: u32,
}

impl From<&BackupSchedule> for RetentionSettings {
    fn from(schedule: &BackupSchedule) -> Self {
        let BackupSchedule { keep, keep_daily, keep_weekly, keep_emptied, .. } = *schedule;
        Self { keep, keep_daily, keep_weekly, keep_emptied }
    }
}

impl BackupContents {
    /// A whole table, or one shard's part.
    pub(super) fn table(&self, table: &str, shard: Option<&str>) -> Option<&TableContents> {
        match shard {
            Some(shard) => self.shards.get(shard)?.tables.get(table),
            None => self.tables.get(table),
        }
    }
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct TableContents {
    pub(super) records: u64,
    /// The versions of the records; 0 without records.
    pub(super) lowest_version: u64,
    pub(super) highest_version: u64,
    /// The log index at which the table had last restarted empty.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) restarted_at: Option<u64>,
}

impl TableContents {
    pub(super) fn add_record(&mut self, version: u64) {
        self.lowest_version = if self.records == 0 { version } else { self.lowest_version.min(version) };
        self.highest_version = self.highest_version.max(version);
        self.records += 1;
    }

    /// Whether the cluster knows that these records were lost before a later backup.
    pub(super) fn is_lost_in(&self, later: Option<&Self>) -> bool {
        let restarted_at = later.and_then(|later| later.restarted_at);
        self.records > 0 && restarted_at.is_some() && restarted_at != self.restarted_at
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
        let contents = BackupContents {
            tables: [("cart".to_owned(), table(&[7, 4, 9]))].into(),
            ..BackupContents::default()
        };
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
