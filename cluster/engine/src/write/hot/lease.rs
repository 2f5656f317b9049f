//! Waiting for a lease on hot records, and holding one.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use tokio::sync::{mpsc, oneshot};

use super::contention::{Bypass, Contention};
use super::marks;
use super::queue::{Contents, Groups, Step};
use crate::base::{handover, runtime};
use crate::write::{LockAnswer, LockClient, LockId, RecordKey};

/// Calls to the leader that may wait; each group has at most two.
const CALLS_MAX: usize = 4_096;
/// How long a group asks for its lock before its waiters continue without one.
const LOCK_TIMEOUT: Duration = Duration::from_secs(5);

/// The hot records of one node, and the transactions that wait to change them.
pub struct HotRecords {
    groups: Mutex<Groups<oneshot::Sender<Lease>>>,
    pub contention: Arc<Contention>,
    calls: mpsc::Sender<LockCall>,
}

/// A call to the leader.
enum LockCall {
    Lock { group: u64, keys: Vec<RecordKey> },
    Unlock(LockId),
}

/// One transaction's use of its group's lock. The next waiter runs when the lease is passed on or dropped.
pub struct Lease {
    hot: Arc<HotRecords>,
    group: u64,
    lock: LockId,
    is_last: bool,
    /// The records that the transaction asked for, as the earlier leases leave them.
    pub contents: Contents,
    /// For a lease on a scan or a turn: a view with this version has all that was decided before the lock was
    /// granted.
    pub current_from: Option<u64>,
    is_over: bool,
}

impl HotRecords {
    /// The handle, and the task that its owner runs.
    pub(crate) fn new(client: LockClient) -> (Arc<Self>, impl Future<Output = ()> + Send) {
        let (calls, waiting) = mpsc::channel(CALLS_MAX);
        let hot = Arc::new(Self { groups: Mutex::default(), contention: Arc::default(), calls });
        let owner = DissolveOnDrop(Arc::clone(&hot));
        (hot, run_calls(owner, client, waiting))
    }

    /// Permission to change these records without a lease, if a lease is hardly worth its cost.
    pub fn bypass(&self, keys: &BTreeSet<RecordKey>) -> Option<Bypass> {
        let bypass = self.contention.bypass(keys.clone())?;
        if self.groups.lock().wants_any(keys) { None } else { Some(bypass) }
    }

    /// Waits for a lease on all of these records. `None`: the leader grants none, or not before the deadline.
    ///
    /// # Cancel safety
    ///
    /// If the future is dropped, the lease passes to the next waiter.
    pub async fn wait_for_lease(
        self: &Arc<Self>,
        keys: BTreeSet<RecordKey>,
        deadline: Instant,
    ) -> Option<Lease> {
        let (wake, lease) = oneshot::channel();
        let step = self.groups.lock().join(keys, wake);
        if let Some(step) = step {
            self.run_steps(vec![step]);
        }

        runtime::until(deadline, lease).await?.ok()
    }

    /// Runs the steps, and the steps that follow if a waiter has given up.
    fn run_steps(self: &Arc<Self>, steps: Vec<Step<oneshot::Sender<Lease>>>) {
        let mut steps = std::collections::VecDeque::from(steps);
        while let Some(step) = steps.pop_front() {
            match step {
                Step::Lock { group, keys } => {
                    if self.calls.try_send(LockCall::Lock { group, keys }).is_err() {
                        self.dissolve(group);
                    }
                }
                // A lock that cannot be released expires.
                Step::Unlock(lock) => drop(self.calls.try_send(LockCall::Unlock(lock))),
                Step::Lease { group, wake, lock, contents, is_last } => {
                    let hot = Arc::clone(self);
                    let (marked, contents): (Contents, Contents) =
                        contents.into_iter().partition(|(key, _)| marks::is_mark(key));
                    let current_from =
                        marked.into_values().flatten().find_map(|content| marks::last_version(&content));
                    let lease = Lease { hot, group, lock, is_last, contents, current_from, is_over: false };

                    if let Err(mut lease) = wake.send(lease) {
                        // Otherwise dropping the lease would recurse, once for each waiter that has given up.
                        lease.is_over = true;
                        steps.extend(self.groups.lock().end_lease(group, None));
                    }
                }
            }
        }
    }

    fn begin_leases(self: &Arc<Self>, group: u64, lock: LockId, contents: Contents) {
        // The mutex is released before the steps run, because a step may take the mutex again.
        let steps = self.groups.lock().begin_leases(group, lock, contents);
        self.run_steps(steps);
    }

    /// Closes the channels of the group's waiters, which then continue without a lease.
    fn dissolve(&self, group: u64) {
        let waiters = self.groups.lock().dissolve(group);
        drop(waiters);
    }
}

impl Lease {
    /// The lock that the request of this lease releases, if it is the last of its group.
    pub fn releases(&self) -> Option<LockId> {
        self.is_last.then_some(self.lock)
    }

    /// Ends the lease, whose changes the next waiter sees. The request must be submitted first, so that the
    /// proposer gets the requests in the order of their leases.
    pub fn pass_on(mut self, changes: Contents) {
        let steps = self.end(Some(changes));
        self.hot.run_steps(steps);
    }

    fn end(&mut self, changes: Option<Contents>) -> Vec<Step<oneshot::Sender<Lease>>> {
        match std::mem::replace(&mut self.is_over, true) {
            true => Vec::new(),
            false => self.hot.groups.lock().end_lease(self.group, changes),
        }
    }
}

impl Drop for Lease {
    fn drop(&mut self) {
        let steps = self.end(None);
        self.hot.run_steps(steps);
    }
}

/// Dissolves all groups when the task that gets the leases ends, so that no transaction keeps waiting.
struct DissolveOnDrop(Arc<HotRecords>);

impl Drop for DissolveOnDrop {
    fn drop(&mut self) {
        let waiters = self.0.groups.lock().dissolve_all();
        drop(waiters);
    }
}

async fn run_calls(owner: DissolveOnDrop, client: LockClient, waiting: mpsc::Receiver<LockCall>) {
    handover::for_each_concurrent(waiting, |call| call_leader(&owner.0, &client, call)).await;
}

async fn call_leader(hot: &Arc<HotRecords>, client: &LockClient, call: LockCall) {
    let (group, keys) = match call {
        LockCall::Lock { group, keys } => (group, keys),
        LockCall::Unlock(lock) => return client.unlock(lock).await,
    };

    match client.lock(keys.clone(), runtime::now() + LOCK_TIMEOUT).await {
        LockAnswer::Granted { lock, records } if records.len() == keys.len() => {
            hot.begin_leases(group, lock, keys.into_iter().zip(records).collect());
        }
        _ => hot.dissolve(group),
    }
}
