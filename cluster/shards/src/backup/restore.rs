//! Writes all records of a backup to the shards that hold their slots now.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use futures::future::BoxFuture;
use tabularaft::remote::raw::{SLOTS, Selection, UntypedTable as _, Writes};
use tabularaft::store::IndexBounds;
use tabularaft::{Progress, TableName};

use super::report::ShardsBackupReport;
use super::source::{CheckedFile, ShardsBackup};
use super::summary::SavedPart;
use crate::error::{ShardError, Steps, refused};
use crate::parts::Parts;
use crate::shards::Shards;

/// # Restores
impl Shards {
    /// Writes the records of a [`backup`](Self::backup) into these shards, which may differ from those of the backup.
    /// Missing tables are created. A table that has records is refused, unless `merges` is true: then the backup's
    /// records overwrite those with the same keys.
    ///
    /// # Errors
    /// A restore is not atomic. If the error [may have happened](ShardError::may_have_happened), a call with `merges`
    /// completes the restore. Slots without a shard are refused: [`refill`](Self::refill) fills those.
    ///
    /// # Cancel safety
    /// If the future is dropped, a part may be done; a call with `merges` completes it.
    pub async fn restore(
        &self,
        folder: &Path,
        merges: bool,
        progress: impl FnMut(Progress) + Send,
    ) -> Result<ShardsBackupReport, ShardError> {
        let backup = ShardsBackup::in_folder(folder).await?;
        self.restore_from(&backup, merges, progress).await
    }

    /// As [`restore`](Self::restore), also for a scheduled backup, and for only some tables.
    ///
    /// # Errors
    /// As [`restore`](Self::restore).
    ///
    /// # Cancel safety
    /// If the future is dropped, a part may be done; a call with `merges` completes it.
    pub async fn restore_from(
        &self,
        backup: &ShardsBackup,
        merges: bool,
        mut progress: impl FnMut(Progress) + Send,
    ) -> Result<ShardsBackupReport, ShardError> {
        self.boxed_restore_from(backup, merges, &mut progress).await
    }

    /// Boxed, so that callers do not compile the body again.
    fn boxed_restore_from<'a>(
        &'a self,
        backup: &'a ShardsBackup,
        merges: bool,
        progress: &'a mut (dyn FnMut(Progress) + Send),
    ) -> BoxFuture<'a, Result<ShardsBackupReport, ShardError>> {
        Box::pin(async move {
            self.survey_whole().await?;
            let slots: BTreeSet<u16> = (0..SLOTS).collect();
            let files = backup.check(&slots).await?;
            if !merges {
                self.check_empty(backup).await?;
            }

            let mut restore = Restore {
                shards: self,
                backup,
                records_total: records_total(&files),
                steps: Steps::default(),
                report: ShardsBackupReport { tables: backup.tables().len(), ..ShardsBackupReport::default() },
            };
            for file in &files {
                let loaded = restore.load_file(file, progress).await;
                restore.steps.check(loaded)?;
            }
            Ok(restore.report)
        })
    }

    async fn check_empty(&self, backup: &ShardsBackup) -> Result<(), ShardError> {
        for name in self.catalog().await?.record.tables.into_keys() {
            if !backup.tables().contains(&name) {
                continue;
            }
            let mut parts = self.parts(&name, None).await?;
            parts.is_linearizable = true;
            let mut first = Selection::of_keys(parts.shape(), IndexBounds::ALL);
            first.limit = 1;
            if parts.count(first).await? > 0 {
                return refused(format!(
                    "the sharded table {name} has records; --merge adds those of the backup"
                ));
            }
        }
        Ok(())
    }
}

fn records_total(files: &[CheckedFile]) -> u64 {
    files.iter().flat_map(|file| file.parts().into_iter().map(|part| file.records_of(part))).sum()
}

/// A restore that is under way.
struct Restore<'a> {
    shards: &'a Shards,
    backup: &'a ShardsBackup,
    records_total: u64,
    steps: Steps,
    report: ShardsBackupReport,
}

impl Restore<'_> {
    /// Writes the records that one shard had at the backup.
    async fn load_file(
        &mut self,
        file: &CheckedFile,
        progress: &mut (dyn FnMut(Progress) + Send),
    ) -> Result<(), ShardError> {
        let mut tables = BTreeMap::new();
        for saved in file.parts() {
            if saved.shape.def.options.read_only {
                self.report.warnings.push(format!(
                    "table {} was read-only in shard {}, and is restored as writable",
                    saved.shape.def.name, file.key
                ));
            }
            tables.insert(saved.table.clone(), self.define(saved).await?);
            self.steps.note_one();
        }

        let mut records = self.backup.records(file).await?;
        while let Some((saved, batch)) = records.next_batch().await? {
            let parts = tables.get(&saved.table).expect("each table of the file is defined");
            self.report.records += parts.write(Writes::Put(saved.writable_shape(), batch)).await?;
            progress(Progress {
                records: self.report.records,
                records_total: self.records_total,
                ..Progress::default()
            });
        }
        Ok(())
    }

    async fn define(&self, saved: &SavedPart) -> Result<Parts, ShardError> {
        let table: TableName = saved.table.parse().or_else(refused)?;
        let key = &saved.shape.def.key;
        let partition_key: Vec<_> = key.iter().take(saved.fields as usize).map(String::as_str).collect();
        self.shards.define(&table, saved.writable_shape(), &partition_key, true).await?;
        self.shards.parts(&saved.table, None).await.map_err(ShardError::after_earlier_steps)
    }
}
