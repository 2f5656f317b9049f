//! Lets a voter whose machine has crashed help a leader that commits nothing without that voter.
//!
//! The usual rejoin needs a commit. The other voters may elect a leader and yet commit nothing, for example because one of
//! them keeps the outdated last copy of a table. The crashed voter then takes the leader's entries under its old id.
//!
//! # Invariants
//!
//! The voter has no part in elections until it has applied as much as any voter's log had after the crash. That covers all
//! that the voter may have acknowledged and lost.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Instant;

use tabularaft_engine::base::runtime;
use tabularaft_engine::replica::Replica;
use tabularaft_store::Position;

use super::crash_rejoin_decision::LaggingMajority;
use crate::node::shared::NodeShared;

/// How long the majority must stand still behind its leader. A sound follower catches up within milliseconds.
const STALLED_AFTER_MS: u64 = 5_000;

/// Notices that a majority stays at one position.
#[derive(Default)]
pub(super) struct MajorityProgress {
    /// The position, and when the majority counts as stalled there.
    standstill: Option<(Option<Position>, Instant)>,
}

impl MajorityProgress {
    /// Takes each round's finding, and returns the finding once the majority has stalled.
    pub(super) fn stalled(
        &mut self,
        replica: &Replica,
        lagging: Option<LaggingMajority>,
    ) -> Option<LaggingMajority> {
        let before = self.standstill.take();
        let lagging = lagging?;

        let due = match before {
            Some((reached, due)) if reached == lagging.reached => due,
            _ => runtime::after(runtime::ms(replica.config.patience_ms(STALLED_AFTER_MS))),
        };
        self.standstill = Some((lagging.reached, due));
        (runtime::now() >= due).then_some(lagging)
    }
}

/// Starts Raft without a vote, and gives the vote back once this node has applied `others_last`.
pub(super) async fn help(node: Arc<NodeShared>, replica: &Arc<Replica>, others_last: Option<Position>) {
    tracing::info!("the leader commits nothing without this node, which follows now and does not vote yet");
    // Before Raft answers its first message.
    replica.crash_state.withholds_vote.store(true, Ordering::Release);
    if let Err(error) = node.start_raft(replica, false).await {
        tracing::error!(%error, "raft did not start");
        return;
    }
    replica.announce();

    // The wait may take long: this task must not keep a node alive that is no longer used.
    let weak_node = Arc::downgrade(&node);
    drop(node);
    let mut applied = replica.applied.clone();
    while replica.store.view().applied() < others_last {
        if applied.changed().await.is_err() {
            return;
        }
    }

    // Only now: a process that ends before this point must begin as a crashed voter again.
    let (Some(node), Some(raft)) = (weak_node.upgrade(), replica.raft()) else { return };
    node.storage.clear_crash();
    replica.crash_state.withholds_vote.store(false, Ordering::Release);
    raft.campaigns(true);
}
