//! Finds the tables, and the shards' parts, that have become empty between two backups.
//!
//! The numbers of records cannot tell a loss from a queue that has drained. So the numbers only keep a backup, and only a
//! loss that the cluster knows of is a warning in the status.

use std::collections::HashSet;
use std::fmt;

use super::retention::HistoryEntry;
use super::stored::{Scope, StoredBackup, time_text};

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Fall {
    /// The cluster has started the table again empty.
    Lost,
    /// No former record is left.
    Total,
    /// Few records are left, as after a purge.
    Steep,
}

/// A table that has become empty or nearly empty after a backup.
#[derive(Clone, Copy)]
pub(super) struct EmptiedTable<'h> {
    pub(super) table: &'h str,
    /// Only the part of this shard is meant.
    shard: Option<&'h str>,
    pub(super) records: u64,
    pub(super) fall: Fall,
    /// Whether the next backup has records, as after a replacement of the table.
    has_new_records: bool,
    /// The last backup with the records, and its place in the history.
    pub(super) backup: &'h StoredBackup,
    pub(super) place: usize,
}

impl<'h> EmptiedTable<'h> {
    /// The latest first.
    pub(super) fn all_in(history: &'h [HistoryEntry]) -> Vec<Self> {
        let mut all = Vec::new();
        for (place, pair) in history.windows(2).enumerate().rev() {
            let [before @ HistoryEntry { is_present: true, .. }, after] = pair else { continue };
            for table in before.contents.tables.keys() {
                let whole = Self::between(before, after, place, table, None);
                all.extend(whole);

                let shards = before.contents.shards.keys();
                let parts =
                    shards.filter_map(|shard| Self::between(before, after, place, table, Some(shard)));
                all.extend(parts.filter(|part| whole.is_none() || part.fall == Fall::Lost));
            }
        }
        all
    }

    fn between(
        before: &'h HistoryEntry,
        after: &HistoryEntry,
        place: usize,
        table: &'h str,
        shard: Option<&'h str>,
    ) -> Option<Self> {
        let earlier = before.contents.table(table, shard)?;
        let later = after.contents.table(table, shard);
        let keeps_slots = match shard {
            Some(shard) => {
                before.contents.shards.get(shard)?.slots.is_subset(&after.contents.shards.get(shard)?.slots)
            }
            None => true,
        };

        let fall = if earlier.is_lost_in(later) {
            Fall::Lost
        } else if !keeps_slots || !earlier.is_emptied_in(later) {
            return None;
        } else if earlier.has_no_record_in(later) {
            Fall::Total
        } else {
            Fall::Steep
        };
        let has_new_records = later.is_some_and(|later| later.records > 0);
        Some(Self {
            table,
            shard,
            has_new_records,
            records: earlier.records,
            fall,
            backup: &before.backup,
            place,
        })
    }

    /// The first entry of each table and of each part.
    pub(super) fn once_each(emptied: impl IntoIterator<Item = Self>) -> Vec<Self> {
        let mut seen = HashSet::new();
        emptied.into_iter().filter(|it| seen.insert((it.table, it.shard))).collect()
    }

    /// `None` if the table was dropped, or has half as many records again in a later backup.
    pub(super) fn warning(&self, history: &[HistoryEntry], location: &str) -> Option<String> {
        let Self { table, records, .. } = *self;
        history.last()?.contents.tables.get(table)?;
        let later = history.iter().skip(self.place + 1).filter_map(|it| it.contents.table(table, self.shard));
        if later.map(|contents| contents.records).max()? >= records.div_ceil(2) {
            return None;
        }

        let cluster_id = &self.backup.cluster_id;
        let time = time_text(self.backup.created_unix_ms);
        let restore = match self.backup.scope() {
            Scope::Cluster => "restore",
            Scope::Shards => "shards restore",
        };
        Some(format!(
            "{self} after the scheduled backup of {time}, which has {records} of its records; `store-admin {restore} \
             {location} --cluster {cluster_id} --at {time} --table {table} --only-absent` brings back the records that \
             the table lacks; if you have a newer backup of the table, restore that backup first"
        ))
    }
}

impl fmt::Display for EmptiedTable<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let how = match self.fall {
            Fall::Lost => "has become empty by the loss of its last copy",
            Fall::Total if self.has_new_records => "has shrunk, and has only newer records",
            Fall::Total => "has become empty",
            Fall::Steep => "has become nearly empty",
        };
        write!(f, "table {} {how}", self.table)?;
        self.shard.map_or(Ok(()), |shard| write!(f, " in shard {shard}"))
    }
}
