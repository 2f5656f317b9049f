//! Loading records through the log, in bounded batches of which several are under way.

use bytes::Bytes;
use futures::StreamExt;
use futures::future::BoxFuture;
use futures::stream::FuturesUnordered;
use tabularaft_store::BackupRecord;

use super::endpoint::Endpoint;
use crate::admin::protocol::{AdminRequest, TableRef};
use crate::admin::{AdminError, AdminErrorKind};
use crate::base::runtime;

/// Batches that are under way at once: enough to keep the log busy, few enough that others' writes fit between.
const UNDER_WAY_MAX: usize = 4;
const BATCH_RECORDS: usize = 1_000;
const BATCH_BYTES: usize = 256 * 1024;
/// How long a batch is retried, for example while the cluster has no leader.
const GIVE_UP_MS: u64 = 60_000;
const RETRY_MS: u64 = 100;

/// Writes records, in no particular order.
pub(super) struct Loader<'a> {
    endpoint: Endpoint<'a>,
    under_way: FuturesUnordered<BoxFuture<'a, Result<(), AdminError>>>,
}

impl<'a> Loader<'a> {
    pub(super) fn new(endpoint: Endpoint<'a>) -> Self {
        Self { endpoint, under_way: FuturesUnordered::new() }
    }

    /// Takes records to write; waits while too many are under way.
    pub(super) async fn push(
        &mut self,
        table: &TableRef,
        records: Vec<BackupRecord>,
    ) -> Result<(), AdminError> {
        let mut batch = Vec::new();
        let mut bytes = 0;
        for BackupRecord { record, .. } in records {
            // A large record goes alone: with others it might not fit into a request.
            if batch.len() >= BATCH_RECORDS || (bytes + record.len() > BATCH_BYTES && !batch.is_empty()) {
                bytes = 0;
                self.begin(table, std::mem::take(&mut batch)).await?;
            }
            bytes += record.len();
            batch.push(Bytes::from(record));
        }
        if batch.is_empty() { Ok(()) } else { self.begin(table, batch).await }
    }

    /// Waits until everything is written.
    pub(super) async fn finish(&mut self) -> Result<(), AdminError> {
        while let Some(written) = self.under_way.next().await {
            written?;
        }
        Ok(())
    }

    async fn begin(&mut self, table: &TableRef, records: Vec<Bytes>) -> Result<(), AdminError> {
        while self.under_way.len() >= UNDER_WAY_MAX {
            if let Some(written) = self.under_way.next().await {
                written?;
            }
        }
        self.under_way.push(Box::pin(write(self.endpoint, table.clone(), records)));
        Ok(())
    }
}

/// Writes one batch, with retries. No other client writes to a hidden table, so writing a record twice is harmless
/// there; a merge may overwrite concurrent writes in any case.
async fn write(endpoint: Endpoint<'_>, table: TableRef, records: Vec<Bytes>) -> Result<(), AdminError> {
    let give_up = runtime::now() + runtime::ms(GIVE_UP_MS);
    let put = || endpoint.ask(AdminRequest::PutMany { table: table.clone(), records: records.clone() });
    runtime::retry_until(give_up, runtime::ms(RETRY_MS), may_repeat, put).await.map(drop)
}

fn may_repeat(error: &AdminError) -> bool {
    matches!(error.kind, AdminErrorKind::NotReady | AdminErrorKind::Unknown | AdminErrorKind::Unreachable)
}
