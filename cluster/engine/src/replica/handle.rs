//! The replica: its parts, and how they start.

use std::collections::BTreeSet;
use std::sync::atomic::AtomicBool;
use std::sync::{Arc, OnceLock};
use std::time::{Duration, Instant};

use litemap::LiteMap;
use parking_lot::Mutex;
use tabularaft_schema::{NodeId, NodeName, TableId, TableName};
use tabularaft_store::log::RaftLog;
use tabularaft_store::{Incarnation, Position, Store, View};
use tokio::sync::{mpsc, watch};

use super::held_views::HeldViews;
use super::progress::{Loading, Rewriting};
use crate::base::clocks::Clocks;
use crate::base::handover::chained;
use crate::base::runtime;
use crate::base::runtime::Boxed;
use crate::base::runtimes::Tasks;
use crate::config::node::NodeConfig;
use crate::error::{StartError, WriteError};
use crate::findings::Findings;
use crate::raft::{
    AppliedSignals, Decisions, Hearing, Leadership, Offering, RaftHandle, RaftParts, ScopeSignals,
    StoredVoters,
};
use crate::replica::read_index::ReadIndex;
use crate::rpc::client::Peers;
use crate::rpc::leader::LeaderClient;
use crate::rpc::learned_addresses::NodeAddress;
use crate::rpc::matrix::Matrix;
use crate::rpc::message::Electorate;
use crate::transfer::Digests;
use crate::transfer::view_leases::ViewLeases;
use crate::write::hot::HotRecords;
use crate::write::member_disks::MemberDisks;
use crate::write::{
    EFFECTS_BYTES_MAX, LockClient, Proposer, ProposerParts, Rules, Sequencer, SharedVoterSpace, Unconfirmed,
    Work,
};

/// Batches that may wait for the sequencer.
const WORK_WAITING_MAX: usize = 1_024;
/// Views that are held for copies at once.
const COPIES_MAX: usize = 8;
/// How long a majority may take to confirm its leader.
const PROOF_TIMEOUT: Duration = Duration::from_millis(700);

/// The store and the log of one incarnation.
pub struct Opened {
    pub store: Arc<Store>,
    pub log: RaftLog,
    /// Notifies when a checkpoint was written, and when the store or the log has failed.
    pub storage: watch::Receiver<()>,
    pub incarnation: Incarnation,
    /// The machine crashed since the last incarnation: what was only written to its page cache may be gone.
    pub machine_crashed: bool,
}

/// A running store, and Raft once this node may participate in it.
pub struct Replica {
    pub name: NodeName,
    pub incarnation: Incarnation,
    /// Where peers reach this node.
    pub advertise: String,
    pub config: NodeConfig,
    pub store: Arc<Store>,
    pub log: RaftLog,
    /// Signals that a checkpoint was written, or that store or log have failed.
    pub storage: watch::Receiver<()>,
    pub peers: Arc<Peers>,
    pub sources: Arc<ViewLeases>,
    pub held_views: HeldViews,
    /// See `drain_order` in `membership/roster/details.rs`.
    pub drained_at: Mutex<Option<u64>>,
    /// Tells the sequencer how much it may accept for the disk.
    pub voter_space: SharedVoterSpace,
    pub clocks: Arc<Clocks>,
    pub(crate) digests: Digests,
    pub loading: Loading,
    pub rewriting: Rewriting,
    /// The tables whose owner cleanup this incarnation has awaited, so that each table is scanned only once.
    pub(super) awaited_cleanups: Mutex<BTreeSet<TableId>>,
    pub proposer: Proposer,
    /// Set if writes of an earlier incarnation in this process may be on their way, until this incarnation is announced.
    pub awaits_announcement: AtomicBool,
    /// Held until a write of local content has ended, also if its caller has gone.
    pub(super) local_writes: Arc<tokio::sync::Mutex<()>>,
    /// Whether this incarnation, as a leader, has accepted a change of the application's records or tables.
    pub has_accepted_writes: Arc<AtomicBool>,
    pub hot_records: Arc<HotRecords>,
    pub work: mpsc::Sender<Work>,
    pub leadership: watch::Receiver<Leadership>,
    pub applied: watch::Receiver<u64>,
    /// See [`AppliedSignals::system`].
    pub system_applied: watch::Receiver<u64>,
    pub scope_signals: ScopeSignals,
    /// The newest applied entry that had to be synced.
    pub last_synced: Arc<Mutex<Option<Position>>>,
    pub findings: Arc<Findings>,
    /// Empty while the node must not vote, see `membership/standing/crash_rejoin.rs`.
    raft: OnceLock<(RaftHandle, ReadIndex)>,
    /// What [`Replica::start_raft`] starts Raft with; taken once.
    idle: Mutex<Option<Idle>>,
    pub tasks: Tasks,
    /// Set before Raft is stopped on purpose.
    pub(super) is_pausing: AtomicBool,
    /// Held by the leader while it changes the members: nodes join and leave one at a time. It has the time at which
    /// the request arrived, for each member that this node has admitted.
    pub membership: tokio::sync::Mutex<LiteMap<NodeName, Instant>>,
    pub member_disks: Arc<MemberDisks>,
    /// The voters that the files named at the start. Set by [`Replica::replay`], and empty after a join.
    pub stored_voters: OnceLock<StoredVoters>,
    /// The last start of this node that its files had announced. Set with `stored_voters`.
    pub former_start: OnceLock<u64>,
    /// Members whose ids are lost: other nodes run at their addresses, so they will not return under these ids.
    pub lost_members: Mutex<BTreeSet<NodeId>>,
    /// The reports of the failure detectors.
    pub matrix: watch::Sender<Matrix>,
    /// How long the last answered probe of each watched member took.
    pub round_trips: Mutex<LiteMap<NodeId, Duration>>,
}

struct Idle {
    applied: AppliedSignals,
    leadership: watch::Sender<Leadership>,
    work: mpsc::Receiver<Work>,
}

impl Replica {
    /// Serves local reads from now on; nothing of Raft runs until [`Replica::start_raft`].
    pub fn open(name: NodeName, config: NodeConfig, opened: Opened, peers: Arc<Peers>) -> Arc<Self> {
        let Opened { store, log, storage, incarnation, .. } = opened;
        store.guard_leases_below(
            4 * super::working_space::WorkingSpace::of(&config, store.capacity_bytes()).bytes,
        );
        let at = store.view().applied().map_or(0, |position| position.index);
        let applied_tx = AppliedSignals::at(at);
        let applied = applied_tx.index.subscribe();
        let (leadership_tx, leadership) = watch::channel(Leadership::UNKNOWN);
        let findings = Arc::<Findings>::default();
        let (work, waiting) = mpsc::channel(WORK_WAITING_MAX);
        let (proposer, proposing) = Proposer::new(ProposerParts {
            incarnation,
            findings: Arc::clone(&findings),
            store: Arc::downgrade(&store),
            peers: Arc::clone(&peers),
            leadership: leadership.clone(),
            sequencer: work.clone(),
            applied: applied.clone(),
        });
        let leader = LeaderClient { peers: Arc::clone(&peers), leadership: leadership.clone() };
        let (hot_records, leasing) =
            HotRecords::new(LockClient { node: incarnation.node, leader, sequencer: work.clone() });
        let tasks = Tasks::new(peers.runtimes());
        tasks.spawn("proposer", peers.runtimes().woken_by_callers(proposing));
        tasks.spawn("row locks", peers.runtimes().woken_by_callers(leasing));
        Arc::new(Self {
            name,
            incarnation,
            advertise: peers.own_address().to_owned(),
            config,
            store,
            log,
            storage,
            sources: Arc::new(ViewLeases::new(COPIES_MAX, peers.runtimes().own.clone())),
            peers,
            held_views: HeldViews::default(),
            drained_at: Mutex::default(),
            voter_space: Arc::default(),
            clocks: Arc::default(),
            digests: Digests::default(),
            loading: Loading::default(),
            rewriting: Rewriting::default(),
            awaited_cleanups: Mutex::default(),
            proposer,
            awaits_announcement: AtomicBool::new(false),
            local_writes: Arc::default(),
            has_accepted_writes: Arc::default(),
            hot_records,
            work,
            leadership,
            applied,
            system_applied: applied_tx.system.subscribe(),
            scope_signals: applied_tx.scopes(),
            last_synced: Arc::clone(&applied_tx.last_synced),
            findings,
            raft: OnceLock::new(),
            idle: Mutex::new(Some(Idle { applied: applied_tx, leadership: leadership_tx, work: waiting })),
            tasks,
            is_pausing: AtomicBool::new(false),
            membership: tokio::sync::Mutex::default(),
            member_disks: Arc::default(),
            stored_voters: OnceLock::new(),
            former_start: OnceLock::new(),
            lost_members: Mutex::default(),
            matrix: watch::Sender::default(),
            round_trips: Mutex::default(),
        })
    }

    /// The last position in this node's log, or the last applied one if a crash has truncated the log before that.
    pub fn last_position(&self) -> Option<Position> {
        self.log.bounds().last.max(self.store.view().applied())
    }

    /// The end of the log, unless a machine crash may have shortened it, which `crash_rejoin` handles.
    pub fn complete_until(&self) -> Option<Position> {
        self.last_position().filter(|_| !self.findings.may_lack_entries())
    }

    /// Applies what is known to be committed, for a node that starts without Raft.
    pub fn replay(&self) -> Boxed<'_, Result<(), StartError>> {
        runtime::boxed(async move {
            let (store, log) = (Arc::clone(&self.store), self.log.clone());
            let replayed = runtime::blocking(move || crate::raft::replay(&store, &log)).await;
            let failed = |error: &dyn std::fmt::Display| StartError::Raft(error.to_string());
            let remembered = replayed.map_err(|error| failed(&error))?.map_err(|error| failed(&error))?;
            let _ = self.stored_voters.set(remembered);
            if let Some(start) = self.store.view().system().starts_of(self.node()).pop() {
                let _ = self.former_start.set(start);
            }
            Ok(())
        })
    }

    /// The voters, as far as this node knows them.
    pub fn electorate(&self) -> Electorate {
        let newest = || self.stored_voters.get().map(|known| known.newest.clone()).unwrap_or_default();
        let sets = self.raft().map_or_else(newest, RaftHandle::voter_sets);
        Electorate { last: self.last_position(), sets, gone: self.lost_members.lock().clone() }
    }

    /// Starts Raft, and the tasks that read from and write to it. False: it has been started before.
    pub fn start_raft(&self, campaigns: bool) -> Boxed<'_, Result<bool, StartError>> {
        runtime::boxed(async move {
            let Some(mut idle) = self.idle.lock().take() else { return Ok(false) };
            idle.applied.send_all(&self.store);
            let activity = Arc::default();
            let parts = RaftParts {
                node: self.node(),
                config: self.config.clone(),
                store: Arc::clone(&self.store),
                log: self.log.clone(),
                peers: Arc::clone(&self.peers),
                offering: Offering { sources: Arc::clone(&self.sources), address: self.advertise.clone() },
                applied: idle.applied,
                leadership: idle.leadership,
                complete_until: self.complete_until(),
                campaigns,
                findings: Arc::clone(&self.findings),
                decisions: Decisions::new(Arc::clone(&activity), &self.work),
            };
            let (raft, watching) =
                crate::raft::start(parts).await.map_err(|error| StartError::Raft(error.to_string()))?;
            if campaigns {
                raft.lead_if_alone().await.map_err(|error| StartError::Raft(error.to_string()))?;
            }
            let (read_index, answering) =
                ReadIndex::new(raft.clone(), self.leader(), self.applied.clone(), self.config.election_ms);
            let (unconfirmed, confirming) = Unconfirmed::channel(raft.clone());
            let sequencer = Sequencer {
                raft: raft.clone(),
                log: self.log.clone(),
                has_accepted_writes: Arc::clone(&self.has_accepted_writes),
                store: Arc::clone(&self.store),
                leadership: self.leadership.clone(),
                work: idle.work,
                rules: Rules {
                    record_bytes_max: u64::from(self.config.record_bytes_max),
                    effects_bytes_max: EFFECTS_BYTES_MAX,
                    is_local: false,
                },
                voter_space: Arc::clone(&self.voter_space),
                clocks: Arc::clone(&self.clocks),
                member_disks: Arc::clone(&self.member_disks),
                unconfirmed,
                activity,
                runtimes: self.peers.runtimes().clone(),
            };
            let _ = self.raft.set((raft, read_index));
            self.tasks.spawn("raft", watching);
            self.tasks.spawn("read index", answering);
            self.tasks.spawn("confirmations", chained(confirming));
            self.tasks.spawn("sequencer", chained(sequencer.run()));
            Ok(true)
        })
    }

    pub fn node(&self) -> NodeId {
        self.incarnation.node
    }

    /// This node's id, incarnation and address.
    pub fn own_address(&self) -> NodeAddress {
        let Incarnation { node, start } = self.incarnation;
        NodeAddress { node, start, address: self.advertise.clone() }
    }

    pub fn raft(&self) -> Option<&RaftHandle> {
        self.raft.get().map(|(raft, _)| raft)
    }

    /// The current term; 0 while this node is excluded from Raft.
    pub fn term(&self) -> u64 {
        self.raft().map_or(0, |raft| raft.status().term)
    }

    pub fn read_index(&self) -> Option<&ReadIndex> {
        self.raft.get().map(|(_, read_index)| read_index)
    }

    /// Records that the cluster has removed this node: it still serves reads, but rejects writes to replicated
    /// tables.
    pub fn note_removal(&self, reason: String) {
        let _ = self.findings.removal.set(reason);
    }

    pub fn removal(&self) -> Option<&str> {
        self.findings.removal.get().map(String::as_str)
    }

    /// Whether the entries that this node has applied are known to match the quorum's.
    pub(crate) fn matches_quorum(&self, known_term: u64) -> bool {
        self.raft().is_none_or(|raft| raft.matches_quorum(known_term, self.config.election_ms))
    }

    /// This node's contact with a leader within the election timeout.
    pub fn hearing(&self) -> Hearing {
        self.raft().map_or(Hearing::Silence, |raft| raft.hearing(self.config.election_ms))
    }

    /// A client for the current leader.
    pub fn leader(&self) -> LeaderClient {
        LeaderClient { peers: Arc::clone(&self.peers), leadership: self.leadership.clone() }
    }

    pub fn is_leading(&self) -> bool {
        self.leadership.borrow().is_leading()
    }

    /// As [`Replica::is_leading`], but false for a leader without a majority: none of its decisions is committed.
    pub fn leads_a_majority(&self) -> bool {
        self.is_leading() && self.raft().is_some_and(|raft| raft.has_majority(self.config.election_ms))
    }

    /// Asks a majority whether this node still leads.
    pub fn proves_leadership(&self) -> Boxed<'_, bool> {
        runtime::boxed(async move {
            let Some(raft) = self.raft().filter(|_| self.is_leading()) else { return false };
            matches!(
                runtime::within(self.config.patience(PROOF_TIMEOUT), raft.read_index()).await,
                Some(Ok(_))
            )
        })
    }

    pub fn table_id(&self, name: &TableName) -> Result<TableId, WriteError> {
        let id = self.store.view().schema().table(name.as_str()).map(|table| table.id);
        id.ok_or_else(|| WriteError::NoSuchTable(name.clone()))
    }

    /// Waits for a condition that only an applied entry can make true. False: time ran out, or Raft has stopped.
    pub async fn wait_until(&self, limit: Duration, holds: impl Fn(&View) -> bool) -> bool {
        let mut applied = self.applied.clone();
        matches!(runtime::within(limit, applied.wait_for(|_| holds(&self.store.read()))).await, Some(Ok(_)))
    }
}
