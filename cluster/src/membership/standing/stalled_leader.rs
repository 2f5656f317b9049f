//! Lets a voter whose machine has crashed follow a leader that commits nothing without that voter.
//!
//! The usual rejoin needs a commit. The other voters may elect a leader and yet commit nothing, for example because one of
//! them keeps the outdated last copy of a table. The crashed voter then takes the leader's entries under its old id.
//!
//! # Invariants
//!
//! Each committed entry that the crashed voter has lost is in another voter's log. So the crashed voter votes only for a log
//! that is as up to date as the logs of all other voters were. It is no candidate until its own log is as up to date.

use std::sync::{Arc, Weak};
use std::time::Instant;

use tabularaft_engine::base::runtime;
use tabularaft_engine::error::StartError;
use tabularaft_engine::raft::{sync_log, vote_only_after};
use tabularaft_engine::replica::Replica;
use tabularaft_store::Position;

use super::crash_rejoin::{ASK_EVERY_MS, ask};
use super::crash_rejoin_decision::{LaggingMajority, last_of_other_voters};
use crate::node::shared::NodeShared;

/// How long the majority must stand still behind its leader. A sound follower catches up within milliseconds.
const STALLED_AFTER_MS: u64 = 5_000;

pub(super) enum MajorityState {
    /// The majority has advanced since the last round, or nothing shows that it lags.
    Working,
    /// The majority lags, and has not been seen to advance.
    Standing,
    Stalled(LaggingMajority),
}

/// Notices that a majority stays at one position.
#[derive(Default)]
pub(super) struct MajorityProgress {
    /// The position, and when the majority counts as stalled there.
    standstill: Option<(Option<Position>, Instant)>,
}

impl MajorityProgress {
    /// Takes the finding of each round of questions.
    pub(super) fn observe(&mut self, replica: &Replica, lagging: Option<LaggingMajority>) -> MajorityState {
        let before = self.standstill.take();
        let Some(lagging) = lagging else { return MajorityState::Working };

        let due = match before {
            Some((reached, due)) if reached == lagging.reached => due,
            _ => runtime::after(runtime::ms(replica.config.patience_ms(STALLED_AFTER_MS))),
        };
        self.standstill = Some((lagging.reached, due));

        match before {
            Some((reached, _)) if reached != lagging.reached => MajorityState::Working,
            _ if runtime::now() < due => MajorityState::Standing,
            _ => MajorityState::Stalled(lagging),
        }
    }
}

/// Starts Raft, and ends the recovery from the crash once this node's log has reached `required`.
pub(super) async fn follow(node: Arc<NodeShared>, replica: Arc<Replica>, required: Option<Position>) {
    tracing::info!("the leader commits nothing without this node, so this node follows under its old id");
    if let Err(error) = start_raft(&node, &replica, required).await {
        tracing::error!(%error, "raft did not start");
        return;
    }
    replica.announce();

    // The wait may take long: this task must not keep a node alive that is no longer used.
    let weak_node = Arc::downgrade(&node);
    let weak_replica = Arc::downgrade(&replica);
    drop((node, replica));
    let Some(replica) = catch_up(&weak_replica, required).await else { return };
    if let Err(error) = sync_log(&replica.log).await {
        tracing::error!(%error, "the log was not synced, so this node still counts as crashed");
        return;
    }
    let (Some(node), Some(raft)) = (weak_node.upgrade(), replica.raft()) else { return };

    // Only now: a process that ends before this point must begin as a crashed voter again.
    node.storage.clear_crash();
    replica.findings.note_recovery();
    raft.campaigns(true);
}

async fn start_raft(
    node: &Arc<NodeShared>,
    replica: &Arc<Replica>,
    required: Option<Position>,
) -> Result<(), StartError> {
    // Restored files may lack votes too. Each elected leader has put an entry of its term into its log.
    let term = required.map_or(0, |last| last.term);
    let voted = vote_only_after(&replica.log, replica.node(), term).await;
    voted.map_err(|error| StartError::Raft(error.to_string()))?;

    // Before Raft answers its first message.
    replica.findings.require_log(required);
    node.start_raft(replica, false).await
}

/// Waits until this node's log has reached `required`. `None` if the replica ends first.
async fn catch_up(replica: &Weak<Replica>, mut required: Option<Position>) -> Option<Arc<Replica>> {
    loop {
        runtime::sleep(runtime::ms(ASK_EVERY_MS)).await;
        let replica = replica.upgrade()?;
        if replica.last_position() >= required {
            return Some(replica);
        }

        // The leader's machine may crash too. Entries that no voter has any more must not prevent every election.
        if let Some(last) = last_of_other_voters(replica.node(), &ask(&replica).await) {
            required = required.min(Some(last));
            replica.findings.require_log(required);
        }
    }
}
