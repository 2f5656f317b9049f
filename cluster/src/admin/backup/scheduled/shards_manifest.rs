//! The file that makes the backups of single shards one backup of all shards.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use tabularaft_discovery::text_file;
use tabularaft_schema::__private::LeanSort;
use tabularaft_store::{BackupError, BackupHeader, LogIndex};

use super::contents::BackupContents;
use crate::admin::backup::BackupFailure;
use crate::admin::backup::counters::Counters;

pub(super) const MANIFEST_BYTES_MAX: usize = 16 << 20;

/// Persistent: the number of slots of every set of shards.
const SLOTS: u16 = 1_024;

/// Persistent, as JSON: add fields with a default, never change one.
///
/// In format 1 every record of every file counts. In format 2 a file also has the table `shards.holding`, and only the
/// records of the slots in [`files`](Self::files) count.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub struct ShardsManifest {
    /// The layout of the backup.
    pub format: u32,
    /// How many fields the partition key of each table has.
    pub tables: BTreeMap<String, u32>,
    /// The log index of each file, so that no file of another backup is taken for it. A file is known by the name of its
    /// shard; a shard that was read again has further files `NAME.2`, `NAME.3`, ….
    pub shards: BTreeMap<String, u64>,
    /// The records that count, in all files.
    pub records: u64,
    /// The share of each file. Each slot belongs to exactly one file. Empty in format 1.
    #[serde(default)]
    pub files: BTreeMap<String, FileShare>,
    /// Orders the scheduled backups of one home cluster.
    #[serde(default)]
    pub home_log_index: u64,
    /// The home's sequences, as they were after the last file was taken.
    #[serde(default, skip_serializing_if = "Counters::is_empty")]
    pub counters: Counters,
    /// The id of the cluster that has those sequences, in hexadecimal.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub counters_cluster: Option<String>,
}

/// What one file contributes to a backup of all shards.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct FileShare {
    /// The size of the file.
    pub bytes: u64,
    /// The records of each table in these slots.
    pub records: BTreeMap<String, u64>,
    /// The slots that are restored from this file.
    pub slots: Vec<u16>,
    /// The log index at which each part had last restarted empty.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub restarted_at: BTreeMap<String, u64>,
}

impl ShardsManifest {
    /// The format that this release writes.
    pub const FORMAT: u32 = 2;

    pub(super) fn parse(file: &str, text: &[u8]) -> Result<Self, BackupFailure> {
        #[derive(Deserialize)]
        struct AnyFormat {
            format: u32,
        }

        let damaged = |why: String| BackupError::Damaged { file: file.to_owned(), offset: 0, why };
        // An editor may have saved the file.
        let text =
            text_file::read(text, MANIFEST_BYTES_MAX as u64).map_err(|error| damaged(error.to_string()))?;
        let AnyFormat { format } = serde_json::from_str(&text).map_err(|error| damaged(error.to_string()))?;
        if !(1..=Self::FORMAT).contains(&format) {
            return Err(BackupFailure::Setting(format!(
                "the backup has format {format}; use the release that has written it"
            )));
        }

        let manifest: Self = serde_json::from_str(&text).map_err(|error| damaged(error.to_string()))?;
        if format > 1 && !manifest.is_whole() {
            return Err(damaged("its files do not add up to all slots and records".to_owned()).into());
        }
        Ok(manifest)
    }

    fn is_whole(&self) -> bool {
        let mut slots: Vec<u16> = self.files.values().flat_map(|file| &file.slots).copied().collect();
        slots.lean_sort();
        let records = self.files.values().flat_map(|file| file.records.values());

        slots.into_iter().eq(0..SLOTS)
            && self.files.keys().eq(self.shards.keys())
            && self.files.values().all(|file| file.records.keys().eq(self.tables.keys()))
            && records.fold(0, |sum: u64, records| sum.saturating_add(*records)) == self.records
    }

    /// What ranks the backup among the others of its home.
    pub(super) fn header(&self) -> BackupHeader {
        BackupHeader { log_index: LogIndex(self.home_log_index), ..BackupHeader::default() }
    }

    /// Without versions: those of two shards have no order, and a move changes them.
    pub(super) fn contents(&self) -> BackupContents {
        let mut contents = BackupContents::default();
        for (key, file) in &self.files {
            let name = key.split_once('.').map_or(key.as_str(), |(name, _)| name);
            let shard = contents.shards.entry(name.to_owned()).or_default();
            shard.slots.extend(&file.slots);

            for (table, records) in &file.records {
                contents.tables.entry(table.clone()).or_default().records += records;
                let part = shard.tables.entry(table.clone()).or_default();
                part.records += records;
                part.restarted_at = file.restarted_at.get(table).copied();
            }
        }
        contents
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_manifest_reads_as_an_editor_saves_it() {
        let saved =
            "\u{feff}{\"format\":1,\r\n\"tables\":{\"user\":1},\"shards\":{\"a\":7},\"records\":3}\r\n";
        let manifest = ShardsManifest::parse("manifest.json", saved.as_bytes()).unwrap();
        assert_eq!((manifest.records, manifest.shards["a"]), (3, 7));
    }
}
