//! The figures of one node at one moment.

use std::cmp::Reverse;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use tabularaft_engine::base::counters::{Counters, Histogram};
use tabularaft_engine::base::runtime;
use tabularaft_engine::replica::Replica;
use tabularaft_engine::system::records::{LockRecord, ServiceRecord};
use tabularaft_engine::write::WAITING_BYTES_MAX;
use tabularaft_schema::__private::LeanSort;
use tabularaft_schema::{NodeId, NodeName, Record, TableName};
use tabularaft_store::{Member, MemberStatus, TableView, View};

use super::shards::{self, ShardsFigures};
use crate::admin::backup::scheduled::health as backup_health;
use crate::membership::roster::details;
use crate::node::handle::Node;
use crate::node::health::{self, Verdict, quorum};
use crate::node::shared::NodeShared;

/// Each table costs a scraper some series, so only this many have their own.
const METERED_TABLES_MAX: usize = 100;

/// The figures of one node. It knows them without asking another node. Counts begin with the start of the node, and what it
/// does not know is `None`.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
#[non_exhaustive]
pub struct Metrics {
    /// The name of the node.
    pub node: String,
    /// The name of its cluster.
    pub cluster: String,
    /// The version of Tabularaft.
    pub version: String,
    /// Whether all checks of [`Node::health`] pass.
    pub ready: bool,
    /// Whether the node drains.
    pub draining: bool,
    /// Whether it has contact with a leader that a majority answers.
    pub has_quorum: bool,
    /// How many more voters may fail without a loss of the quorum; `None` without a quorum.
    pub failures_tolerated: Option<u64>,
    /// Whether it leads.
    pub is_leader: bool,
    /// Its Raft term.
    pub term: u64,
    /// How often it has seen a leader follow another one.
    pub leader_changes: u64,
    /// The last log index that it knows to be committed.
    pub committed_index: u64,
    /// The last log index that it has applied.
    pub applied_index: u64,
    /// How many applied entries its checkpoint lacks.
    pub checkpoint_behind_entries: u64,
    /// The members of the cluster, this node included.
    pub members: u64,
    /// The other members.
    pub peers: Vec<PeerMetrics>,
    /// The writes and transaction attempts that were made on this node.
    pub writes: WriteCounts,
    /// How long the committed ones took.
    pub write_duration: Histogram,
    /// How long log entries waited for their fsync.
    pub log_sync_duration: Histogram,
    /// How long it took to apply a run of entries, with the wait for a slow checkpoint.
    pub apply_duration: Histogram,
    /// For how long the oldest pending fsync has been pending, at least.
    pub fsync_pending: Duration,
    /// The bytes that this node's pending writes count for.
    pub write_queue_bytes: u64,
    /// Beyond this limit writers wait.
    pub write_queue_limit_bytes: u64,
    /// The size of the log.
    pub log_bytes: u64,
    /// The changes that are kept for subscribers.
    pub history_bytes: u64,
    /// For how long the oldest view has been held; zero below 5 s.
    pub oldest_view: Duration,
    /// How many more bytes the volume of the data directory takes.
    pub disk_free_bytes: Option<u64>,
    /// Whether the log or the store has failed.
    pub disk_failed: bool,
    /// The tables that this node holds.
    pub tables: u64,
    /// Their records.
    pub records: u64,
    /// The bytes of these records and their keys.
    pub record_bytes: u64,
    /// The 100 tables that are nearest to a limit, or else the largest.
    pub largest_tables: Vec<TableMetrics>,
    /// The tables that this node is copying from others.
    pub copies_running: u64,
    /// The records that these copies still lack.
    pub copy_remaining_records: u64,
    /// The locks that are held in the cluster.
    pub locks_held: u64,
    /// The names that are registered in the cluster.
    pub registrations: u64,
    /// The connections that this node has refused, as for a wrong secret.
    pub connections_refused: u64,
    /// The tables whose copies differed, and the stored indexes that differed from their tables, in a `verify` on this node.
    pub verify_mismatches: u64,
    /// The time of the last scheduled backup that was verified, or of a later backup of all tables that this node has sent, in
    /// milliseconds since 1970.
    pub last_backup_unix_ms: Option<u64>,
    /// The time since then.
    pub last_backup_age: Option<Duration>,
    /// Whether the last scheduled backup has failed or could not delete older backups, or none was verified for two intervals.
    pub backup_failing: bool,
    /// The checkpoints that were written since the store was opened.
    pub checkpoints: u64,
    /// How long the last one took.
    pub last_checkpoint_duration: Duration,
    /// How long the successful calls of this node's services took, with their wait in the mailbox.
    pub call_duration: Histogram,
    /// The calls that ran and ended in an error.
    pub calls_failed: u64,
    /// The calls that did not run, as for a full mailbox.
    pub calls_refused: u64,
    /// What large requests and answers of clients hold of the node's budget for them.
    pub request_memory_bytes: u64,
    /// The connections of clients that this node serves at its own port.
    pub clients: u64,
    /// The setting `clients_max`.
    pub clients_limit: u64,
    /// The connections of clients that this node has refused because of that setting, or of its limit on open files.
    pub clients_refused: u64,
    /// Whether the cluster is the home of shards.
    pub(super) is_home: bool,
    /// The shards, if this node has checked them recently.
    pub(super) shards: Option<ShardsFigures>,
}

/// Writes by their outcome.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
#[non_exhaustive]
pub struct WriteCounts {
    /// Committed.
    pub committed: u64,
    /// An attempt of a transaction met a conflict.
    pub conflict: u64,
    /// Rejected for another reason, such as a condition.
    pub rejected: u64,
    /// Sent, but without an answer.
    pub unknown: u64,
    /// Not sent, because the queue was full.
    pub overloaded: u64,
    /// Not sent, because there was no leader.
    pub no_quorum: u64,
}

/// Another member, as this node sees it.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct PeerMetrics {
    /// Its name.
    pub name: NodeName,
    /// Whether the failure detector reaches it.
    pub reachable: bool,
    /// The round trip of the last probe, if this node watches it.
    pub round_trip: Option<Duration>,
    /// On the leader: how many committed entries it has not acknowledged.
    pub lag_entries: Option<u64>,
    /// On the leader: the time since its last answer.
    pub last_contact: Option<Duration>,
}

/// This node's copy of one table.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct TableMetrics {
    /// Its name.
    pub name: TableName,
    /// Its records.
    pub records: u64,
    /// The bytes of its records and keys.
    pub bytes: u64,
    /// How much of its `records_max` or `bytes_max` is used, from 0 to 1.
    pub limit_ratio: Option<f64>,
}

/// # Metrics
impl Node {
    /// The figures of this node. It asks no other node, and reads no file.
    ///
    #[doc = crate::node::example::example!("assert_eq!(node.metrics().members, 1);")]
    pub fn metrics(&self) -> Metrics {
        of(&self.inner)
    }
}

#[doc(hidden)]
impl Node {
    /// Replaces the figures of the shards in this node's metrics. `None` says that they are unknown. Not public API.
    pub fn note_shards(&self, figures: Option<ShardsFigures>) {
        self.inner.admin.shards.note(figures);
    }

    /// Whether this node's cluster is the home of shards. A local read. Not public API.
    pub fn is_home_of_shards(&self) -> bool {
        self.inner.newest_view().is_ok_and(|view| shards::is_home(&view))
    }
}

pub(super) fn of(node: &NodeShared) -> Metrics {
    let (replica, counters) = (node.replica(), &node.transport.counters);
    let copying = details::copying(node, replica.as_deref());
    let last_backup_unix_ms = details::last_backup_unix_ms(node);
    Metrics {
        node: node.name.to_string(),
        cluster: node.config.cluster_name.clone(),
        version: env!("CARGO_PKG_VERSION").to_owned(),
        ready: super::health::of(node).is_ready(),
        draining: node.lifecycle.is_draining(),
        leader_changes: counters.leader_changes.get(),
        writes: writes(counters),
        write_duration: counters.write_times.histogram(),
        log_sync_duration: counters.sync_times.histogram(),
        apply_duration: counters.apply_times.histogram(),
        write_queue_limit_bytes: WAITING_BYTES_MAX as u64,
        copies_running: copying.len() as u64,
        copy_remaining_records: copying
            .values()
            .map(|done| done.records_total.saturating_sub(done.records))
            .sum(),
        connections_refused: counters.connections_refused.get(),
        verify_mismatches: counters.verify_mismatches.get(),
        last_backup_unix_ms,
        last_backup_age: last_backup_unix_ms.map(|at| runtime::ms(runtime::unix_ms().saturating_sub(at))),
        call_duration: counters.call_times.histogram(),
        calls_failed: counters.calls_failed.get(),
        calls_refused: counters.calls_refused.get(),
        request_memory_bytes: node.transport.budget.used_bytes() as u64,
        clients: node.transport.seats.clients().into(),
        clients_limit: node.transport.seats.clients_max.into(),
        clients_refused: node.transport.seats.refused.get(),
        shards: node.admin.shards.fresh_at(runtime::now()),
        ..replica.map(|replica| of_replica(node, &replica)).unwrap_or_default()
    }
}

fn writes(counters: &Counters) -> WriteCounts {
    WriteCounts {
        committed: counters.writes_committed.get(),
        conflict: counters.writes_conflicted.get(),
        rejected: counters.writes_rejected.get(),
        unknown: counters.writes_unknown.get(),
        overloaded: counters.writes_overloaded.get(),
        no_quorum: counters.writes_without_quorum.get(),
    }
}

fn of_replica(node: &NodeShared, replica: &Replica) -> Metrics {
    let (view, status) = (replica.store.view(), replica.raft().map(|raft| raft.status()));
    let applied_index = view.applied_index().0;
    let committed_index = status.as_ref().map_or(0, |status| status.committed).max(applied_index);
    let verdict = health::of(node);
    let has_quorum = verdict.quorum.is_none();
    let count = |table| {
        view.schema().table(table).and_then(|table| view.table(table.id)).map_or(0, |copy| copy.len())
    };
    let (checkpoints, last_checkpoint_duration) = replica.store.checkpoints();
    Metrics {
        checkpoints,
        last_checkpoint_duration,
        backup_failing: backup_health::problem(node, &view).is_some(),
        has_quorum,
        failures_tolerated: failures_tolerated(node, replica, &verdict).filter(|_| has_quorum),
        is_leader: replica.leads_a_majority(),
        term: status.map_or(0, |status| status.term),
        committed_index,
        applied_index,
        checkpoint_behind_entries: applied_index
            .saturating_sub(replica.store.checkpointed().map_or(0, |at| at.index)),
        members: view.system().members.len() as u64,
        peers: peers(node, replica, &view, committed_index),
        fsync_pending: replica.sync_pending_for().unwrap_or_default(),
        write_queue_bytes: replica.proposer.waiting_bytes() as u64,
        log_bytes: replica.log.size_bytes(),
        history_bytes: replica.store.history().bytes() as u64,
        oldest_view: runtime::ms(replica.held_views.oldest(&replica.store).map_or(0, |view| view.held_ms)),
        disk_free_bytes: replica.store.free_bytes(),
        disk_failed: replica.disk_failure().is_some(),
        tables: view.tables().count() as u64,
        records: view.tables().map(|copy| copy.len()).sum(),
        record_bytes: view.tables().map(|copy| copy.bytes()).sum(),
        largest_tables: largest_tables(&view),
        locks_held: count(LockRecord::TABLE),
        registrations: count(ServiceRecord::TABLE),
        is_home: shards::is_home(&view),
        ..Metrics::default()
    }
}

/// As in the status, but from what the members have said with their last probes.
fn failures_tolerated(node: &NodeShared, replica: &Replica, own: &Verdict) -> Option<u64> {
    let view = replica.store.view();
    let unreachable = node.membership.reachability.unreachable();
    let matrix = replica.matrix.borrow().clone();
    let is_fit = |id: NodeId| {
        if id == replica.node() {
            return own.why_unfit().is_none();
        }
        let runs = view.system().members.get(&id).is_some_and(|member| member.status != MemberStatus::Down);
        runs && !unreachable.contains(&id) && !matrix.is_unfit(id)
    };
    quorum::failures_tolerated(&replica.electorate(), &matrix, own.quorum.is_none(), is_fit).map(u64::from)
}

fn peers(node: &NodeShared, replica: &Replica, view: &View, committed: u64) -> Vec<PeerMetrics> {
    let (now, unreachable) = (runtime::now(), node.membership.reachability.unreachable());
    let leading = replica.raft().filter(|_| replica.is_leading());
    let contacts = leading.map(|raft| raft.last_contacts()).unwrap_or_default();
    let round_trips = replica.round_trips.lock().clone();
    let peer = |(id, member): (&NodeId, &Member)| PeerMetrics {
        name: member.name.clone(),
        reachable: !unreachable.contains(id),
        round_trip: round_trips.get(id).copied(),
        lag_entries: leading
            .map(|raft| committed.saturating_sub(raft.acknowledged_by(*id).map_or(0, |at| at.index))),
        last_contact: contacts.get(id).copied().flatten().map(|at| now.saturating_duration_since(at)),
    };
    view.system().members.iter().filter(|(id, _)| **id != replica.node()).map(peer).collect()
}

fn largest_tables(view: &View) -> Vec<TableMetrics> {
    let mut tables: Vec<_> = view.tables().map(|copy| (limit_ratio(copy), copy)).collect();
    // Below half of its limit a table competes by its size.
    let urgency = |ratio: Option<f64>| ratio.filter(|ratio| *ratio >= 0.5).map(f64::to_bits);
    tables.lean_sort_by_key(|(ratio, copy)| Reverse((urgency(*ratio), copy.bytes())));
    let shown = tables.into_iter().take(METERED_TABLES_MAX).map(|(limit_ratio, copy)| TableMetrics {
        name: copy.def().name.clone(),
        records: copy.len(),
        bytes: copy.bytes(),
        limit_ratio,
    });
    shown.collect()
}

fn limit_ratio(copy: &TableView) -> Option<f64> {
    let options = &copy.def().options;
    let used = [(copy.len(), options.records_max), (copy.payload_bytes(), options.bytes_max)];
    used.into_iter().filter_map(|(used, limit)| Some(used as f64 / limit?.max(1) as f64)).reduce(f64::max)
}
