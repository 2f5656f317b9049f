//! Which log entries are kept for copies: for a table that this node loads, and for nodes that copy all tables.
//!
//! ```text
//! unsafe: a long copy begins -> the log behind it is purged -> the copy cannot catch up, and begins again, for ever
//! safe:   ... -> the log is kept until the copy has caught up, has died, or is slower than the writers
//! ```

use std::ops::Range;
use std::time::{Duration, Instant};

use litemap::LiteMap;
use tabularaft_schema::__private::LeanCollect;
use tabularaft_schema::NodeId;

use super::Replica;
use crate::base::concurrent::join_all;
use crate::base::{logging, runtime};
use crate::raft::RaftHandle;
use crate::rpc::error::PeerError;
use crate::rpc::message::{Answer, Call};
use crate::transfer::outage::OUTAGE_MAX;
use crate::transfer::room::travelling_bytes;

/// A joiner that holds the log back is asked this often whether it still runs.
const ASK_AFTER: Duration = Duration::from_secs(2);
const ANSWER_MS: u64 = 1_000;

#[derive(Default)]
pub(super) struct LogRetention {
    /// The log index of the oldest copy of all tables, or after which a follower still catches up from such a copy.
    copied_at: Option<u64>,
    /// When each joiner that holds the log back has last answered, or has begun to hold it back.
    joiners: LiteMap<NodeId, Instant>,
}

impl LogRetention {
    /// The index after which a copy needs the log, if that is before `upto`, up to which the log would be purged.
    pub(super) async fn needed_after(
        &mut self,
        replica: &Replica,
        raft: &RaftHandle,
        upto: Option<u64>,
    ) -> Option<u64> {
        let purged = replica.log.bounds().purged.map_or(0, |purged| purged.index);
        let purgeable = purged..upto.unwrap_or(purged);

        let joining = self.needed_by_joiners(replica, raft, &purgeable).await;
        let copying = replica.sources.oldest().map(|at| at.0);
        let catching_up = self.copied_at.and_then(|at| Some(slowest_follower(replica, raft)?.max(at)));
        let catching_up = catching_up.filter(|at| upto.is_none_or(|upto| *at < upto));
        self.copied_at =
            [joining, copying, catching_up].into_iter().flatten().filter(|at| *at >= purged).min();

        let loading = replica.loading.log_hold();
        let needs = [self.copied_at, loading.map(|hold| hold.after.0)];
        let needed = needs.into_iter().flatten().filter(|at| purgeable.contains(at)).min()?;

        let bytes_max = log_bytes_max(replica, loading.map_or(0, |hold| hold.copy_bytes));
        if replica.log.size_bytes() <= bytes_max {
            return Some(needed);
        }
        logging::warn!(
            bytes_max,
            "the writers are faster than a copy of tables, which must begin again; slow them down, or raise log_keep_bytes"
        );
        self.copied_at = None;
        None
    }

    /// A joiner may copy from any member, and then gets the log from whichever voter leads. So every voter keeps the
    /// log from the joiner's admission on.
    async fn needed_by_joiners(
        &mut self,
        replica: &Replica,
        raft: &RaftHandle,
        purgeable: &Range<u64>,
    ) -> Option<u64> {
        let mut needs = needs_of_joiners(replica, raft);
        needs.retain(|_, needed| purgeable.contains(needed));

        let before = std::mem::take(&mut self.joiners);
        let asked = needs.keys().map(|&node| {
            let seen_at = before.get(&node).copied().unwrap_or_else(runtime::now);
            async move { Some((node, last_seen(replica, node, seen_at).await?)) }
        });
        self.joiners = join_all(asked).await.into_iter().flatten().lean_collect();

        self.joiners.keys().filter_map(|node| needs.get(node).copied()).min()
    }
}

/// The index after which each member that has not started yet needs the log. Empty on a learner.
fn needs_of_joiners(replica: &Replica, raft: &RaftHandle) -> LiteMap<NodeId, u64> {
    let view = replica.store.view();
    let mut needs = LiteMap::new_vec();
    for (&node, member) in &view.system().members {
        if member.start == 0 && replica.electorate().has(replica.node()) {
            let acknowledged = raft.acknowledged_by(node).map_or(0, |at| at.index);
            needs.insert(node, member.admitted_at.0.max(acknowledged));
        }
    }
    needs
}

/// When the joiner has last answered; `None` if it counts as dead.
async fn last_seen(replica: &Replica, node: NodeId, seen_at: Instant) -> Option<Instant> {
    if runtime::now() < seen_at + ASK_AFTER {
        return Some(seen_at);
    }
    let member = replica.peers.member(node)?;
    match replica.peers.call_within(&member, &Call::Details, replica.config.patience_ms(ANSWER_MS)).await {
        // A joiner has no incarnation while it copies. After a failed join the node runs under its former id.
        Ok(Answer::Details { of, .. }) => of.is_none_or(|of| of.node == node).then(runtime::now),
        Err(PeerError::Connect(error)) if error.says_process_is_gone() => None,
        _ => (runtime::now() < seen_at + replica.config.patience(OUTAGE_MAX)).then_some(seen_at),
    }
}

/// The lowest index that a follower has acknowledged, of those that answer this leader.
fn slowest_follower(replica: &Replica, raft: &RaftHandle) -> Option<u64> {
    let (now, timeout) = (runtime::now(), runtime::ms(replica.config.election_ms));
    let contacts = raft.last_contacts().into_iter();
    let answering =
        contacts.filter(|(_, at)| at.is_some_and(|at| now.saturating_duration_since(at) < timeout));
    answering.map(|(node, _)| raft.acknowledged_by(node).map_or(0, |at| at.index)).min()
}

/// Over a link that is faster than the writers, less is logged during a copy than the copy has. The factor of two is for
/// what the log adds to each write, and the settings for what the log holds without any copy.
fn log_bytes_max(replica: &Replica, loading_bytes: u64) -> u64 {
    let view = replica.store.view();
    let held_bytes: u64 = view.tables().map(|copy| travelling_bytes(copy.len(), copy.bytes())).sum();

    let space = replica.working_space();
    let parts =
        [held_bytes, loading_bytes, space.log_keep_bytes, space.checkpoint_bytes, space.segment_bytes];
    parts.into_iter().fold(0, u64::saturating_add).saturating_mul(2)
}
