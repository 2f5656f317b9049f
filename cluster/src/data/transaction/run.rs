//! Attempts of a transaction, until one is accepted.

use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;
use std::sync::Arc;
use std::time::Instant;

use bytes::Bytes;
use tabularaft_engine::base::runtime::{self, Boxed};
use tabularaft_engine::error::{ReadError, WriteError};
use tabularaft_engine::replica::Replica;
use tabularaft_engine::write::hot::{Bypass, Lease, marks};
use tabularaft_engine::write::{RecordKey, Rejection, Request};
use tabularaft_store::LogIndex;

use super::conflict::{Conflict, wait_for_version};
use super::error::{TransactionError, TxError};
use super::options::{Transacted, TransactionOptions};
use super::reads::Range;
use super::state::TxState;
use super::tx::Tx;

use super::open;
use crate::node::call_span::CallSpan;
use crate::node::handle::LAST_ATTEMPT;
use crate::node::shared::NodeShared;

/// How often a closure may ask for leases on more records than at its last run; after that it runs without them.
const DISCOVERIES_MAX: u32 = 8;
/// After this many conflicts a transaction asks for a lease on the record that caused the last one.
const CONFLICTS_BEFORE_LEASE: u32 = 2;
/// After this many it asks for a turn at the table.
const CONFLICTS_BEFORE_TURN: u32 = 4;

/// A transaction that has not been accepted yet.
struct Run<'n> {
    node: &'n Arc<NodeShared>,
    span: &'n CallSpan,
    deadline: Instant,
    attempts_max: u32,
    attempts: u32,
    /// The records, scans and turns that it wants a lease on.
    keys: BTreeSet<RecordKey>,
    /// The answer to `await_lease`, and the replica that has given it, until the next attempt.
    granted: Option<(Arc<Replica>, Option<Lease>)>,
    discoveries: u32,
    /// What it had scanned when it began to queue for that.
    scanned_before: Vec<Range>,
}

/// One run of the closure.
struct Attempt {
    replica: Arc<Replica>,
    lease: Option<Lease>,
    outcome: Result<(), TxError>,
    state: TxState,
    /// What it leaves of the leased records.
    left: BTreeMap<RecordKey, Option<Bytes>>,
}

/// The scans of an attempt, and the records that it meant to change.
#[derive(Default)]
struct Scanned {
    ranges: Vec<Range>,
    claimed: Vec<RecordKey>,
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
pub(crate) async fn run<T>(
    node: &Arc<NodeShared>,
    options: TransactionOptions,
    span: &CallSpan,
    mut body: impl FnMut(&Tx) -> Result<T, TxError>,
) -> Result<Transacted<T>, TransactionError> {
    let mut run = Run::new(node, options, span);
    node.settle(run.deadline).await?;

    // Only this loop is compiled again for each closure.
    loop {
        if !run.keys.is_empty() {
            run.await_lease().await?;
        }

        let mut value = None;
        let conclusion = run.attempt(&mut |tx| body(tx).map(|returned| value = Some(returned)));
        if let Some((index, value)) = conclusion.await?.zip(value) {
            return Ok(Transacted { value, index, attempts: run.attempts });
        }
    }
}

type Step<'r, T> = Boxed<'r, Result<T, TransactionError>>;

impl<'n> Run<'n> {
    fn new(node: &'n Arc<NodeShared>, options: TransactionOptions, span: &'n CallSpan) -> Self {
        Self {
            node,
            span,
            deadline: runtime::after(options.timeout.unwrap_or(node.config.write_timeout())),
            attempts_max: options.attempts_max.unwrap_or(node.config.transaction_attempts_max),
            attempts: 1,
            keys: BTreeSet::new(),
            granted: None,
            discoveries: 0,
            scanned_before: Vec::new(),
        }
    }

    /// Waits for a lease on the wanted records. If none is available, only the check at the end protects the
    /// transaction.
    fn await_lease(&mut self) -> Step<'_, ()> {
        Box::pin(async move {
            let Some(first) = self.keys.first() else { return Ok(()) };
            let replica = self.node.replica_to_write()?;

            let lease = replica.hot_records.wait_for_lease(self.keys.clone(), self.deadline).await;
            if lease.is_none() && runtime::now() >= self.deadline {
                let view = replica.store.view();
                return Err(Conflict::at(first, &view).error(&view, self.attempts));
            }
            if let Some(version) = lease.as_ref().and_then(|lease| lease.current_from) {
                wait_for_version(&replica, version, self.deadline).await;
            }
            self.granted = Some((replica, lease));
            Ok(())
        })
    }

    /// Runs the closure once, against the newest view of this node.
    fn attempt(&mut self, body: &mut dyn FnMut(&Tx) -> Result<(), TxError>) -> Step<'_, Option<LogIndex>> {
        let Some((replica, lease)) = self.granted.take().or_else(|| Some((self.node.replica()?, None)))
        else {
            return Box::pin(async { Err(WriteError::Stopped.into()) });
        };

        let view = replica.store.view();
        let contents = lease.as_ref().map(|lease| lease.contents.clone()).unwrap_or_default();
        let tx = Rc::new(Tx::new(Arc::clone(self.node), Arc::clone(&view), contents));
        let mut outcome = Ok(());
        let mut captures = None;
        open::within(Rc::<Tx>::clone(&tx), &mut captures, &mut || outcome = body(&tx));
        if let Some(refusal) = captures.and_then(|captures| captures.refusal) {
            return Box::pin(async { Err(WriteError::Rejected(refusal).into()) });
        }
        let mut state = Rc::into_inner(tx).expect("only a read in the closure has another").into_state();

        self.span.note_tables(&|| state.table_names(&view));
        state.note_record_versions(&view);
        // If an update does not fit its record, the leader says so, and the records stay as they are.
        let left = state.left(&view).unwrap_or_default();
        self.conclude(Attempt { replica, lease, outcome, left, state })
    }

    /// The index at which the attempt is accepted; `None` if the closure is to run again.
    fn conclude(&mut self, attempt: Attempt) -> Step<'_, Option<LogIndex>> {
        let Attempt { replica, lease, outcome, mut state, left } = attempt;
        Box::pin(async move {
            if self.queues_for_scans(&replica, &state) {
                return Ok(None);
            }
            let scanned = Scanned::of(&state);
            let bypass = self.needs_no_lease(&replica, &state);
            if bypass.is_none() && self.wants_more(&mut state) {
                return Ok(None);
            }
            let (left, abort) = match outcome {
                Ok(()) => (left, None),
                Err(error) if self.may_be_reshaped(&error, &state) => {
                    drop(lease);
                    self.after_reshaping(&error).await;
                    return Ok(None);
                }
                Err(error) if error.follows_from_reads() => {
                    // This node's view may be stale, so the leader checks the reads, as it does for a commit.
                    state.writes.roll_back(0);
                    state.record_versions.retain(|table, _| state.leased.keys().any(|key| key.0 == *table));
                    (BTreeMap::new(), Some(TransactionError::from(error)))
                }
                Err(error) => return Err(error.into()),
            };
            match self.submit(&replica, lease.map(|lease| (lease, left)), state).await? {
                Verdict::Accepted(index) => {
                    if let Some(bypass) = bypass {
                        bypass.note_no_meeting();
                    }
                    return abort.map_or(Ok(Some(index)), Err);
                }
                Verdict::Conflict(conflict) => {
                    self.keys.extend(bypass.map(Bypass::note_meeting).unwrap_or_default());
                    Box::pin(self.after(&replica, conflict, &scanned)).await?;
                }
                Verdict::TooEarly(_) if runtime::now() + LAST_ATTEMPT < self.deadline => {
                    runtime::sleep(runtime::ms(20)).await
                }
                Verdict::TooEarly(why) => return Err(WriteError::Rejected(why).into()),
            }
            Ok(None)
        })
    }

    fn is_first_of_several(&self) -> bool {
        self.attempts == 1 && self.attempts_max > 1 && self.keys.is_empty()
    }

    fn has_marks(&self) -> bool {
        self.keys.iter().any(marks::is_mark)
    }

    /// Whether the closure is to run again with leases on its scans, because other writers compete for what they find.
    fn queues_for_scans(&mut self, replica: &Replica, state: &TxState) -> bool {
        let contention = &replica.hot_records.contention;
        // Transactions in a queue do not conflict. So a scan stays hot while others take what it has found.
        for overtaken in self.scanned_before.drain(..).filter(|before| !state.reads.ranges.contains(before)) {
            contention.heat_scan(&overtaken.mark());
        }
        if !self.is_first_of_several() || state.reads.ranges.is_empty() || state.writes.count() == 0 {
            return false;
        }
        self.keys.extend(contention.hot_scans(state.reads.ranges.iter().map(Range::mark)));
        if self.keys.is_empty() {
            return false;
        }
        self.scanned_before
            .extend(state.reads.ranges.iter().filter(|range| self.keys.contains(&range.mark())).cloned());
        true
    }

    /// Permission to continue without leases on the records that were read for update, at the first attempt of
    /// several.
    fn needs_no_lease(&self, replica: &Replica, state: &TxState) -> Option<Bypass> {
        match self.is_first_of_several() && !state.wanted.is_empty() {
            true => replica.hot_records.bypass(&state.wanted),
            false => None,
        }
    }

    /// Whether the closure is to run again with leases on records that it has just asked for.
    fn wants_more(&mut self, state: &mut TxState) -> bool {
        // It would lose its place in the queue, and find other records at its next run.
        if self.has_marks() {
            return false;
        }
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
        mut lease: Option<(Lease, BTreeMap<RecordKey, Option<Bytes>>)>,
        state: TxState,
    ) -> Result<Verdict, TransactionError> {
        let room = state.room();
        let TxState { reads, writes, writers, record_versions, last_version, index, durability, .. } = state;
        // Scans read only the view, so the next holder on this node has to find these writes there.
        let keeps_lease = self.has_marks() && !reads.ranges.is_empty();
        let (guards, ops) = (reads.into_guards(last_version, room), writes.into_ops());
        if guards.is_empty() && ops.is_empty() {
            return Ok(Verdict::Accepted(index));
        }
        let reads_only = ops.is_empty();
        let releases = lease.as_ref().and_then(|(lease, _)| lease.releases());
        let mut request = Request::transaction(guards, ops, releases).with_durability(durability);
        for (table, version) in record_versions {
            request = request.with_record_version(table, version);
        }
        let mut submitted = replica.submit(&mut request, false, self.deadline).await?;
        if let Some((lease, left)) = lease.take_if(|_| releases.is_some() || !keeps_lease) {
            lease.pass_on(left);
        }
        match submitted.outcome().await.map_err(|error| replica.explain(error)) {
            Ok(committed) => {
                if let Some((lease, left)) = lease {
                    lease.pass_on(left);
                }
                Ok(Verdict::Accepted(committed.index.max(index)))
            }
            Err(WriteError::Rejected(
                why @ (Rejection::TableLoading { .. }
                | Rejection::RecordVersion { .. }
                | Rejection::ExpiryPending { .. }),
            )) => Ok(Verdict::TooEarly(why)),
            Err(WriteError::Rejected(rejection)) => match Conflict::of(rejection) {
                Ok(conflict) => Ok(Verdict::Conflict(conflict)),
                Err(rejection) => {
                    drop(lease);
                    replica.catch_up_with(&rejection, self.deadline).await;
                    let view = replica.store.view();
                    let named = writers
                        .iter()
                        .fold(rejection, |rejection, (table, own)| rejection.in_view_of(own, &view, *table));
                    Err(WriteError::Rejected(named).into())
                }
            },
            // A transaction that only reads cannot have written anything.
            Err(WriteError::Unknown { .. }) if reads_only && self.node.is_stopping() => {
                Err(WriteError::Stopped.into())
            }
            Err(WriteError::Unknown { .. }) if reads_only => Err(WriteError::NoLeader.into()),
            Err(error) => Err(error.into()),
        }
    }

    /// Whether a change of a table's shape may have failed the closure, so that the closure is to run again.
    fn may_be_reshaped(&self, error: &TxError, state: &TxState) -> bool {
        match error {
            TxError::Refused(Rejection::NotExpanded { .. }) => runtime::now() < self.deadline,
            // A leased record comes in the shape that its last holder had.
            TxError::Record(_)
            | TxError::Read(ReadError::Record(_))
            | TxError::Refused(Rejection::NotApplicable { .. }) => {
                !state.leased.is_empty() && self.discoveries <= DISCOVERIES_MAX
            }
            _ => false,
        }
    }

    async fn after_reshaping(&mut self, error: &TxError) {
        if matches!(error, TxError::Refused(Rejection::NotExpanded { .. })) {
            return runtime::sleep(runtime::ms(20)).await;
        }

        // Without leases, all records are of one view.
        self.keys.clear();
        self.discoveries = DISCOVERIES_MAX + 1;
    }

    /// Prepares the next attempt, if there may be one.
    async fn after(
        &mut self,
        replica: &Replica,
        conflict: Conflict,
        scanned: &Scanned,
    ) -> Result<(), TransactionError> {
        if self.attempts >= self.attempts_max || runtime::now() >= self.deadline {
            return Err(conflict.error(&replica.store.view(), self.attempts));
        }
        let view = replica.store.view();
        let lost_in_queue = self.has_marks();
        let mut has_new_mark = false;
        for scan in conflict.changed(&view).iter().flat_map(|changed| scanned.that_found(changed)) {
            replica.hot_records.contention.heat_scan(&scan);
            has_new_mark |= self.keys.insert(scan);
        }
        if lost_in_queue || self.attempts >= CONFLICTS_BEFORE_TURN {
            has_new_mark |= conflict.turn(&view).is_some_and(|turn| self.keys.insert(turn));
        }
        if self.attempts >= CONFLICTS_BEFORE_LEASE {
            self.keys.extend(conflict.record_key(&view));
        }
        drop(view);
        // The queue at the leader takes the place of a random pause.
        conflict.wait(replica, if has_new_mark { 1 } else { self.attempts }, self.deadline).await;
        self.attempts += 1;
        Ok(())
    }
}

impl Scanned {
    fn of(state: &TxState) -> Self {
        if state.reads.ranges.is_empty() {
            return Self::default();
        }
        let for_update = state.wanted.iter().chain(state.leased.keys()).cloned();
        Self { ranges: state.reads.ranges.clone(), claimed: state.writes.keys().chain(for_update).collect() }
    }

    /// The locks of the scans that have found a record which another writer has taken first.
    fn that_found(&self, taken: &RecordKey) -> impl Iterator<Item = RecordKey> {
        let was_claimed = self.claimed.contains(taken);
        self.ranges.iter().filter(move |range| was_claimed && range.may_have_found(taken)).map(Range::mark)
    }
}
