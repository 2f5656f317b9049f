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
use crate::engine::write::{LockAnswer, LockClient, LockId, RecordKey};

/// Calls to the leader that may wait; each group has at most two.
const REQUESTS_MAX: usize = 4_096;
/// How long a group asks for its lock before its members continue without one.
const ASK_TIMEOUT: Duration = Duration::from_secs(5);

/// The hot records of one node, and the transactions that wait to change them.
pub(crate) struct HotRecords {
    groups: Mutex<Groups<oneshot::Sender<Lease>>>,
    pub(crate) contention: Arc<Contention>,
    calls: mpsc::Sender<LockCall>,
}

/// A call to the leader.
enum LockCall {
    Ask { group: u64, keys: Vec<RecordKey> },
    Unlock(LockId),
}

/// A lease: no other transaction gets one for these records until it is passed on or dropped.
pub(crate) struct Lease {
    records: Arc<HotRecords>,
    group: u64,
    lock: LockId,
    is_last: bool,
    /// The records that the member asked for, as the members before it leave them.
    pub(crate) contents: Contents,
    /// For a lease on a scan or a turn: a view with this version has all that was decided before the lock was granted.
    pub(crate) current_from: Option<u64>,
    is_over: bool,
}

impl HotRecords {
    /// The handle, and the task that its owner runs.
    pub(crate) fn new(client: LockClient) -> (Arc<Self>, impl Future<Output = ()> + Send) {
        let (calls, waiting) = mpsc::channel(REQUESTS_MAX);
        let records = Arc::new(Self { groups: Mutex::default(), contention: Arc::default(), calls });
        let closing = Closing(Arc::clone(&records));
        (records, run_calls(closing, client, waiting))
    }

    /// Permission to change these records without a lease, if one is hardly worth its cost.
    pub(crate) fn bypass(&self, keys: &BTreeSet<RecordKey>) -> Option<Bypass> {
        let bypass = self.contention.bypass(keys.clone())?;
        if self.groups.lock().concern(keys) { None } else { Some(bypass) }
    }

    /// Waits for a lease on all of these records. `None`: the leader grants none, or not before the deadline.
    ///
    /// # Cancel safety
    ///
    /// If the future is dropped, the lease passes to the next member.
    pub(crate) async fn take(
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

    /// Runs the steps, and those that follow if a member no longer waits for its lease.
    fn run_steps(self: &Arc<Self>, steps: Vec<Step<oneshot::Sender<Lease>>>) {
        let mut steps = std::collections::VecDeque::from(steps);
        while let Some(step) = steps.pop_front() {
            match step {
                Step::Ask { group, keys } => {
                    if self.calls.try_send(LockCall::Ask { group, keys }).is_err() {
                        self.unavailable(group);
                    }
                }
                // If it cannot be released, it expires.
                Step::Unlock(lock) => drop(self.calls.try_send(LockCall::Unlock(lock))),
                Step::Run { group, wake, lock, contents, is_last } => {
                    let records = Arc::clone(self);
                    let (marked, contents): (Contents, Contents) =
                        contents.into_iter().partition(|(key, _)| marks::is_mark(key));
                    let current_from =
                        marked.into_values().flatten().find_map(|content| marks::last_version(&content));
                    let lease =
                        Lease { records, group, lock, is_last, contents, current_from, is_over: false };
                    if let Err(mut lease) = wake.send(lease) {
                        lease.is_over = true;
                        steps.extend(self.groups.lock().ended(group, None));
                    }
                }
            }
        }
    }

    fn granted(self: &Arc<Self>, group: u64, lock: LockId, contents: Contents) {
        let steps = self.groups.lock().granted(group, lock, contents);
        self.run_steps(steps);
    }

    /// Closes the channels of all waiting members, which then continue without a lease.
    fn unavailable(&self, group: u64) {
        let waiting = self.groups.lock().unavailable(group);
        drop(waiting);
    }
}

impl Lease {
    /// The lock that the request of this lease releases, if it is the last of its group.
    pub(crate) fn releases(&self) -> Option<LockId> {
        self.is_last.then_some(self.lock)
    }

    /// Ends the lease after its request was submitted. The next member runs on the records that this one leaves.
    pub(crate) fn pass_on(mut self, left: Contents) {
        let steps = self.end(Some(left));
        self.records.run_steps(steps);
    }

    fn end(&mut self, left: Option<Contents>) -> Vec<Step<oneshot::Sender<Lease>>> {
        match std::mem::replace(&mut self.is_over, true) {
            true => Vec::new(),
            false => self.records.groups.lock().ended(self.group, left),
        }
    }
}

impl Drop for Lease {
    fn drop(&mut self) {
        let steps = self.end(None);
        self.records.run_steps(steps);
    }
}

/// Closes all groups when the task that gets the leases ends, so that no member keeps waiting.
struct Closing(Arc<HotRecords>);

impl Drop for Closing {
    fn drop(&mut self) {
        let waiting = self.0.groups.lock().close();
        drop(waiting);
    }
}

async fn run_calls(closing: Closing, client: LockClient, waiting: mpsc::Receiver<LockCall>) {
    handover::for_each_concurrent(waiting, |call| run(&closing.0, &client, call)).await;
}

async fn run(hot: &Arc<HotRecords>, client: &LockClient, call: LockCall) {
    let (group, keys) = match call {
        LockCall::Ask { group, keys } => (group, keys),
        LockCall::Unlock(lock) => return client.unlock(lock).await,
    };
    match client.lock(keys.clone(), runtime::now() + ASK_TIMEOUT).await {
        LockAnswer::Granted { lock, records } if records.len() == keys.len() => {
            hot.granted(group, lock, keys.into_iter().zip(records).collect());
        }
        _ => hot.unavailable(group),
    }
}
