//! Fills the slots that no shard holds from a backup.
//!
//! The target gets the slots only after their last record, and every write is fenced by the assignment. So no client sees a slot
//! half filled, and no write of a client is overwritten, not even by a late request of an earlier refill.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use futures::future::BoxFuture;
use tabularaft::internal::raw::{RawTable, Shape, Slotted, UntypedTable as _, Writes};
use tabularaft::schema::{IndexKeys, IndexValues};
use tabularaft::table::Progress;

use super::conversion::Conversion;
use super::report::ShardsBackupReport;
use super::restored_table::check_writable;
use super::source::{CheckedFile, ShardsBackup};
use super::summary::{SavedPart, key_suffix_bytes};
use crate::assignment::{Assignment, check_slots};
use crate::definitions::{lacks, open_or_create};
use crate::error::{ShardError, refused};
use crate::purge::purge_table;
use crate::records::{Import, ONLY};
use crate::shards::Shards;
use crate::target_check::{Footprint, volume_bytes};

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
    /// Every listed shard must answer, and the target must have the room and the disks that a move needs.
    /// After an error the slots either have no holder yet or are complete; repeat the call.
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
        let Assignment { shard, known, slots, .. } = self.assignment;
        let (parts, records_total) = self.open_parts(converts).await?;

        // The table of this mark is in memory, so the mark is lost whenever the refilled records of ram tables are.
        let marks = shard.client.table::<Import>().await?;
        let mark = Import { key: ONLY, epoch: 0, batches: known.version };
        marks.insert(&mark).await?;

        // An interrupted refill may have written the records of another backup.
        self.purge().await?;
        self.assignment.check_room(&self.sizes(&parts).await?).await?;

        let written = self.write_records(&parts, records_total, progress).await;
        // No client can read these records, and they may have filled a shard that serves other slots.
        if written.is_err()
            && let Err(error) = self.purge().await
        {
            tracing::warn!(%error, "the records of a failed refill stay until the next refill or reconciliation");
        }
        let records = written?;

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

    async fn purge(&self) -> Result<(), ShardError> {
        let Assignment { shard, known, slots, tables, .. } = self.assignment;
        for (table, fields) in tables {
            let refilled = Slotted::new(*fields as usize, slots.iter().copied());
            purge_table(shard, known, table, refilled).await?;
        }
        Ok(())
    }

    /// What each part gets. The stored indexes are those of today, so their entries are computed from the records.
    async fn sizes(
        &self,
        parts: &BTreeMap<String, RawTable>,
    ) -> Result<BTreeMap<String, Footprint>, ShardError> {
        let mut sizes = BTreeMap::<String, Footprint>::new();
        for file in self.files {
            for saved in file.parts().into_iter().filter(|saved| parts.contains_key(&saved.table)) {
                let size = sizes.entry(saved.table.clone()).or_default();
                *size = size.plus(saved.size_in(&file.slots));
            }
        }
        if !parts.values().any(|part| part.shape().layout.stores_indexes()) {
            return Ok(sizes);
        }

        for file in self.files {
            let mut records = self.backup.records(file).await?;
            while let Some((saved, batch)) = records.next_batch().await? {
                if let Some((part, size)) = parts.get(&saved.table).zip(sizes.get_mut(&saved.table)) {
                    size.stored_index_bytes += stored_index_bytes(&part.shape(), saved, &batch);
                }
            }
        }
        Ok(sizes)
    }

    /// The target's fenced part of each table that the backup has too, and how many records those parts get.
    async fn open_parts(&self, converts: bool) -> Result<(BTreeMap<String, RawTable>, u64), ShardError> {
        let mut parts = BTreeMap::new();
        let mut records_total = 0;
        for file in self.files {
            for saved in file.parts() {
                let Some(part) = self.open_part(saved).await? else { continue };
                Conversion::ForRefill.check(saved, &part.shape(), converts)?;
                if file.records_of(saved) > 0 {
                    check_writable(&saved.table, &part.shape())?;
                }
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
            None => open_or_create(shard, &saved.writable_shape()).await.map(Some),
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
                let (shape, batch) = Conversion::ForRefill.records(saved, &part.shape(), batch)?;
                written += part.write(Writes::Restore(shape, batch)).await?;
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
            .chain(self.assignment.differences.iter().cloned())
            .collect()
    }
}

/// What the entries of these records need of a volume. A record that cannot be converted fails when it is written.
fn stored_index_bytes(live: &Shape, saved: &SavedPart, records: &[Bytes]) -> u64 {
    let Shape { def, layout } = live;
    let stored = def.indexes.iter().filter(|index| layout.stores_indexes() && index.can_be_stored());
    let indexes: Vec<_> =
        stored.filter_map(|index| IndexKeys::with_layout(def, layout, index).ok()).collect();

    let mut values = IndexValues::default();
    let mut bytes = 0;
    for record in records.iter().filter(|_| !indexes.is_empty()) {
        let Ok(record) = layout.convert(record, &saved.shape.layout) else { continue };
        let Ok(key) = def.key_of_record(&record) else { continue };
        let key_bytes = key.as_bytes().len() as u64 + key_suffix_bytes(live);
        for index in &indexes {
            if index.values(&def.shape, &record, &mut values).is_ok() {
                bytes +=
                    values.iter().map(|value| volume_bytes(1, value.len() as u64 + key_bytes)).sum::<u64>();
            }
        }
    }
    bytes
}
