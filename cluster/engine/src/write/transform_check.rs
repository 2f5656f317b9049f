//! Checks before a transform that the records of a table can be migrated.

use std::sync::Arc;

use tabularaft_schema::__private::{Reader, unless_it_panics};
use tabularaft_schema::{IndexDef, Layout, Schema, SchemaError, TableDef, TableName, Upgrade};
use tabularaft_store::os::activity::note_step;
use tabularaft_store::{Effect, RowRef, SortSpace, StoreError, TableView, key_of_storage_key};

use super::kept_indexes::KeptIndexes;
use super::migrated_index::{MigratedIndex, Newest, changed_unique};
use super::record_check::{RecordCheck, WrittenKeys, cost_of};
use super::rejection::Rejection;
use super::size::MIGRATED_BYTES_MAX;
use crate::base::progress::Progress;

/// About how many records are checked between two reports.
const RECORDS_PER_REPORT: u64 = 4_096;

/// A table as it would be after a change of its shape or layout.
pub struct Reshaping {
    pub def: Arc<TableDef>,
    pub layout: Arc<Layout>,
    pub upgrade: Upgrade,
    /// The record type of the layout, if only that can tell which records it reads.
    pub reader: Option<Reader>,
    /// The unique indexes that the program will add afterwards.
    pub coming: Vec<IndexDef>,
}

impl Reshaping {
    /// The schema and the table after a change; `None` if it alters nothing.
    pub fn of(
        schema: &Schema,
        table: &TableName,
        change: &Effect,
    ) -> Result<Option<(Schema, Self)>, SchemaError> {
        let next = match change {
            Effect::Schema(change) => schema.apply(change)?,
            Effect::Layout(change) => schema.apply_layout(change)?,
            _ => None,
        };
        let Some(next) = next else { return Ok(None) };
        let table = next.require(table)?;
        let reshaping = Self {
            def: Arc::clone(&table.def),
            layout: next.layout(table),
            upgrade: next.upgrade(table),
            reader: None,
            coming: Vec::new(),
        };
        Ok(Some((next, reshaping)))
    }

    /// Runs a whole [`ReshapingCheck`] on one copy. Blocks.
    pub fn check_records(
        self,
        copy: &Arc<TableView>,
        space: &SortSpace,
        on_progress: &dyn Fn(Progress),
    ) -> Result<(), Rejection> {
        let Some(mut check) = ReshapingCheck::new(self, copy, 0, space)? else { return Ok(()) };
        loop {
            on_progress(Progress::of_records(check.scanned, copy.len()));
            if check.step(copy, &WrittenKeys::default(), RECORDS_PER_REPORT)? {
                return Ok(());
            }
        }
    }

    /// Why a migrated record cannot replace the one under the storage key, if so.
    fn check_migrated(&self, copy: &TableView, storage_key: &[u8], record: &[u8]) -> Result<(), String> {
        if let Some(read) = self.reader {
            let read = unless_it_panics(|| read(record)).ok_or("the record type panicked at it")?;
            read.map_err(|error| format!("{error}; change or delete the record, or register a migration"))?;
        }
        if record.len() > MIGRATED_BYTES_MAX {
            return Err(format!(
                "it would have {} bytes, at most {MIGRATED_BYTES_MAX} are possible",
                record.len()
            ));
        }
        let key = self.def.key_of_record(record).map_err(|error| error.to_string())?;
        match key.as_bytes() == key_of_storage_key(copy.def(), storage_key) {
            true => Ok(()),
            false => Err("the migration changes its key".to_owned()),
        }
    }
}

/// Checks that all records can be migrated, keep their keys, and have no value of a unique index that another record has.
pub(super) struct ReshapingCheck {
    next: Reshaping,
    /// Records with versions up to this one are known to fit, and are migrated only for `indexes` and `kept`.
    checked: u64,
    indexes: Vec<MigratedIndex>,
    kept: KeptIndexes,
    /// The copy that is scanned, and the last storage key that was read; `None` after its last record.
    scan: Option<(Arc<TableView>, Option<Vec<u8>>)>,
    scanned: u64,
    is_written: bool,
}

impl ReshapingCheck {
    /// `None` if no record can be in the way of the change.
    pub(super) fn new(
        next: Reshaping,
        copy: &Arc<TableView>,
        checked: u64,
        space: &SortSpace,
    ) -> Result<Option<Self>, Rejection> {
        let unique = next.coming.iter().chain(changed_unique(copy, &next.def, &next.layout, &next.upgrade));
        let indexes = unique.map(|index| MigratedIndex::new(&next.def, &next.layout, index, space));
        let indexes = indexes.collect::<Result<Vec<_>, _>>()?;

        let keeps_records = copy.def().shape == next.def.shape && next.reader.is_none();
        if keeps_records && indexes.is_empty() {
            return Ok(None);
        }

        let checked = if keeps_records { u64::MAX } else { checked };
        let scan = Some((Arc::clone(copy), None));
        Ok(Some(Self {
            next,
            checked,
            indexes,
            kept: KeptIndexes::default(),
            scan,
            scanned: 0,
            is_written: false,
        }))
    }

    /// Before the first step: also finds the indexes that a migration keeps. Returns whether there can be any.
    pub(super) fn look_for_kept_indexes(&mut self, copy: &TableView) -> bool {
        if !self.next.upgrade.is_automatic() && copy.def().shape != self.next.def.shape {
            self.kept = KeptIndexes::of(copy, &self.next.def, &self.next.layout);
        }
        !self.kept.is_empty()
    }

    /// Checks the next records of the scan, and returns whether none is left.
    fn continue_scan(&mut self, cost_max: u64) -> Result<bool, Rejection> {
        let Some((copy, after)) = self.scan.take() else { return Ok(true) };
        let mut cost = 0;
        for stored in copy.rows_after(after.as_deref()) {
            let stored = stored.map_err(|error| unreadable(&copy, &error))?;
            self.check_row(&copy, stored.key(), stored.row())?;
            self.scanned += 1;

            cost += cost_of(stored.key().len() + stored.value().len());
            if cost > cost_max {
                self.scan = Some((Arc::clone(&copy), Some(stored.key().to_vec())));
                return Ok(false);
            }
        }
        Ok(true)
    }

    fn check_row(&mut self, copy: &TableView, storage_key: &[u8], row: RowRef<'_>) -> Result<(), Rejection> {
        note_step();
        let is_checked = row.version() <= self.checked;
        if is_checked && self.indexes.is_empty() && self.kept.is_empty() {
            return Ok(());
        }

        let migrated = self.next.upgrade.record(row.record_version(), row.value());
        self.kept.compare(copy, row, &self.next.def, migrated.as_deref().ok());
        let record = match migrated {
            Ok(record) => record,
            // The change does not touch this record, and no index has an entry for it.
            Err(_) if is_checked => return Ok(()),
            Err(error) => return Err(rejected(copy, Some(storage_key), &error.to_string())),
        };
        if !is_checked {
            let fit = self.next.check_migrated(copy, storage_key, &record);
            fit.map_err(|why| rejected(copy, Some(storage_key), &why))?;
        }
        self.indexes.iter_mut().try_for_each(|index| index.add(storage_key, &record))
    }
}

impl RecordCheck for ReshapingCheck {
    fn step(
        &mut self,
        newest: &Arc<TableView>,
        written: &WrittenKeys,
        cost_max: u64,
    ) -> Result<bool, Rejection> {
        for key in written.iter() {
            self.is_written = true;
            if let Some(row) = newest.get(key).map_err(|error| unreadable(newest, &error))? {
                self.check_row(newest, key, row.as_row_ref())?;
            }
        }
        if !self.continue_scan(cost_max)? {
            return Ok(false);
        }

        let newest = Newest { copy: newest, upgrade: &self.next.upgrade, is_written: self.is_written };
        self.indexes.iter_mut().try_for_each(|index| index.compare(newest))?;
        Ok(true)
    }

    fn findings(&self) -> Vec<Effect> {
        self.kept.confirmations()
    }
}

fn unreadable(copy: &TableView, error: &StoreError) -> Rejection {
    rejected(copy, None, &error.to_string())
}

fn rejected(copy: &TableView, storage_key: Option<&[u8]>, why: &str) -> Rejection {
    let key = storage_key.and_then(|storage_key| key_of(copy, storage_key));
    Rejection::Migration {
        table: copy.def().name.to_string(),
        key: key.unwrap_or_else(|| "(unreadable)".to_owned()),
        why: why.to_owned(),
    }
}

/// The key as operators write it.
fn key_of(copy: &TableView, storage_key: &[u8]) -> Option<String> {
    let text = |part: serde_json::Value| part.as_str().map_or_else(|| part.to_string(), str::to_owned);
    Some(match copy.layout().key_to_json(copy.def(), key_of_storage_key(copy.def(), storage_key)).ok()? {
        serde_json::Value::Array(parts) => parts.into_iter().map(text).collect::<Vec<_>>().join(", "),
        only => text(only),
    })
}
