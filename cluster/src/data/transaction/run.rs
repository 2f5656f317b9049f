//! Attempts of a transaction, until one is accepted.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Instant;

use bytes::Bytes;
use tabularaft_schema::TableId;
use tabularaft_store::{LogIndex, View};

use super::conflict::Conflict;
use super::error::{TransactionError, TxError};
use super::options::{Transacted, TransactionOptions};
use super::state::TxState;
use super::tx::Tx;
use crate::base::runtime;
use crate::engine::error::{ReadError, WriteError};
use crate::engine::replica::Replica;
use crate::engine::write::hot::{Bypass, Lease};
use crate::engine::write::{Op, RecordKey, Rejection, Request};
use crate::node::handle::LAST_ATTEMPT;
use crate::node::shared::NodeShared;

/// How often a closure may ask for leases on more records than at its last run; after that it runs without them.
const DISCOVERIES_MAX: u32 = 8;
/// After this many conflicts a transaction asks for a lease on the record that caused the last one.
const CONFLICTS_BEFORE_LEASE: u32 = 2;

/// A transaction that has not been accepted yet.
struct Run<'n> {
    node: &'n Arc<NodeShared>,
    deadline: Instant,
    attempts_max: u32,
    attempts: u32,
    /// The records that it wants a lease on.
    keys: BTreeSet<RecordKey>,
    discoveries: u32,
}

/// The outcome of an attempt.
enum Verdict {
    /// A view at this index contains what was written and read.
    Accepted(LogIndex),
    /// Something that was read has changed.
    Conflict(Conflict),
    /// The leader has no loaded copy of a table yet, or a table has changed its shape since the view.
    TooEarly(Rejection),
}

/// Runs the closure until what it read is still valid at the moment of its writes.
pub(super) async fn run<T>(
    node: &Arc<NodeShared>,
    options: TransactionOptions,
    mut body: impl FnMut(&Tx) -> Result<T, TxError>,
) -> Result<Transacted<T>, TransactionError> {
    let mut run = Run {
        node,
        deadline: runtime::after(options.timeout.unwrap_or(node.config.write_timeout())),
        attempts_max: options.attempts_max.unwrap_or(node.config.transaction_attempts_max),
        attempts: 1,
        keys: BTreeSet::new(),
        discoveries: 0,
    };
    loop {
        let replica = node.replica().ok_or(WriteError::Stopped)?;
        let lease = run.lease(&replica).await?;
        let view = replica.store.view();
        let (outcome, mut state) = run.attempt(&view, lease.as_ref(), &mut body);
        let left = state.left(&view);
        drop(view);
        let bypass = run.needs_no_lease(&replica, &state);
        if bypass.is_none() && run.wants_more(&mut state) {
            continue;
        }
        let value = match outcome {
            Ok(value) => Ok(value),
            Err(TxError::Aborted(reason)) => {
                // The decision to abort is based on what was read, so the leader has to check that as well.
                state.writes.roll_back(0);
                Err(reason)
            }
            Err(error) => {
                drop(lease);
                run.after_failure(error, &state).await?;
                continue;
            }
        };
        let left = if value.is_ok() { left.map_err(TxError::from)? } else { BTreeMap::new() };
        match run.submit(&replica, lease.map(|lease| (lease, left)), state).await? {
            Verdict::Accepted(index) => {
                if let Some(bypass) = bypass {
                    bypass.was_alone();
                }
                let value = value.map_err(TransactionError::Aborted)?;
                return Ok(Transacted { value, index, attempts: run.attempts });
            }
            Verdict::Conflict(conflict) => {
                run.keys.extend(bypass.map(Bypass::has_met).unwrap_or_default());
                run.after(&replica, conflict).await?;
            }
            Verdict::TooEarly(_) if runtime::now() + LAST_ATTEMPT < run.deadline => {
                runtime::sleep(runtime::ms(20)).await
            }
            Verdict::TooEarly(why) => return Err(WriteError::Rejected(why).into()),
        }
    }
}

impl Run<'_> {
    /// Waits for a lease on the wanted records. If none is available, only the check at the end protects the
    /// transaction.
    async fn lease(&self, replica: &Replica) -> Result<Option<Lease>, TransactionError> {
        let Some(first) = self.keys.first() else { return Ok(None) };
        let lease = replica.hot_records.take(self.keys.clone(), self.deadline).await;
        if lease.is_none() && runtime::now() >= self.deadline {
            let view = replica.store.view();
            return Err(Conflict::at(first, &view).error(&view, self.attempts));
        }
        Ok(lease)
    }

    /// Runs the closure once, against the newest view of this node.
    fn attempt<T>(
        &self,
        view: &Arc<View>,
        lease: Option<&Lease>,
        body: &mut impl FnMut(&Tx) -> Result<T, TxError>,
    ) -> (Result<T, TxError>, TxState) {
        let contents = lease.map(|lease| lease.contents.clone()).unwrap_or_default();
        let tx = Tx::new(Arc::clone(self.node), Arc::clone(view), contents);
        (body(&tx), tx.into_state())
    }

    /// Permission to continue without leases on the records that were read for update, at the first attempt of
    /// several.
    fn needs_no_lease(&self, replica: &Replica, state: &TxState) -> Option<Bypass> {
        let is_first_of_several = self.attempts == 1 && self.attempts_max > 1 && self.keys.is_empty();
        match is_first_of_several && !state.wanted.is_empty() {
            true => replica.hot_records.bypass(&state.wanted),
            false => None,
        }
    }

    /// Whether the closure is to run again with leases on records that it has just asked for.
    fn wants_more(&mut self, state: &mut TxState) -> bool {
        let known = self.keys.len();
        self.keys.append(&mut state.wanted);
        if self.keys.len() == known {
            return false;
        }
        self.discoveries += 1;
        self.discoveries <= DISCOVERIES_MAX
    }

    /// Lets the leader decide, and meanwhile passes the lease on to the next transaction.
    async fn submit(
        &self,
        replica: &Replica,
        lease: Option<(Lease, BTreeMap<RecordKey, Option<Bytes>>)>,
        state: TxState,
    ) -> Result<Verdict, TransactionError> {
        let TxState { reads, writes, leased, record_versions, last_version, index, durability, .. } = state;
        let (guards, ops) = (reads.into_guards(last_version), writes.into_ops());
        if guards.is_empty() && ops.is_empty() {
            return Ok(Verdict::Accepted(index));
        }
        let reads_only = ops.is_empty();
        let releases = lease.as_ref().and_then(|(lease, _)| lease.releases());
        let written: BTreeSet<TableId> =
            ops.iter().filter_map(Op::table).chain(leased.keys().map(|key| key.0)).collect();
        let mut request = Request::transaction(guards, ops, releases).with_durability(durability);
        for (table, version) in record_versions.into_iter().filter(|(table, _)| written.contains(table)) {
            request = request.with_record_version(table, version);
        }
        let submitted = replica.submit(request, false, self.deadline).await?;
        if let Some((lease, left)) = lease {
            lease.pass_on(left);
        }
        match submitted.outcome().await.map_err(|error| replica.explain(error)) {
            Ok(committed) => Ok(Verdict::Accepted(committed.index.max(index))),
            Err(WriteError::Rejected(
                why @ (Rejection::TableLoading { .. } | Rejection::RecordVersion { .. }),
            )) => Ok(Verdict::TooEarly(why)),
            Err(WriteError::Rejected(rejection)) => match Conflict::of(rejection) {
                Ok(conflict) => Ok(Verdict::Conflict(conflict)),
                Err(rejection) => Err(WriteError::Rejected(rejection).into()),
            },
            // A transaction that only reads cannot have written anything.
            Err(WriteError::Unknown { .. }) if reads_only => Err(WriteError::NoLeader.into()),
            Err(error) => Err(error.into()),
        }
    }

    /// Prepares the next attempt after the closure has failed, if a change of a table's shape may be the cause.
    async fn after_failure(&mut self, error: TxError, state: &TxState) -> Result<(), TransactionError> {
        match error {
            TxError::Refused(Rejection::NotExpanded { .. }) if runtime::now() < self.deadline => {
                runtime::sleep(runtime::ms(20)).await;
            }
            // A leased record comes in the shape that its last holder had. Without leases all is of one view.
            TxError::Record(_)
            | TxError::Read(ReadError::Record(_))
            | TxError::Refused(Rejection::NotApplicable { .. })
                if !state.leased.is_empty() && self.discoveries <= DISCOVERIES_MAX =>
            {
                (self.keys, self.discoveries) = (BTreeSet::new(), DISCOVERIES_MAX + 1);
            }
            error => return Err(error.into()),
        }
        Ok(())
    }

    /// Prepares the next attempt, if there may be one.
    async fn after(&mut self, replica: &Replica, conflict: Conflict) -> Result<(), TransactionError> {
        if self.attempts >= self.attempts_max || runtime::now() >= self.deadline {
            return Err(conflict.error(&replica.store.view(), self.attempts));
        }
        if self.attempts >= CONFLICTS_BEFORE_LEASE {
            self.keys.extend(conflict.record_key(&replica.store.view()));
        }
        conflict.wait(replica, self.attempts, self.deadline).await;
        self.attempts += 1;
        Ok(())
    }
}
