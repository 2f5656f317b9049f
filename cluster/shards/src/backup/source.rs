//! A backup of all shards that is read: its check, and its records by slot.

use std::collections::BTreeSet;
use std::path::Path;

use bytes::Bytes;
use tabularaft::Record as _;
use tabularaft::backup::{BackupLocation, ChosenBackup};
use tabularaft::internal::raw::SLOTS;
use tabularaft::internal::store::BackupItem;
use tabularaft::internal::{Counters, ShardFileReader, ShardFiles, ShardsManifest};

use super::summary::{FileSummary, SavedPart};
use crate::error::{ShardError, refused};
use crate::records::Holding;

/// A backup of all shards, for [`Shards::restore_from`](crate::Shards::restore_from) and
/// [`Shards::refill`](crate::Shards::refill). Its files are read where they are, so a backup in S3 needs no room on a disk.
#[derive(Debug)]
pub struct ShardsBackup {
    files: ShardFiles,
    pub(super) manifest: ShardsManifest,
    chosen: Option<ChosenBackup>,
    /// The tables that are not left out.
    tables: BTreeSet<String>,
}

/// A file whose checksums are correct, and that belongs to its manifest.
pub(super) struct CheckedFile {
    /// The name of its shard, with a number if the shard was read again.
    pub(super) key: String,
    name: String,
    /// The wanted slots that count in this file.
    pub(super) slots: BTreeSet<u16>,
    /// Without the tables that are left out.
    pub(super) summary: FileSummary,
}

/// The wanted records of a checked file.
pub(super) struct FileRecords<'a> {
    file: &'a CheckedFile,
    reader: ShardFileReader<'a>,
}

impl ShardsBackup {
    /// The backup in a folder that [`Shards::backup`](crate::Shards::backup) has written, in this release or an earlier one.
    ///
    /// # Errors
    /// [`ShardError::Refused`] if the manifest is missing, damaged or of a newer format.
    ///
    /// # Cancel safety
    /// Safe: dropping the future changes nothing.
    pub async fn in_folder(folder: &Path) -> Result<Self, ShardError> {
        let files = ShardFiles::in_folder(folder);
        let manifest = files.manifest().await.or_else(refused)?;
        Ok(Self::new(files, manifest, None))
    }

    /// A scheduled backup of all shards. `location` is that of the home cluster's schedule. `cluster` names the home, and
    /// chooses with `until_unix_ms` as in [`BackupLocation::choose`].
    ///
    /// # Errors
    /// As [`BackupLocation::choose`].
    ///
    /// # Cancel safety
    /// Safe: dropping the future changes nothing.
    pub async fn scheduled(
        location: &BackupLocation,
        cluster: Option<&str>,
        until_unix_ms: Option<u64>,
    ) -> Result<Self, ShardError> {
        let location = location.of_shards()?;
        let chosen = location.choose(cluster, until_unix_ms).await?;
        let files = location.shard_files(&chosen.backup);
        let manifest = files.manifest().await?;
        Ok(Self::new(files, manifest, Some(chosen)))
    }

    fn new(files: ShardFiles, manifest: ShardsManifest, chosen: Option<ChosenBackup>) -> Self {
        Self { tables: manifest.tables.keys().cloned().collect(), files, manifest, chosen }
    }

    /// Which scheduled backup this is, with the warnings of the choice.
    pub fn chosen(&self) -> Option<&ChosenBackup> {
        self.chosen.as_ref()
    }

    /// The sharded tables that are restored from this backup.
    pub fn tables(&self) -> &BTreeSet<String> {
        &self.tables
    }

    /// Restores no record of this table. Returns false if [`tables`](Self::tables) does not have it.
    pub fn leave_out(&mut self, table: &str) -> bool {
        self.tables.remove(table)
    }

    /// Reads and checks the files that have some of these slots, so that nothing is written from a damaged backup.
    pub(super) async fn check(&self, wanted: &BTreeSet<u16>) -> Result<Vec<CheckedFile>, ShardError> {
        let mut checked = Vec::new();
        let mut records = 0;
        for key in self.manifest.shards.keys() {
            let share = self.manifest.files.get(key);
            // In format 1 each file has only records that count.
            let own: BTreeSet<u16> = match share {
                Some(share) => share.slots.iter().copied().collect(),
                None => (0..SLOTS).collect(),
            };
            if own.is_disjoint(wanted) {
                records += share.map_or(0, |share| share.records.values().sum::<u64>());
                continue;
            }

            let name = self.files.name_of(key);
            let mut summary = self.summarize(key, &name).await?;
            records += summary.records_in(&own).values().sum::<u64>();
            summary.parts.retain(|_, part| self.tables.contains(&part.table));
            checked.push(CheckedFile { key: key.clone(), name, slots: &own & wanted, summary });
        }

        if records != self.manifest.records {
            return refused(format!(
                "the files that the manifest lists have {records} of {} records; use an unchanged backup",
                self.manifest.records
            ));
        }
        Ok(checked)
    }

    async fn summarize(&self, key: &str, name: &str) -> Result<FileSummary, ShardError> {
        let mut summary = FileSummary::default();
        let mut reader = self.files.open(name).await?;
        while let Some(item) = reader.next_item().await? {
            summary.add(item, &self.manifest.tables);
        }

        if self.manifest.shards.get(key) != Some(&summary.header.log_index.0) {
            return refused(format!("{name} is of another backup than the manifest beside it"));
        }
        // A file has its own cluster's counters, as each backup has. Those of the manifest count.
        if let Some(table) =
            summary.others.values().find(|table| ![Holding::TABLE, Counters::TABLE].contains(&table.as_str()))
        {
            return refused(format!("the manifest does not list table {table} of {name}"));
        }
        Ok(summary)
    }

    pub(super) async fn records<'a>(&'a self, file: &'a CheckedFile) -> Result<FileRecords<'a>, ShardError> {
        Ok(FileRecords { file, reader: self.files.open(&file.name).await? })
    }
}

impl CheckedFile {
    pub(super) fn parts(&self) -> Vec<&SavedPart> {
        self.summary.parts.values().collect()
    }

    /// How many wanted records of this part the file has.
    pub(super) fn records_of(&self, part: &SavedPart) -> u64 {
        part.records_in(&self.slots)
    }
}

impl<'a> FileRecords<'a> {
    /// Some records of one table, at least one; `None` at the end.
    pub(super) async fn next_batch(&mut self) -> Result<Option<(&'a SavedPart, Vec<Bytes>)>, ShardError> {
        let file = self.file;
        while let Some(item) = self.reader.next_item().await? {
            let BackupItem::Records { table, mut records } = item else { continue };
            let Some(part) = file.summary.parts.get(&table) else { continue };
            records.retain(|saved| file.slots.contains(&part.slot_of(&saved.record)));
            if !records.is_empty() {
                return Ok(Some((part, records.into_iter().map(|saved| saved.record.into()).collect())));
            }
        }
        Ok(None)
    }
}
