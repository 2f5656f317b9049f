//! Tells the sequencer how much space a majority of the voters has. It refuses records for the disk before the volumes
//! are full, so that deletions still find space.

use std::sync::Arc;
use std::time::{Duration, Instant};

use litemap::LiteMap;
use tabularaft_engine::base::concurrent::join_all;
use tabularaft_engine::base::runtime;
use tabularaft_engine::replica::Replica;
use tabularaft_engine::replica::reconcile::{Next, Reconcile};
use tabularaft_engine::write::VoterSpace;
use tabularaft_schema::__private::LeanCollect;
use tabularaft_schema::NodeId;

use super::details::{self, Reported};

const ASK_MS: u64 = 500;
/// While the leader and a majority have this much free, the others are asked rarely, and only after changes.
const PLENTY_BYTES: u64 = 1 << 30;
const RARELY: Duration = Duration::from_secs(2);

/// A task of the leader. While a majority of the voters has space nothing is refused: one of them takes over.
#[derive(Default)]
pub(crate) struct FullVolumes {
    asked_at: Option<Instant>,
}

impl Reconcile for FullVolumes {
    const PAUSE_MS: u64 = 250;

    async fn reconcile(&mut self, replica: &Arc<Replica>) -> Next {
        let before = *replica.voter_space.lock();
        let own_bytes = replica.store.free_bytes().unwrap_or(u64::MAX);
        let has_plenty =
            |space: VoterSpace| !space.is_nearly_full && own_bytes.min(space.free_bytes_max) >= PLENTY_BYTES;
        if has_plenty(before) && self.asked_at.is_some_and(|at| runtime::now() < at + RARELY) {
            return Next::OnChange;
        }
        self.asked_at = Some(runtime::now());
        let space = ask_voters(replica).await;
        *replica.voter_space.lock() = space;
        match (before.is_nearly_full, space.is_nearly_full) {
            (false, true) => {
                tracing::warn!("the volumes are nearly full: tables on disk take only deletions")
            }
            (true, false) => tracing::info!("tables on disk take records again"),
            _ => {}
        }
        // Neither a refused request nor space that the operator makes is a change.
        if space.is_nearly_full {
            Next::Soon
        } else if has_plenty(space) {
            Next::OnChange
        } else {
            Next::At(runtime::now() + RARELY)
        }
    }
}

/// A voter that does not answer counts as one with space.
async fn ask_voters(replica: &Replica) -> VoterSpace {
    let voters = replica.voters();
    let own = replica.node();
    let is_asked = |node| node != own && voters.has(node);
    let others = replica.peers.members().into_iter().filter(|member| is_asked(member.id));
    let within_ms = replica.config.patience_ms(ASK_MS);
    let reports = join_all(others.map(|member| details::of_other(replica, member, within_ms))).await;
    let reports: LiteMap<NodeId, Reported> =
        reports.into_iter().filter_map(|report| Some((report.of?.node, report))).lean_collect();

    let has_space = |node| match node == own {
        true => !replica.is_nearly_full(),
        false => reports.get(&node).is_none_or(|report| !report.is_nearly_full),
    };
    let reported_bytes =
        |node| reports.get(&node).and_then(|report| report.details.disk_free_bytes).unwrap_or(u64::MAX);
    let free_bytes_with = |own_bytes| {
        let free_bytes = |node| if node == own { own_bytes } else { reported_bytes(node) };
        voters.reached_by_majority(|node| Some(free_bytes(node))).unwrap_or(own_bytes)
    };
    VoterSpace {
        is_nearly_full: !voters.is_unknown() && !voters.has_majority(has_space),
        free_bytes_min: free_bytes_with(0),
        free_bytes_max: free_bytes_with(u64::MAX),
    }
}
