//! The members that the leader can count on when it changes the voters.

use std::collections::BTreeSet;

use tabularaft_engine::base::concurrent::join_all;
use tabularaft_engine::base::simulation::{self, Mutation};
use tabularaft_engine::raft::RaftHandle;
use tabularaft_engine::replica::Replica;
use tabularaft_engine::replica::copy_sources::Source;
use tabularaft_engine::rpc::client::KnownMember;
use tabularaft_schema::__private::LeanCollect;
use tabularaft_schema::{NodeId, TableId};
use tabularaft_store::{Member, View};

use super::presence::presence_of;
use crate::membership::roster::details;
use crate::membership::roster::placement;
use crate::membership::rules::voting::Candidate;

const ANSWER_MS: u64 = 1_000;

/// A joiner is a member for good once it has announced itself: before that it may return to its former state, and
/// its vote would be lost.
pub(super) fn is_announced(member: &Member) -> bool {
    member.start > 0 || simulation::has(Mutation::PromotedBeforeAnnounced)
}

/// The members that answer.
#[derive(Default)]
pub(super) struct Able {
    /// The voters that stay, and the learners that are fit to vote.
    pub(super) fit: BTreeSet<NodeId>,
    /// The voters that are about to stop.
    pub(super) stopping: BTreeSet<NodeId>,
}

impl Able {
    /// Those that a change of voters can count on. Voters that stop together count on each other: each runs until its
    /// vote is taken, and if they counted each other as missing, all would keep their votes.
    pub(super) fn agreeing(&self, is_for_stop: bool) -> BTreeSet<NodeId> {
        if is_for_stop { &self.fit | &self.stopping } else { self.fit.clone() }
    }
}

/// Whether one of these members does not say which program it runs. It would be no fit successor of this leader.
pub(super) async fn is_any_silent(replica: &Replica, nodes: &BTreeSet<NodeId>) -> bool {
    let members = replica.peers.members().into_iter().filter(|member| nodes.contains(&member.id));
    let asked =
        members.map(|member| details::of_other(replica, member, replica.config.patience_ms(ANSWER_MS)));

    join_all(asked).await.iter().any(|reported| reported.functions.is_none())
}

/// Whether the log allows this learner a vote.
pub(super) fn is_eligible(view: &View, node: NodeId) -> bool {
    let is_willing =
        view.system().members.get(&node).is_some_and(|member| member.may_vote && is_announced(member));
    is_willing && placement::why_incomplete(view, node).is_none()
}

pub(super) async fn able(replica: &Replica, raft: &RaftHandle) -> Able {
    let group = &raft.membership();
    let is_asked = |node: NodeId| {
        group.voters.contains(&node)
            || (group.learners.contains(&node) && is_eligible(&replica.store.view(), node))
    };
    let members = replica.peers.members().into_iter().filter(|member| is_asked(member.id));
    let asked = members.map(|member| async move {
        let node = member.id;
        let stops = node != replica.node() && stops(replica, &member).await?;
        let counts = group.voters.contains(&node) || (!stops && is_complete(replica, raft, member).await);
        counts.then_some((node, stops))
    });
    let mut able = Able::default();
    for (node, stops) in join_all(asked).await.into_iter().flatten() {
        let set = if stops { &mut able.stopping } else { &mut able.fit };
        set.insert(node);
    }
    able
}

/// Whether the member is about to stop; `None` if it cannot acknowledge entries.
async fn stops(replica: &Replica, member: &KnownMember) -> Option<bool> {
    let purged = replica.log.bounds().purged;
    let presence =
        presence_of(replica, member.id, &member.address).await.filter(|its| !its.crash_recovering)?;
    replica.member_disks.note(member.id, !presence.diskless);
    let reported = details::of_other(replica, member.clone(), replica.config.patience_ms(ANSWER_MS)).await;
    // It acknowledges nothing until it has copied all tables, and refuses that while it has the last copy of one.
    let needs_snapshot = presence.last < purged;
    (!reported.is_out_of_raft && !needs_snapshot).then_some(presence.stopping)
}

/// Whether the learner has the newest log, and has loaded every table.
async fn is_complete(replica: &Replica, raft: &RaftHandle, member: KnownMember) -> bool {
    if !raft.has_newest_log(member.id, &replica.config).await {
        return false;
    }
    let held: BTreeSet<TableId> = Source::ask(replica, member).await.loaded().lean_collect();
    let has_all = replica.store.view().schema().tables().all(|table| held.contains(&table.id));
    has_all || simulation::has(Mutation::VoteWithoutTables)
}

/// Whether this learner may take the vote of another member.
pub(super) fn is_spare(view: &View, node: NodeId) -> bool {
    let member = view.system().members.get(&node);
    member.is_some_and(|member| member.status.is_active() && !member.draining) && is_eligible(view, node)
}

/// All members in the Raft group.
pub(super) fn candidates(
    replica: &Replica,
    raft: &RaftHandle,
    is_able: impl Fn(NodeId) -> bool,
) -> Vec<Candidate> {
    let view = replica.store.view();
    let members = &view.system().members;
    let group = raft.membership();
    let zones: BTreeSet<_> = members.values().filter_map(Member::zone).lean_collect();

    let candidates = members.iter().filter(|(node, _)| group.has(**node)).map(|(&node, member)| {
        let leads = node == replica.node();
        Candidate {
            node,
            // The leader hands over before it loses its vote.
            may_vote: leads || (member.may_vote && !member.status.is_leaving()),
            votes: group.voters.contains(&node),
            is_able: is_able(node),
            leads,
            has_disk: replica.member_disks.has_disk(node),
            zone: zones.iter().position(|zone| Some(*zone) == member.zone()),
            ..Candidate::default()
        }
    });
    candidates.collect()
}
