//! Checks before a transform that the records of a table can be migrated.

use std::sync::Arc;

use tabularaft_schema::__private::{Reader, unless_it_panics};
use tabularaft_schema::{IndexDef, Layout, Schema, SchemaError, TableDef, TableName, Upgrade};
use tabularaft_store::os::activity::note_step;
use tabularaft_store::{Effect, StoreError, StoredRecord, TableView};

use crate::base::progress::Progress;
use crate::engine::write::migrated_index::{check_index, check_unique};
use crate::engine::write::{MIGRATED_BYTES_MAX, Rejection};

/// How many records are checked between two reports.
const RECORDS_PER_REPORT: u64 = 4_096;

/// A table as it would be after a change of its shape or layout.
pub(crate) struct Reshaping {
    pub(crate) def: Arc<TableDef>,
    pub(crate) layout: Arc<Layout>,
    pub(crate) upgrade: Upgrade,
    /// The record type of the layout, if only that can tell which records it reads.
    pub(crate) reader: Option<Reader>,
    /// The unique indexes that the program will add afterwards.
    pub(crate) coming: Vec<IndexDef>,
}

impl Reshaping {
    /// The schema and the table after a change; `None` if it alters nothing.
    pub(crate) fn of(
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

    /// Checks that all records written after this version can be migrated, keep their keys, and have no value of a unique
    /// index that another record has.
    pub(crate) fn check_records(
        &self,
        copy: &TableView,
        after_version: u64,
        on_progress: &dyn Fn(Progress),
    ) -> Result<(), Rejection> {
        for (number, stored) in (0..).zip(copy.rows()) {
            note_step();
            if number % RECORDS_PER_REPORT == 0 {
                on_progress(Progress::of_records(number, copy.len()));
            }
            let failed = |error: StoreError| rejected(copy, None, &error.to_string());
            let stored = stored.map_err(failed)?;
            if stored.version() > after_version {
                self.check_record(copy, &stored).map_err(|why| rejected(copy, Some(&stored), &why))?;
            }
        }
        self.check_unique(copy, after_version)
    }

    /// The part of [`check_records`](Self::check_records) that a change needs even if it rewrites no record.
    pub(crate) fn check_unique(&self, copy: &TableView, after_version: u64) -> Result<(), Rejection> {
        for index in &self.coming {
            check_index(copy, &self.def, &self.layout, &self.upgrade, index, after_version)?;
        }
        check_unique(copy, &self.def, &self.layout, &self.upgrade, after_version)
    }

    fn check_record(&self, copy: &TableView, stored: &StoredRecord<'_>) -> Result<(), String> {
        let record = self
            .upgrade
            .record(stored.record_version(), stored.value())
            .map_err(|error| error.to_string())?;
        if let Some(read) = self.reader {
            let read = unless_it_panics(|| read(&record)).ok_or("the record type panicked at it")?;
            read.map_err(|error| format!("{error}; change or delete the record, or register a migration"))?;
        }
        if record.len() > MIGRATED_BYTES_MAX {
            return Err(format!(
                "it would have {} bytes, at most {MIGRATED_BYTES_MAX} are possible",
                record.len()
            ));
        }
        let key = self.def.key_of_record(&record).map_err(|error| error.to_string())?;
        match key.as_bytes() == copy.record_key(stored) {
            true => Ok(()),
            false => Err("the migration changes its key".to_owned()),
        }
    }
}

fn rejected(copy: &TableView, stored: Option<&StoredRecord<'_>>, why: &str) -> Rejection {
    let key = stored.and_then(|stored| key_of(copy, stored));
    Rejection::Migration {
        table: copy.def().name.to_string(),
        key: key.unwrap_or_else(|| "(unreadable)".to_owned()),
        why: why.to_owned(),
    }
}

/// The key as operators write it.
fn key_of(copy: &TableView, stored: &StoredRecord<'_>) -> Option<String> {
    let text = |part: serde_json::Value| part.as_str().map_or_else(|| part.to_string(), str::to_owned);
    Some(match copy.layout().key_to_json(copy.def(), copy.record_key(stored)).ok()? {
        serde_json::Value::Array(parts) => parts.into_iter().map(text).collect::<Vec<_>>().join(", "),
        only => text(only),
    })
}
