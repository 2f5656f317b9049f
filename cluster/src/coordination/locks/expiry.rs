//! Ends the sessions of silent nodes, and passes their locks on.
//!
//! Every node notes when it first saw each state of a session, so a new leader continues the count of the one
//! before. No lock is read unless a session has expired.

use std::collections::{BTreeMap, VecDeque};
use std::sync::{Arc, Weak};
use std::time::Instant;

use tabularaft_engine::base::{runtime, simulation};
use tabularaft_engine::config::node::NodeConfig;
use tabularaft_engine::error::ReadError;
use tabularaft_engine::replica::Replica;
use tabularaft_engine::replica::liveness::Liveness;
use tabularaft_engine::replica::reconcile::{Next, Reconcile};
use tabularaft_engine::system::op::{LockChange, SessionChange, SystemOp};
use tabularaft_engine::system::read;
use tabularaft_engine::system::read::SystemRow;
use tabularaft_engine::system::records::{LockRecord, SessionRecord};
use tabularaft_engine::write::{Op, Request};
use tabularaft_schema::__private::LeanCollect;
use tabularaft_store::View;

use crate::node::shared::NodeShared;

/// A session is suspended when its node has not answered for this many heartbeats.
const SILENT_HEARTBEATS: u64 = 3;
/// How many locks are changed at once. Other writes pass between two such batches.
const SWEEP_LOCKS: usize = 500;

/// What is left of the lease once the leader has noticed the silence, with one heartbeat for the writes.
pub(super) fn grace_ms(config: &NodeConfig) -> u64 {
    config.lease_ms() - (SILENT_HEARTBEATS + 2) * config.heartbeat_ms
}

/// When this node first saw each session in its present version.
#[derive(Default)]
struct FirstSeen(BTreeMap<u64, Instant>);

impl FirstSeen {
    fn sessions(&mut self, replica: &Replica) -> Vec<(SystemRow<SessionRecord>, Instant)> {
        // The view is taken first, so that all of it was committed before the clock is read.
        let (rows, now) =
            (read::all::<SessionRecord>(&replica.store.view()).unwrap_or_default(), runtime::now());
        let since = |row: SystemRow<_>| {
            let at = self.0.get(&row.version).copied().unwrap_or(now);
            (row, at)
        };
        let sessions: Vec<_> = rows.into_iter().map(since).collect();
        self.0 = sessions.iter().map(|(row, at)| (row.version, *at)).lean_collect();
        sessions
    }
}

pub(crate) struct SessionExpiry {
    node: Weak<NodeShared>,
    seen: FirstSeen,
    liveness: Liveness,
}

impl SessionExpiry {
    pub(crate) fn new(node: Weak<NodeShared>) -> Self {
        Self { node, seen: FirstSeen::default(), liveness: Liveness::default() }
    }
}

impl Reconcile for SessionExpiry {
    const PAUSE_MS: u64 = 50;

    async fn reconcile(&mut self, replica: &Arc<Replica>) -> Next {
        let sessions = self.seen.sessions(replica);
        let has_others = sessions.iter().any(|(row, _)| row.record.incarnation() != replica.incarnation);
        let Some(raft) = replica.raft().filter(|_| has_others && replica.is_leading()) else {
            return Next::OnChange;
        };
        let (now, heartbeat_ms) = (runtime::now(), replica.config.heartbeat_ms);
        let contacts = raft.last_contacts();
        let mut silent_for = |ms| self.liveness.observe(now, replica.term(), &contacts, runtime::ms(ms));
        let mut silent = silent_for(SILENT_HEARTBEATS * heartbeat_ms);
        // The election has used up part of the lease, and the node that it has replaced is the likely one not to answer.
        silent.extend(silent_for(heartbeat_ms).into_iter().filter(|node| contacts.get(node) == Some(&None)));
        // Leaders may change faster than any of them notices a silence.
        silent.extend(
            self.node.upgrade().into_iter().flat_map(|node| node.membership.reachability.unreachable()),
        );
        // A node that answers this leader but cannot call it has given its locks up, and cannot say so.
        silent.extend(replica.matrix.borrow().suspecting(replica.node()));
        let (mut next, mut ops) = (now + runtime::ms(heartbeat_ms), Vec::new());
        for (SystemRow { record, version, .. }, since) in
            sessions.into_iter().filter(|(row, _)| !row.record.expired)
        {
            let is_gone = silent.contains(&record.node_id)
                || read::running_member(&replica.store.view(), record.incarnation()).is_none();
            let (op, ends) = (
                |change| SystemOp::Session { id: record.id, version: Some(version), change },
                since + runtime::ms(record.grace_ms),
            );
            if record.suspended && now >= ends {
                tracing::warn!(node = %record.node, "the lock session of a silent node expires");
                simulation::mark!("lock session that expired");
                ops.push(op(SessionChange::Expire));
            } else if record.suspended {
                next = next.min(ends);
            } else if is_gone {
                ops.push(op(SessionChange::Suspend));
            }
        }
        write_all(replica, &ops).await;
        Next::At(next)
    }
}

/// Takes the tickets of expired sessions out of all locks, and then deletes these sessions.
#[derive(Default)]
pub(crate) struct LockSweep {
    seen: FirstSeen,
    /// The sessions that the last sweep has left, and when the first of their delays ends.
    delayed: Option<(BTreeMap<u64, Instant>, Instant)>,
}

impl Reconcile for LockSweep {
    const PAUSE_MS: u64 = 50;

    async fn reconcile(&mut self, replica: &Arc<Replica>) -> Next {
        let expired = self.seen.sessions(replica).into_iter().filter(|(row, _)| row.record.expired);
        let mut expired: BTreeMap<u64, Instant> =
            expired.map(|(row, since)| (row.record.id, since)).lean_collect();
        let (view, now) = (replica.store.view(), runtime::now());
        match &self.delayed {
            _ if expired.is_empty() || !replica.is_leading() => return Next::OnChange,
            Some((left, until)) if *left == expired && now < *until => return Next::At(*until),
            _ => {}
        }
        let sessions = expired.clone();
        let Ok(Ok(Sweep { mut ops, delays })) =
            runtime::blocking(move || Sweep::of(&view, &sessions, now)).await
        else {
            return Next::Soon;
        };
        let swept: Vec<_> = expired
            .keys()
            .filter(|id| !delays.contains_key(id))
            .map(SystemOp::delete::<SessionRecord>)
            .collect();
        if !write_all(replica, ops.make_contiguous()).await || !write_all(replica, &swept).await {
            return Next::Soon;
        }
        expired.retain(|id, _| delays.contains_key(id));
        self.delayed = delays.into_values().min().map(|until| (expired, until));
        Next::Soon
    }
}

#[derive(Default)]
struct Sweep {
    /// Those for locks with waiters come first.
    ops: VecDeque<SystemOp>,
    /// For each session with delayed locks, when the first of them is due.
    delays: BTreeMap<u64, Instant>,
}

impl Sweep {
    fn of(view: &View, expired: &BTreeMap<u64, Instant>, now: Instant) -> Result<Self, ReadError> {
        let mut sweep = Self::default();
        for SystemRow { record: lock, .. } in read::all::<LockRecord>(view)? {
            let due =
                expired.get(&lock.holder.session).map(|since| *since + runtime::ms(lock.holder.delay_ms));
            if let Some(due) = due.filter(|due| now < *due) {
                let first = sweep.delays.entry(lock.holder.session).or_insert(due);
                *first = due.min(*first);
            }
            let change = match due {
                Some(due) if now >= due => LockChange::Revoke { token: lock.token },
                _ if lock.waiters.iter().any(|waiter| expired.contains_key(&waiter.session)) => {
                    LockChange::Prune
                }
                _ => continue,
            };
            let op = SystemOp::lock(&lock.name, change);
            if lock.waiters.is_empty() { sweep.ops.push_back(op) } else { sweep.ops.push_front(op) }
        }
        Ok(sweep)
    }
}

/// Each operation names the version or the token that it was based on, so any leader may decide it, at any time.
async fn write_all(replica: &Replica, ops: &[SystemOp]) -> bool {
    for batch in ops.chunks(SWEEP_LOCKS) {
        let request = Request::transaction(Vec::new(), batch.iter().cloned().map(Op::System).collect(), None);
        if let Err(error) = replica.write_for_task(request).await {
            tracing::debug!(%error, "sessions or locks are not changed yet");
            return false;
        }
    }
    true
}
