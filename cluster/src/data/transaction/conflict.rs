//! The cause of a conflict, and when to retry the transaction.

use std::sync::Arc;
use std::time::{Duration, Instant};

use serde_json::Value as Json;
use tabularaft_engine::base::runtime;
use tabularaft_engine::replica::Replica;
use tabularaft_engine::write::hot::marks;
use tabularaft_engine::write::{RecordKey, Rejection};
use tabularaft_schema::{Layout, TableDef, TableKind};
use tabularaft_store::{TableView, View, key_of_storage_key};

use crate::data::transaction::TransactionError;

/// How long to wait for a change that was in flight. It may never arrive: another leader may have been elected.
const WAIT_MAX: Duration = Duration::from_secs(1);
/// The longest pause before another attempt.
const PAUSE_MS_MAX: u64 = 64;

/// What had changed.
#[derive(Debug, Clone)]
pub(super) struct Conflict {
    table: String,
    key: Option<Vec<u8>>,
    by_key: bool,
    version: u64,
}

impl Conflict {
    /// The conflict, if that is what the request was rejected for.
    pub(super) fn of(rejection: Rejection) -> Result<Self, Rejection> {
        match rejection {
            Rejection::Conflict { table, key, by_key, version } => Ok(Self { table, key, by_key, version }),
            // The table was meanwhile replaced by another one of the same name, which the closure finds when it
            // runs again.
            Rejection::NoSuchTable(id) => {
                Ok(Self { table: format!("with id {id}"), key: None, by_key: false, version: 0 })
            }
            other => Err(other),
        }
    }

    /// The conflict at a record for which no lease was granted before the deadline.
    pub(super) fn at(key: &RecordKey, view: &View) -> Self {
        let table = view.table(key.0).map_or_else(String::new, |copy| copy.def().name.to_string());
        Self { table, key: (!marks::is_mark(key)).then(|| key.1.to_vec()), by_key: true, version: 0 }
    }

    /// The record, if a lease on it would help.
    pub(super) fn record_key(&self, view: &View) -> Option<RecordKey> {
        let key = self.key.clone().filter(|_| self.by_key)?;
        let copy = self.copy(view).filter(|copy| copy.def().kind != TableKind::Bag)?;
        Some((copy.id(), key.into()))
    }

    /// The record that was changed, however it was read.
    pub(super) fn changed(&self, view: &View) -> Option<RecordKey> {
        Some((self.copy(view)?.id(), self.key.clone()?.into()))
    }

    /// The lock for a turn at the table.
    pub(super) fn turn(&self, view: &View) -> Option<RecordKey> {
        self.copy(view).map(|copy| marks::turn(copy.id()))
    }

    fn copy<'v>(&self, view: &'v View) -> Option<&'v Arc<TableView>> {
        view.tables().find(|copy| copy.def().name.as_str() == self.table)
    }

    /// Waits until this node has applied the change, so that the next attempt does not read the same again. Then
    /// pauses for a random time, which grows with the number of failed attempts, so that conflicting transactions
    /// spread out.
    pub(super) async fn wait(&self, replica: &Replica, attempts: u32, deadline: Instant) {
        wait_for_version(replica, self.version, deadline).await;
        pause(attempts).await;
    }

    /// The error that the caller receives in the end.
    pub(super) fn error(&self, view: &View, attempts: u32) -> TransactionError {
        let key = self
            .key
            .as_deref()
            .zip(self.copy(view))
            .map(|(key, copy)| key_as_text(copy.def(), copy.layout(), key));
        let (table, key) = (self.table.clone(), key.unwrap_or_else(|| "*".to_owned()));
        TransactionError::Conflict { table, key, attempts }
    }
}

/// Waits a moment until this node has applied what the leader has decided.
pub(super) async fn wait_for_version(replica: &Replica, version: u64, deadline: Instant) {
    let limit = deadline.saturating_duration_since(runtime::now()).min(WAIT_MAX);
    replica.wait_until(limit, |view| view.last_version() >= version).await;
}

pub(crate) fn key_as_text(def: &TableDef, layout: &Layout, storage_key: &[u8]) -> String {
    let key = key_of_storage_key(def, storage_key);
    layout.key_to_json(def, key).unwrap_or_else(|_| Json::from(key.escape_ascii().to_string())).to_string()
}

/// A random pause, which grows with the attempts.
pub(crate) async fn pause(attempts: u32) {
    let pause_ms_max = 1_u64.checked_shl(attempts.saturating_sub(1)).map_or(PAUSE_MS_MAX, |ms| ms - 1);
    let pause_ms = runtime::random_u64() % (pause_ms_max.min(PAUSE_MS_MAX) + 1);
    if pause_ms > 0 {
        runtime::sleep(runtime::ms(pause_ms)).await;
    }
}
