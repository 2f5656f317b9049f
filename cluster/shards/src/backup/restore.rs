//! Writes all records of a backup to the shards that hold their slots now.
//!
//! Every table is planned before anything changes, so a dry run is the plan alone. Then the missing tables are created, and
//! the files are loaded one after the other.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use futures::future::BoxFuture;
use tabularaft::Record as _;
use tabularaft::internal::raw::{self, Insertions, SLOTS, Selection, Shape, UntypedTable as _, Writes};
use tabularaft::internal::sharded_rules::{ABSENT_ARE_UNCOUNTED, DroppedRules, RestoredExpiry};
use tabularaft::internal::store::IndexBounds;
use tabularaft::table::Progress;

use super::conversion::Conversion;
use super::report::ShardsBackupReport;
use super::restored_table::{SavedTable, check_writable};
use super::source::{CheckedFile, ShardsBackup};
use super::take::cluster_id_of;
use crate::definitions::{disagreement, lacks};
use crate::error::{ShardError, Steps, refused};
use crate::parts::Parts;
use crate::records::{Catalog, Holding};
use crate::routing::Route;
use crate::shards::Shards;

/// How [`Shards::restore_with`] restores. Each option is off by default.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct ShardsRestoreOptions {
    /// Also restores into tables that have records. The backup's records overwrite those with the same keys.
    pub merges: bool,
    /// Also restores into tables that have records, and overwrites none of those records, even with `merges`.
    pub only_absent: bool,
    /// As [`RefillOptions::converts`](crate::RefillOptions::converts).
    pub converts: bool,
    /// A table that was dropped returns with all expiry rules of the backup.
    pub exact_definition: bool,
    /// A missing table is created without expiry, and an existing table with an expiry rule is refused.
    pub no_expiry: bool,
    /// Changes nothing, and reports what the restore would do.
    pub dry_run: bool,
    /// How many ids each sequence of the home skips. Another home's backup with a sequence is refused without a value.
    pub skip_ids: Option<u64>,
}

/// # Restores
impl Shards {
    /// Writes the records of a [`backup`](Self::backup) into these shards, which may differ from those of the backup.
    /// Missing tables are created, and no existing table gets another definition.
    /// A table that has records is refused, unless `merges` is true: then the backup's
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
        progress: impl FnMut(Progress) + Send,
    ) -> Result<ShardsBackupReport, ShardError> {
        self.restore_with(
            backup,
            &ShardsRestoreOptions { merges, ..ShardsRestoreOptions::default() },
            progress,
        )
        .await
    }

    /// As [`restore_from`](Self::restore_from), with further options.
    ///
    /// # Errors
    /// As [`restore`](Self::restore).
    ///
    /// # Cancel safety
    /// If the future is dropped, a part may be done; a call with `merges` or `only_absent` completes it.
    pub async fn restore_with(
        &self,
        backup: &ShardsBackup,
        options: &ShardsRestoreOptions,
        mut progress: impl FnMut(Progress) + Send,
    ) -> Result<ShardsBackupReport, ShardError> {
        self.boxed_restore(backup, options, &mut progress).await
    }

    /// Boxed, so that callers do not compile the body again.
    fn boxed_restore<'a>(
        &'a self,
        backup: &'a ShardsBackup,
        options: &'a ShardsRestoreOptions,
        progress: &'a mut (dyn FnMut(Progress) + Send),
    ) -> BoxFuture<'a, Result<ShardsBackupReport, ShardError>> {
        Box::pin(async move {
            let (catalog, survey) = self.survey_whole().await?;
            let holders = survey
                .answered
                .into_values()
                .filter(|route| route.known.holding.held().next().is_some())
                .collect();
            let slots: BTreeSet<u16> = (0..SLOTS).collect();
            let files = backup.check(&slots).await?;

            let restore = Restore { shards: self, backup, files: &files, options, catalog, holders };
            let tables = restore.plan().await?;
            restore.raise_counters().await?;
            let mut report = restore.planned_report(&tables);
            if !options.dry_run {
                let steps = Steps::default();
                let written = restore.carry_out(&tables, &steps, progress).await;
                let written = steps.check(written)?;
                report.records = written.values().map(|of_table| of_table.written).sum();
                report
                    .warnings
                    .extend(written.iter().filter_map(|(table, of_table)| of_table.warning(table)));
            }
            Ok(report)
        })
    }
}

struct Restore<'a> {
    shards: &'a Shards,
    backup: &'a ShardsBackup,
    files: &'a [CheckedFile],
    options: &'a ShardsRestoreOptions,
    catalog: Catalog,
    /// The shards with slots.
    holders: Vec<Route>,
}

struct PlannedTable<'a> {
    saved: SavedTable<'a>,
    /// `None` if the table exists.
    created_as: Option<Shape>,
    warnings: Vec<String>,
}

impl<'a> Restore<'a> {
    async fn plan(&self) -> Result<Vec<PlannedTable<'a>>, ShardError> {
        let mut all = Vec::new();
        for table in self.backup.tables() {
            let Some(saved) = SavedTable::find(self.files, table) else { continue };
            let listed = self.catalog.tables.get(table);
            if listed.or(self.catalog.dropped.get(table)).is_some_and(|fields| *fields != saved.first.fields)
            {
                return refused(format!(
                    "table {table} has another partition key than in the backup; restore into other shards"
                ));
            }

            all.push(if listed.is_some() {
                PlannedTable { warnings: self.check_existing(&saved).await?, saved, created_as: None }
            } else {
                self.check_missing(table).await?;
                let expiry = self.expiry_of(table).await?;
                let (shape, warnings) =
                    saved.new_shape(expiry, &self.holders, self.record_bytes_max().await?)?;
                PlannedTable { saved, created_as: Some(shape), warnings }
            });
        }
        Ok(all)
    }

    /// Before the first record, so that no new id overwrites a restored record. A dry run only checks the gap.
    async fn raise_counters(&self) -> Result<(), ShardError> {
        let manifest = &self.backup.manifest;
        let Some(origin) = &manifest.counters_cluster else { return Ok(()) };
        let home = self.shards.router.home.admin().await?;
        let gap = manifest.counters.gap(self.options.skip_ids, cluster_id_of(&home).await? == *origin)?;
        if !self.options.dry_run {
            manifest.counters.raise(&home, gap).await?;
        }
        Ok(())
    }

    /// Returns the warnings.
    async fn check_existing(&self, saved: &SavedTable<'_>) -> Result<Vec<String>, ShardError> {
        let table = &saved.first.table;
        let mut warnings = Vec::new();
        if self.options.exact_definition {
            warnings.push(
                "--exact-definition has no effect, because the table exists; drop the table first".to_owned(),
            );
        }
        let mut first: Option<(&str, Shape)> = None;
        for holder @ Route { shard, .. } in &self.holders {
            // An empty part would hide that the shard has lost its records.
            let Some(part) = shard.part(table).await? else { return refused(lacks(shard, table)) };
            let live = part.shape();
            let (other, theirs) = first.get_or_insert_with(|| (&shard.name, part.shape()));
            if !live.layout.encodes_as(&theirs.layout)
                && let Some(why) = disagreement(table, (&shard.name, &live), (other, theirs))
            {
                return refused(why);
            }

            if saved.records() > 0 {
                check_writable(table, &live)?;
            }
            saved.check_limit(&live, holder)?;
            for (_, part) in &saved.parts {
                Conversion::ForRestore.check(part, &live, self.options.converts)?;
            }
            warnings.extend(saved.warnings_for(&live, self.options.no_expiry)?);
        }

        if !self.options.merges && !self.options.only_absent {
            self.check_empty(table).await?;
        }
        Ok(warnings)
    }

    async fn check_empty(&self, table: &str) -> Result<(), ShardError> {
        let mut parts = self.shards.parts(table, None).await?;
        parts.is_linearizable = true;
        let mut first = Selection::of_keys(parts.shape(), IndexBounds::ALL);
        first.limit = 1;
        if parts.count(first).await? == 0 {
            return Ok(());
        }
        refused(format!(
            "the sharded table {table} has records; --merge adds those of the backup, and --only-absent adds only the \
             records that the table lacks"
        ))
    }

    async fn check_missing(&self, table: &str) -> Result<(), ShardError> {
        self.catalog.check_idle()?;
        for holder in &self.holders {
            holder.shard.check_unused(table).await?;
        }
        Ok(())
    }

    /// The size of a record that all shards take in a table without a limit of its own.
    async fn record_bytes_max(&self) -> Result<u32, ShardError> {
        let mut least = u32::MAX;
        for holder in &self.holders {
            let plain_table = holder.shard.admin().await?.table(&Holding::declaration().def.name).await?;
            least = least.min(plain_table.record_bytes_max);
        }
        Ok(least)
    }

    async fn expiry_of(&self, table: &str) -> Result<RestoredExpiry, ShardError> {
        if self.options.no_expiry {
            return Ok(RestoredExpiry::None);
        }
        if self.options.exact_definition || !self.files.iter().any(|file| self.is_origin_of(file)) {
            return Ok(RestoredExpiry::AsSaved);
        }

        let mut agreed: Option<DroppedRules> = None;
        for holder in &self.holders {
            let own = DroppedRules::from(&holder.shard.facts(table).await?);
            // A newer shard may never have had the table.
            if own.ttl_ms.is_some()
                || own.expires.is_some()
                || self.files.iter().any(|file| file.key == holder.shard.name)
            {
                let agreed = agreed.get_or_insert_with(|| own.clone());
                agreed.ttl_ms.take_if(|ttl_ms| own.ttl_ms != Some(*ttl_ms));
                agreed.expires.take_if(|field| own.expires.as_ref() != Some(field));
            }
        }
        Ok(RestoredExpiry::AfterDrop(agreed.unwrap_or_default()))
    }

    /// A file of format 1 does not name its home.
    fn is_origin_of(&self, file: &CheckedFile) -> bool {
        file.summary.holding.as_ref().is_some_and(|holding| holding.home == self.catalog.id)
            || self.catalog.shards.values().any(|listed| listed.id() == file.summary.header.cluster_id)
    }

    fn planned_report(&self, tables: &[PlannedTable<'_>]) -> ShardsBackupReport {
        let mut report =
            ShardsBackupReport { tables: self.backup.tables().len(), ..ShardsBackupReport::default() };
        for PlannedTable { saved, warnings, .. } in tables {
            report.records += saved.records();
            let distinct = BTreeSet::from_iter(warnings);
            report
                .warnings
                .extend(distinct.iter().map(|what| format!("table {}: {what}", saved.first.table)));
        }
        if self.options.dry_run && self.options.only_absent {
            report.warnings.push(ABSENT_ARE_UNCOUNTED.to_owned());
        }
        report
    }

    /// Returns what each table has got.
    async fn carry_out(
        &self,
        tables: &[PlannedTable<'_>],
        steps: &Steps,
        progress: &mut (dyn FnMut(Progress) + Send),
    ) -> Result<BTreeMap<String, Insertions>, ShardError> {
        let mut opened = BTreeMap::<&str, Parts>::new();
        let mut read = Progress::default();
        for PlannedTable { saved, created_as, .. } in tables {
            if let Some(shape) = created_as {
                let name = saved.first.table.parse().or_else(refused)?;
                self.shards.define(&name, shape.clone(), &saved.partition_key(), true).await?;
                steps.note_one();
            }
            opened.insert(&saved.first.table, self.shards.parts(&saved.first.table, None).await?);
            read.records_total += saved.records();
        }
        // A stale copy could still have a record that was deleted.
        for holder in &self.holders {
            raw::linearize(&holder.shard.client).await?;
        }

        let mut written = BTreeMap::<String, Insertions>::new();
        for file in self.files {
            let mut records = self.backup.records(file).await?;
            while let Some((saved, batch)) = records.next_batch().await? {
                let parts = opened.get(saved.table.as_str()).expect("each table of a file is planned");
                read.records += batch.len() as u64;
                let (shape, batch) = Conversion::ForRestore.records(saved, &parts.shape(), batch)?;

                steps.note_one();
                let inserted = match self.options.only_absent {
                    true => parts.put_absent(shape, batch).await?,
                    false => Insertions::all(parts.write(Writes::Restore(shape, batch)).await?),
                };
                written.entry(saved.table.clone()).or_default().include(inserted);
                progress(read);
            }
        }
        Ok(written)
    }
}
