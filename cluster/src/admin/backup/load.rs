//! Loading records through the log, in bounded batches of which several are under way.

use std::collections::BTreeMap;

use bytes::Bytes;
use tabularaft_engine::base::bulk_window::BulkWindow;
use tabularaft_engine::base::runtime;
use tabularaft_engine::write::absent::Insertions;
use tabularaft_schema::TableName;
use tabularaft_store::{BackupRecord, TableSize};

use crate::admin::protocol::error::reshaped;
use crate::admin::protocol::{
    AdminReply, AdminRequest, AdminResult, LayoutRequest, RestoreRequest, TableRef,
};
use crate::admin::{AdminClient, AdminError, AdminErrorKind};

const BATCH_RECORDS: usize = 1_000;
const BATCH_BYTES: usize = 256 * 1024;
/// How long a batch is retried, for example while the cluster has no leader.
const GIVE_UP_MS: u64 = 60_000;
const RETRY_MS: u64 = 100;
/// A restore of this size is a write like any other.
const UNCHECKED_BYTES: u64 = 1 << 20;

/// A table into which records are loaded.
#[derive(Clone)]
pub(super) struct LoadTarget {
    pub(super) table: TableRef,
    /// The version of the shape for which the records are encoded. A table that is migrated meanwhile refuses them.
    pub(super) stored_version: u32,
    /// Whether present records stay as they are.
    pub(super) only_absent: bool,
}

/// How many records a table has received.
#[derive(Default)]
pub(super) struct Received {
    pub(super) records: Insertions,
    /// A further batch may have been written.
    pub(super) is_uncertain: bool,
}

/// The table of a batch, its outcome, and about how many of its bytes the table had already.
type Answered = (TableName, Result<Insertions, AdminError>, u64);

/// Writes records, in no particular order.
pub(super) struct Loader<'a> {
    client: &'a AdminClient,
    under_way: BulkWindow<'a, Answered>,
    received: BTreeMap<TableName, Received>,
    loaded_bytes: u64,
    /// Up to here the holders have room.
    allowed_bytes: u64,
}

impl<'a> Loader<'a> {
    pub(super) fn new(client: &'a AdminClient) -> Self {
        Self {
            client,
            under_way: BulkWindow::for_operator(),
            received: BTreeMap::new(),
            loaded_bytes: 0,
            allowed_bytes: UNCHECKED_BYTES,
        }
    }

    /// Takes records to write; waits while too many are under way.
    pub(super) async fn push(
        &mut self,
        target: &LoadTarget,
        records: Vec<BackupRecord>,
    ) -> Result<(), AdminError> {
        let mut batch = Vec::new();
        let mut bytes = 0;
        for BackupRecord { record, .. } in records {
            // A large record goes alone: with others it might not fit into a request.
            if batch.len() >= BATCH_RECORDS || (bytes + record.len() > BATCH_BYTES && !batch.is_empty()) {
                bytes = 0;
                self.begin(target, std::mem::take(&mut batch)).await?;
            }
            bytes += record.len();
            batch.push(Bytes::from(record));
        }
        if batch.is_empty() { Ok(()) } else { self.begin(target, batch).await }
    }

    pub(super) fn needs_room(&self) -> bool {
        self.loaded_bytes >= self.allowed_bytes
    }

    /// Fails if a holder has no room for more records. See [`RestoreRequest::Room`] for `tables`.
    pub(super) async fn ask_for_room(&mut self, tables: Vec<TableRef>) -> Result<(), AdminError> {
        // First, so that the volumes show all that was loaded.
        self.finish().await?;
        if !self.needs_room() {
            return Ok(());
        }

        let request = AdminRequest::Restore(RestoreRequest::Room { tables, loaded_bytes: self.loaded_bytes });
        let further_bytes = match ask_patiently(self.client, request).await? {
            AdminReply::Json(json) => serde_json::from_str(&json).map_err(AdminError::internal)?,
            _ => return Err(self.client.unexpected()),
        };
        self.allowed_bytes = self.loaded_bytes.saturating_add(further_bytes);
        Ok(())
    }

    /// Waits until everything is written.
    pub(super) async fn finish(&mut self) -> Result<(), AdminError> {
        while self.await_batch().await? {}
        Ok(())
    }

    /// What each table has received. It waits for the batches under way, since they may still be written after a failure.
    pub(super) async fn into_received(mut self) -> BTreeMap<TableName, Received> {
        while self.finish().await.is_err() {}
        self.received
    }

    async fn begin(&mut self, target: &LoadTarget, records: Vec<Bytes>) -> Result<(), AdminError> {
        while self.under_way.is_full() {
            self.await_batch().await?;
        }
        let client = self.client;
        let target = target.clone();
        let bytes: usize = records.iter().map(Bytes::len).sum();
        let count = records.len() as u64;
        let packed_bytes = TableSize::new(count, bytes as u64).packed_bytes();
        self.loaded_bytes += packed_bytes;
        let writing = Box::pin(async move {
            let written = write(client, &target, records).await;
            let present = written.as_ref().map_or(0, |insertions| count.saturating_sub(insertions.written));
            (target.table.name, written, packed_bytes * present / count.max(1))
        });
        self.under_way.start(bytes, writing).await;
        Ok(())
    }

    /// False if no batch is under way.
    async fn await_batch(&mut self) -> Result<bool, AdminError> {
        let Some((table, written, unwritten_bytes)) = self.under_way.next_outcome().await else {
            return Ok(false);
        };
        self.loaded_bytes -= unwritten_bytes;

        let received = self.received.entry(table).or_default();
        match written {
            Ok(records) => received.records.include(records),
            Err(error) => {
                received.is_uncertain |= may_repeat(&error);
                return Err(error);
            }
        }
        Ok(true)
    }
}

/// Writes one batch, with retries. No other client writes to a hidden table, so writing a record twice is harmless
/// there; a merge may overwrite concurrent writes in any case.
async fn write(
    client: &AdminClient,
    target: &LoadTarget,
    records: Vec<Bytes>,
) -> Result<Insertions, AdminError> {
    let (table, stored_version) = (target.table.clone(), target.stored_version);
    let request = match target.only_absent {
        true => AdminRequest::Restore(RestoreRequest::PutAbsent { table, stored_version, records }),
        false => AdminRequest::Layouts(LayoutRequest::Put {
            table,
            stored_version: Some(stored_version),
            records,
            is_copy: true,
        }),
    };
    match ask_patiently(client, request).await? {
        // A table does not get its former shape back.
        AdminReply::Reshaped(table) => Err(AdminError::refused(reshaped(&table))),
        AdminReply::Written { records, .. } => Ok(Insertions::all(records)),
        AdminReply::Json(json) => serde_json::from_str(&json).map_err(AdminError::internal),
        _ => Err(client.unexpected()),
    }
}

/// Sends a request that may be carried out twice, until it has a final answer.
pub(super) async fn ask_patiently(client: &AdminClient, request: AdminRequest) -> AdminResult {
    let give_up = runtime::now() + runtime::ms(GIVE_UP_MS);
    runtime::retry_until(give_up, runtime::ms(RETRY_MS), may_repeat, || client.ask(&request)).await
}

fn may_repeat(error: &AdminError) -> bool {
    matches!(error.kind, AdminErrorKind::NotReady | AdminErrorKind::Unknown | AdminErrorKind::Unreachable)
}
