//! Checks before a transform that the records of a table can be migrated.

use tabularaft_schema::{TableDef, Upgrade, Value};
use tabularaft_store::{StoreError, StoredRecord, TableView};

use crate::indexes::check_unique;
use crate::progress::Progress;
use crate::write::{MIGRATED_BYTES_MAX, Rejection};

/// How many records are checked between two reports.
const RECORDS_PER_REPORT: u64 = 4_096;

/// Checks that all records written after this version can be migrated, keep their keys, and have no value of a unique
/// index that another record has.
pub(crate) fn check_records(
    copy: &TableView,
    next: &TableDef,
    upgrade: &Upgrade,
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
            check_record(copy, next, upgrade, &stored).map_err(|why| rejected(copy, Some(&stored), &why))?;
        }
    }
    check_unique(copy, next, upgrade, after_version)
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
    let record = copy.record_bytes(stored).ok()?;
    let text = |field: &String| match copy.def().shape.decode_field(&record, field).ok()? {
        Value::String(text) => Some(text),
        _ => {
            let json = copy.def().shape.to_json(&record).ok()?;
            Some(json.get(field)?.to_string())
        }
    };
    let parts: Vec<String> = copy.def().key.iter().filter_map(text).collect();
    Some(parts.join(", "))
}
