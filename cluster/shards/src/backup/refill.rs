//! Fills the slots that no shard holds from a backup.
//!
//! The target gets the slots only after their last record, and every write is fenced by the assignment. So no client sees a slot
//! half filled, and no write of a client is overwritten, not even by a late request of an earlier refill.

use std::collections::{BTreeMap, BTreeSet};

use futures::future::BoxFuture;
use tabularaft::Progress;
use tabularaft::remote::raw::{RawTable, Slotted, UntypedTable as _};

use super::conversion;
use super::report::ShardsBackupReport;
use super::source::{CheckedFile, ShardsBackup};
use super::summary::SavedPart;
use crate::assignment::{Assignment, check_slots};
use crate::definitions::{adopt, lacks};
use crate::error::{ShardError, refused};
use crate::purge::purge_table;
use crate::records::{Import, ONLY};
use crate::shards::Shards;

/// Where [`Shards::refill`] puts which slots.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct RefillOptions {
    /// The shard that gets the slots.
    pub to: String,
    /// Only these of the slots without a holder, as when one shard has no room for all. Default `None`: all of them.
    pub slots: Option<Vec<u16>>,
    /// Also refills a table that was contracted or has lost a field since the backup. Fields are matched by their names, and no
    /// migration runs. Default false.
    pub converts: bool,
}

impl RefillOptions {
    /// All slots without a holder go to this shard.
    pub fn new(to: impl Into<String>) -> Self {
        Self { to: to.into(), slots: None, converts: false }
    }
}

/// # Refills
impl Shards {
    /// Writes the backup's records of the slots that no shard holds, and then gives those slots to a shard. A lost shard's slots
    /// have no holder once the shard is [given up](crate::ReconcileOptions::give_up). No record of another slot changes, wherever
    /// the slots were at the backup. If every slot has a holder, nothing changes.
    ///
    /// A table that was created since the backup is empty in these slots, and a dropped table does not return. The report warns
    /// of both.
    ///
    /// # Errors
    /// Every listed shard must answer. After an error the slots either have no holder yet or are complete; repeat the call.
    ///
    /// # Cancel safety
    /// If the future is dropped, a part may be done; the same call completes it.
    pub async fn refill(
        &self,
        backup: &ShardsBackup,
        options: &RefillOptions,
        mut progress: impl FnMut(Progress) + Send,
    ) -> Result<ShardsBackupReport, ShardError> {
        self.boxed_refill(backup, options, &mut progress).await
    }

    /// Boxed, so that callers do not compile the body again.
    fn boxed_refill<'a>(
        &'a self,
        backup: &'a ShardsBackup,
        options: &'a RefillOptions,
        progress: &'a mut (dyn FnMut(Progress) + Send),
    ) -> BoxFuture<'a, Result<ShardsBackupReport, ShardError>> {
        Box::pin(async move {
            let slots = self.slots_to_refill(options).await?;
            if slots.is_empty() {
                return Ok(ShardsBackupReport::default());
            }
            let files = backup.check(&slots).await?;

            let slots = Vec::from_iter(slots);
            let assignment = self.begin_assignment(&slots, &options.to).await?;
            let refill = Refill { assignment: &assignment, backup, files: &files };
            let filled = refill.run(options.converts, progress).await;
            let report = filled.map_err(|error| error.at(&options.to))?;

            assignment.finish().await?;
            Ok(report)
        })
    }

    async fn slots_to_refill(&self, options: &RefillOptions) -> Result<BTreeSet<u16>, ShardError> {
        check_slots(options.slots.as_deref().unwrap_or_default())?;
        self.catalog().await?;
        self.router.shard(&options.to)?;

        // The slots of a silent shard still have their holder, and "nothing to refill" would mislead.
        let survey = self.survey().await;
        if let Some((name, error)) = survey.silent.first_key_value() {
            return Err(ShardError::Busy(format!(
                "{error}; a refill needs every listed shard; if shard {name} is lost for good, give it up with \
                 `store-admin shards remove {name} --force`"
            )));
        }

        let mut slots = self.unheld_slots().await?;
        slots.retain(|slot| options.slots.as_ref().is_none_or(|wanted| wanted.contains(slot)));
        Ok(slots.into_iter().collect())
    }
}

struct Refill<'a> {
    assignment: &'a Assignment,
    backup: &'a ShardsBackup,
    files: &'a [CheckedFile],
}

impl Refill<'_> {
    async fn run(
        &self,
        converts: bool,
        progress: &mut (dyn FnMut(Progress) + Send),
    ) -> Result<ShardsBackupReport, ShardError> {
        let Assignment { shard, known, slots, tables } = self.assignment;
        let (parts, records_total) = self.open_parts(converts).await?;

        // The table of this mark is in memory, so the mark is lost whenever the refilled records of ram tables are.
        let marks = shard.client.table::<Import>().await?;
        let mark = Import { key: ONLY, epoch: 0, batches: known.version };
        marks.insert(&mark).await?;

        // An interrupted refill may have written the records of another backup.
        for (table, fields) in tables {
            let refilled = Slotted::new(*fields as usize, slots.iter().copied());
            purge_table(shard, known, table, refilled).await?;
        }
        let records = self.write_records(&parts, records_total, progress).await?;

        marks.linearize().await?;
        if marks.get(ONLY).await? != Some(mark) {
            return Err(ShardError::Busy(format!(
                "shard {} has lost its ram tables, or another refill has begun there; refill again",
                shard.name
            )));
        }
        Ok(ShardsBackupReport {
            tables: parts.len(),
            records,
            warnings: self.warnings(),
            slots: slots.clone(),
        })
    }

    /// The target's fenced part of each table that the backup has too, and how many records those parts get.
    async fn open_parts(&self, converts: bool) -> Result<(BTreeMap<String, RawTable>, u64), ShardError> {
        let mut parts = BTreeMap::new();
        let mut records_total = 0;
        for file in self.files {
            for saved in file.parts() {
                let Some(part) = self.open_part(saved).await? else { continue };
                conversion::check(saved, &part.shape(), converts)?;
                parts.insert(saved.table.clone(), part.fenced(self.assignment.known.fence.clone()));
                records_total += file.records_of(saved);
            }
        }

        // The slots would begin empty, and no second refill could correct that.
        if parts.is_empty() && !self.assignment.tables.is_empty() {
            return refused(
                "the backup has none of the sharded tables; name another backup, or let the slots begin empty with \
                 `store-admin shards assign`",
            );
        }
        Ok((parts, records_total))
    }

    /// `None` if the table has been dropped.
    async fn open_part(&self, saved: &SavedPart) -> Result<Option<RawTable>, ShardError> {
        let Assignment { shard, known, tables, .. } = self.assignment;
        let table = &saved.table;
        let Some(fields) = tables.get(table) else { return Ok(None) };
        if *fields != saved.fields {
            return refused(format!(
                "table {table} has another partition key than in the backup; --skip-table {table} leaves the table empty \
                 in these slots"
            ));
        }

        match shard.part(table).await? {
            Some(part) => Ok(Some(part)),
            // An empty part would hide that the records of its other slots are gone.
            None if known.holding.held().next().is_some() => refused(lacks(shard, table)),
            // Only the lost shards had the table.
            None => adopt(shard, &saved.writable_shape()).await.map(Some),
        }
    }

    async fn write_records(
        &self,
        parts: &BTreeMap<String, RawTable>,
        records_total: u64,
        progress: &mut (dyn FnMut(Progress) + Send),
    ) -> Result<u64, ShardError> {
        let mut written = 0;
        for file in self.files {
            let mut records = self.backup.records(file).await?;
            while let Some((saved, batch)) = records.next_batch().await? {
                let Some(part) = parts.get(&saved.table) else { continue };
                let writes = conversion::writes(saved, &part.shape(), batch)?;
                written += part.write(writes).await?;
                progress(Progress { records: written, records_total, ..Progress::default() });
            }
        }
        Ok(written)
    }

    fn warnings(&self) -> Vec<String> {
        let live = &self.assignment.tables;
        let saved = self.backup.tables();
        let empty = live.keys().filter(|table| !saved.contains(*table));
        let dropped = saved.iter().filter(|table| !live.contains_key(*table));
        empty
            .map(|table| {
                format!("table {table} is skipped or not in the backup, so it is empty in the refilled slots")
            })
            .chain(
                dropped.map(|table| {
                    format!("table {table} of the backup no longer exists, and does not return")
                }),
            )
            .collect()
    }
}
