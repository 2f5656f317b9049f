//! A merge patch of one record: this node reads the record and merges, and the leader takes the result only if the record still has
//! the version that was read.

use std::collections::BTreeSet;
use std::time::Instant;

use bytes::Bytes;
use tabularaft_engine::base::budget::{Part, Share};
use tabularaft_engine::base::runtime;
use tabularaft_engine::error::WriteError;
use tabularaft_engine::write::due::Due;
use tabularaft_engine::write::hot::{Lease, marks};
use tabularaft_engine::write::{Guard, Op, Rejection, Request};
use tabularaft_schema::__private::checked_text;
use tabularaft_schema::TableName;

use super::condition::Condition;
use super::open_table::OpenTable;
use super::session::Session;
use super::writes::{Body, Changed, WriteFailure, keeps_changing};
use crate::admin::auth::tokens::role_to_read;
use crate::admin::handlers::records;
use crate::admin::handlers::response::{replica, room};
use crate::admin::protocol::ReadMode;
use crate::admin::protocol::error::AdminError;
use crate::admin::protocol::token_role::TokenRole;
use crate::node::handle::LAST_ATTEMPT;

/// After this many conflicts a patch asks for a turn at the table, since plain writes take no lease.
const CONFLICTS_BEFORE_TURN: u32 = 2;

impl Session {
    /// Changes the record of a key by the JSON Merge Patch in the body.
    ///
    /// # Cancel safety
    /// If the future is dropped the write may happen all the same.
    pub async fn patch(
        &self,
        name: &TableName,
        key: &str,
        condition: &Condition,
        body: Body,
    ) -> Result<Changed, WriteFailure> {
        // The refusals of a patch tell of the stored record.
        self.require(role_to_read(name), Some(name))?;
        let _admitted = self.admit_write(Some(name)).await?;
        let timeout = self.node.config.write_timeout();
        let deadline = runtime::after(timeout);
        let last_attempt = runtime::after(timeout.saturating_sub(LAST_ATTEMPT).max(timeout / 2));
        let mut lease = self.queue_for(name, key, false, last_attempt).await?;
        let mut conflicts = 0;
        loop {
            let (request, share) = self.merge(name, key, condition, &body.bytes).await?;
            if runtime::now() > last_attempt {
                return Err(keeps_changing());
            }
            match self.send(&request, deadline).await {
                Ok(committed) => return Ok(committed.results.first().map_or(Changed::Nothing, Changed::of)),
                Err(WriteError::Rejected(
                    Rejection::VersionDiffers { .. } | Rejection::RecordVersion { .. },
                )) => conflicts += 1,
                Err(error) => return Err(error.into()),
            }

            if conflicts == CONFLICTS_BEFORE_TURN {
                // The patches that are ahead in the queue need the lease, and may need the memory.
                drop((lease, request, share));
                lease = self.queue_for(name, key, true, last_attempt).await?;
            }
        }
    }

    /// Waits behind the other patches and the transactions that change the record. `None` if there is no lease in time. A lease only
    /// makes conflicts rare: the guard of the request keeps the patch atomic.
    async fn queue_for(
        &self,
        name: &TableName,
        key: &str,
        wants_turn: bool,
        deadline: Instant,
    ) -> Result<Option<Lease>, AdminError> {
        let replica = replica(&self.node)?;
        let table = OpenTable::of(self, &replica.store.view(), name, TokenRole::Write)?;
        // The leader has no part in local content.
        if table.def.options.local_content {
            return Ok(None);
        }
        let mut keys = BTreeSet::from([(table.reference.id, table.key(key)?)]);
        keys.extend(wants_turn.then(|| marks::turn(table.reference.id)));
        Ok(replica.hot_records.wait_for_lease(keys, deadline).await)
    }

    /// Reads the newest record, so that no refusal rests on an outdated one. The share is for the request.
    async fn merge(
        &self,
        name: &TableName,
        key_text: &str,
        condition: &Condition,
        patch: &Bytes,
    ) -> Result<(Request, Share), WriteFailure> {
        let replica = replica(&self.node)?;
        records::wait(&self.node, &replica, ReadMode::Linearizable).await?;
        let view = replica.store.view();
        let table = OpenTable::of(self, &view, name, TokenRole::Write)?;
        if table.is_bag() {
            return Err(AdminError::invalid(format!(
                "table {name} is a bag, so a key names no single record; delete the old record and put the new one in a batch"
            ))
            .into());
        }

        let key = table.key(key_text)?;
        let copy = records::copy(&view, &table.reference)?.clone();
        let row = copy.get(&key).map_err(AdminError::internal)?;
        let due = Due::of(&copy, || self.node.time());
        let row = row.filter(|row| !due.is_some_and(|due| due.has_row(&copy, row.as_row_ref())));
        let version = row.as_ref().map_or(0, |row| row.version());
        if !condition.holds(version) {
            return Err(WriteFailure::VersionDiffers(version));
        }
        let row = row.ok_or_else(|| {
            WriteFailure::NoRecord(format!(
                "table {name} has no record with key {key_text}; PUT creates a record"
            ))
        })?;

        // The body has a share of its own, but a small patch may change a large record.
        let mut share = self.share(Part::Pages);
        room(&self.node, &mut share, row.value().len()).await?;
        let patch = patch.clone();
        let merging = self.node.transport.budget.work(Part::Bodies, move || {
            let record = copy.record_of(row.as_row_ref()).map_err(AdminError::internal)?;
            request(&table, key, version, &record, &patch)
        });
        Ok((merging.await.map_err(AdminError::internal)??, share))
    }
}

/// Writes the patched record, if the stored one still has this version.
fn request(
    open: &OpenTable,
    key: Bytes,
    version: u64,
    record: &[u8],
    patch: &[u8],
) -> Result<Request, AdminError> {
    let (own_key, value) = open.patched(record, checked_text(patch).map_err(AdminError::invalid)?)?;
    if own_key != key {
        return Err(AdminError::invalid(
            "a patch cannot change the key; delete the record and put it under the new key in a batch",
        ));
    }
    let table = open.reference.id;
    let unchanged = Guard::Version { table, key: key.clone(), version };
    Ok(Request::guarded(unchanged, Op::Put { table, key, value })
        .with_record_version(table, open.def.shape.version))
}
