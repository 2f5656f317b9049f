//! Starting openraft on a store and a log.

use std::sync::Arc;

use openraft::{Config, Raft, SnapshotPolicy};
use parking_lot::Mutex;
use tabularaft_store::log::RaftLog;
use tabularaft_store::{Position, Store};
use tokio::sync::watch;
use tracing::Instrument as _;

use super::abstention::Abstention;
use super::applied::AppliedSignals;
use super::busy_core::BusyCore;
use super::commit_lag::CommitLag;
use super::divergence::DivergenceCheck;
use super::handle::{RaftError, RaftHandle, failed};
use super::hearing::{HeardLeaders, MajorityWatch};
use super::leadership::{self, Leadership};
use super::log_filter::LogFilter;
use super::log_store::{LogStore, saved_vote};
use super::network::Network;
use super::pacing::Pacing;
use super::read_confirmation::ReadConfirmations;
use super::restored_log::RestoredLogCheck;
use super::snapshot::Offering;
use super::stall::{Decisions, StallWatch};
use super::state_machine::StateMachine;
use crate::base::runtime;
use crate::config::node::NodeConfig;
use crate::findings::Findings;
use crate::rpc::client::Peers;

/// What Raft needs to start.
pub(crate) struct RaftParts {
    pub(crate) node: u64,
    pub(crate) config: NodeConfig,
    pub(crate) store: Arc<Store>,
    pub(crate) log: RaftLog,
    pub(crate) peers: Arc<Peers>,
    pub(crate) offering: Offering,
    pub(crate) applied: AppliedSignals,
    pub(crate) leadership: watch::Sender<Leadership>,
    /// The end of the log, if the log should have every entry that this node has acknowledged.
    pub(crate) complete_until: Option<Position>,
    /// Whether this node starts elections; see [`RaftHandle::campaigns`].
    pub(crate) campaigns: bool,
    pub(crate) findings: Arc<Findings>,
    pub(crate) decisions: Decisions,
}

/// Starts Raft. The second value is the task that watches the leadership, for the caller to run.
pub(crate) async fn start(
    parts: RaftParts,
) -> Result<(RaftHandle, impl Future<Output = ()> + Send), RaftError> {
    let config = openraft_config(&parts.config, parts.campaigns).map_err(failed)?;
    let majority = MajorityWatch::new(&parts.config);
    let applied = parts.applied.index.subscribe();
    let divergence =
        DivergenceCheck::new(Arc::clone(&parts.store), parts.log.clone(), Arc::clone(&parts.findings));
    let voted = saved_vote(&parts.log).map_err(failed)?;
    let restored_log =
        RestoredLogCheck::new(parts.complete_until, voted.map_or(0, |vote| vote.leader_id.term));
    let counters = Arc::clone(parts.peers.counters());
    let mut log_store = LogStore::new(parts.log.clone(), Arc::clone(&counters));
    log_store.executor = parts.peers.runtimes().own.clone();
    let times = Arc::clone(&log_store.times);
    let pacing = Pacing::new(majority.clone(), runtime::ms(parts.config.heartbeat_ms));
    let network = Network {
        pacing: Arc::clone(&pacing),
        peers: Arc::clone(&parts.peers),
        findings: Arc::clone(&parts.findings),
        offering: parts.offering,
        majority: majority.clone(),
        streams: Arc::default(),
        deliveries: Arc::default(),
        abstention: Arc::new(Abstention::new(&parts.config)),
        times: Arc::clone(&times),
    };
    let runtimes = parts.peers.runtimes().clone();
    let state_machine =
        StateMachine::new(Arc::clone(&parts.store), parts.log.clone(), parts.applied, counters, runtimes)
            .of_node(parts.node);
    let applying = Arc::clone(&state_machine.activity);

    let starting = Raft::new(parts.node, Arc::new(config), network.clone(), log_store, state_machine);
    let log = LogFilter::of_this_task();
    // The spans of openraft's tasks would otherwise keep the caller's span open.
    let root = tracing::debug_span!(target: "openraft", parent: None, "raft");
    let raft = log.around(starting.instrument(root)).await.map_err(failed)?;
    let metrics = raft.metrics();
    majority.begin(metrics.clone());
    let stalls = StallWatch {
        metrics: metrics.clone(),
        deliveries: Arc::clone(&network.deliveries),
        store: parts.store,
        log: parts.log.clone(),
        decisions: parts.decisions,
        applying,
        hung_after: parts.config.hung_after(),
        waits: Mutex::default(),
    };
    let watch = leadership::watch(raft.clone(), parts.peers, parts.leadership, applied);
    let lag_window = runtime::ms(parts.config.write_timeout_ms.max(parts.config.election_ms));
    let handle = RaftHandle {
        confirmations: ReadConfirmations::new(raft.clone(), network.clone()),
        busy_core: Arc::new(BusyCore::new(parts.log, parts.config.hung_after())),
        raft,
        log,
        metrics,
        may_campaign: Arc::new(parts.campaigns.into()),
        findings: parts.findings,
        heard: HeardLeaders::default(),
        refused_snapshot: Arc::default(),
        lag: Arc::new(Mutex::new(CommitLag::new(lag_window))),
        divergence: Arc::new(divergence),
        restored_log: Arc::new(restored_log),
        majority,
        network: Arc::new(network),
        stalls: Arc::new(stalls),
        times,
        pacing,
        placement: Arc::default(),
    };
    Ok((handle, watch))
}

fn openraft_config(config: &NodeConfig, campaigns: bool) -> Result<Config, openraft::ConfigError> {
    let (election_timeout_min, election_timeout_max) = election_timeouts(config);
    Config {
        cluster_name: config.cluster_name.clone(),
        // How long a link waits for the answer to a heartbeat; `step_down` sends the heartbeats.
        heartbeat_interval: election_timeout_min - 1,
        enable_heartbeat: false,
        enable_tick: false,
        election_timeout_min,
        election_timeout_max,
        max_payload_entries: 1_024,
        // The sequencer has made batches already.
        api_batch_capacity: Some(1),
        // Snapshots are held views, taken when the log is to be purged up to a checkpoint, or a follower needs
        // one.
        snapshot_policy: SnapshotPolicy::Never,
        max_in_snapshot_log_to_keep: u64::MAX,
        enable_pre_vote: Some(true),
        // A leader's entries reach its followers before they are in its own log. A leader that was killed in
        // between must not resume its term: it would write other entries at indexes that its followers have
        // already filled.
        enable_leader_restore: Some(false),
        enable_elect: campaigns,
        // A leader must not stop because a follower has lost acknowledged entries. Crash rejoin
        // (`membership/standing/crash_rejoin.rs`) keeps such a follower from electing a leader that lacks them.
        allow_log_reversion: Some(true),
        ..Config::default()
    }
    .validate()
}

/// After each message a leader has a lease as long as the longest timeout, in which no follower votes for another
/// node. Only then does each follower's own timeout start, a random time between the two values. Together they
/// take at least `election_ms`, and at random up to a third more.
fn election_timeouts(config: &NodeConfig) -> (u64, u64) {
    let shortest = (config.election_ms / 3).max(config.heartbeat_ms + 1);
    (shortest, (config.election_ms - config.election_ms / 3).max(shortest + 1))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_hung_leader_is_waited_for_as_long_as_the_settings_say() {
        let config = NodeConfig { heartbeat_ms: 200, election_ms: 1_200, ..NodeConfig::default() };
        assert_eq!(election_timeouts(&config), (400, 800));
        let tight = NodeConfig { heartbeat_ms: 100, election_ms: 300, ..NodeConfig::default() };
        assert_eq!(election_timeouts(&tight), (101, 200));
        for config in [config, tight] {
            assert!(config.validate().is_ok());
            assert!(openraft_config(&config, true).is_ok());
        }
    }
}
