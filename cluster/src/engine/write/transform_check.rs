//! Checks before a transform that the records of a table can be migrated.

use std::sync::Arc;

use tabularaft_schema::{Layout, Schema, SchemaError, TableDef, TableName, Upgrade};
use tabularaft_store::{Effect, StoreError, StoredRecord, TableView};

use crate::base::progress::Progress;
use crate::engine::write::migrated_index::check_unique;
use crate::engine::write::{MIGRATED_BYTES_MAX, Rejection};

/// How many records are checked between two reports.
const RECORDS_PER_REPORT: u64 = 4_096;

/// A table as it would be after a change of its shape or layout.
pub(crate) struct Reshaping {
    pub(crate) def: Arc<TableDef>,
    pub(crate) layout: Arc<Layout>,
    pub(crate) upgrade: Upgrade,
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
        let reshaping =
            Self { def: Arc::clone(&table.def), layout: next.layout(table), upgrade: next.upgrade(table) };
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
            if number % RECORDS_PER_REPORT == 0 {
                on_progress(Progress::of_records(number, copy.len()));
            }
            let failed = |error: StoreError| rejected(copy, None, &error.to_string());
            let stored = stored.map_err(failed)?;
            if stored.version() > after_version {
                check_record(copy, &self.def, &self.upgrade, &stored)
                    .map_err(|why| rejected(copy, Some(&stored), &why))?;
            }
        }
        check_unique(copy, &self.def, &self.layout, &self.upgrade, after_version)
    }
}

fn check_record(
    copy: &TableView,
    next: &TableDef,
    upgrade: &Upgrade,
    stored: &StoredRecord<'_>,
) -> Result<(), String> {
    let record =
        upgrade.record(stored.record_version(), stored.value()).map_err(|error| error.to_string())?;
    if record.len() > MIGRATED_BYTES_MAX {
        return Err(format!(
            "it would have {} bytes, at most {MIGRATED_BYTES_MAX} are possible",
            record.len()
        ));
    }
    let key = next.key_of_record(&record).map_err(|error| error.to_string())?;
    match key.as_bytes() == copy.record_key(stored) {
        true => Ok(()),
        false => Err("the migration changes its key".to_owned()),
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
