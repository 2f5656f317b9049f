//! Asks all members, and turns their answers into the facts of the rules.

use std::collections::BTreeSet;
use std::sync::Arc;

use litemap::LiteMap;
use tabularaft_engine::base::concurrent::join_all;
use tabularaft_engine::base::runtime;
use tabularaft_engine::replica::copy_sources::Source;
use tabularaft_engine::replica::member_survey::MemberSurvey;
use tabularaft_engine::replica::{Replica, waiting};
use tabularaft_engine::rpc::client::KnownMember;
use tabularaft_engine::rpc::message::{Description, Presence};
use tabularaft_engine::voters::Voters;
use tabularaft_schema::__private::LeanCollect;
use tabularaft_schema::{NodeId, NodeName};
use tabularaft_store::{Member, MemberStatus, Position, View};

use super::member_report::{DESCRIBE_MS, Descriptions, MemberReport, describe_all};
use crate::membership::changes::join_peer::JoinPeer;
use crate::membership::roster::advice_report::AdviceReport;
use crate::membership::roster::details::{self, Reported};
use crate::membership::roster::placement;
use crate::membership::rules::cluster_facts::{
    Attendance, ClusterFacts, MemberFacts, MemberFault, TableFacts,
};
use crate::membership::rules::{advising, voting};
use crate::membership::standing::ending::{Ending, OtherHistory};
use crate::membership::standing::node_standing::NodeStanding;
use crate::node::shared::NodeShared;

/// The answers of all members to one request for the status.
pub(in crate::admin) struct RollCall<'a> {
    pub(in crate::admin) replica: &'a Replica,
    pub(in crate::admin) descriptions: Descriptions,
    pub(in crate::admin) reports: Vec<Reported>,
    /// Taken after the answers, so that the view of a leader has every entry of the former leaders.
    pub(super) view: Arc<View>,
    /// Of this node's calls to the members that have not described themselves.
    pub(super) errors: LiteMap<NodeId, String>,
    further_answers: LiteMap<NodeId, FurtherAnswer>,
    own_ending: Option<Ending>,
}

enum FurtherAnswer {
    /// From a member that has described itself, and whose report has not arrived.
    Presence(Presence),
    /// The node of another cluster at the member's address has the member's name.
    Namesake,
}

impl<'a> RollCall<'a> {
    pub(in crate::admin) async fn take(node: &NodeShared, replica: &'a Arc<Replica>) -> Self {
        let ((descriptions, errors), reports) =
            futures::join!(describe_all(replica), details::of_all(node, replica, DESCRIBE_MS));
        let mut call = Self {
            replica,
            descriptions,
            reports,
            view: replica.store.view(),
            errors,
            further_answers: LiteMap::new(),
            own_ending: NodeStanding::with(node, Some(replica)).ending,
        };

        let questions: Vec<_> =
            replica.peers.members().into_iter().map(|member| call.ask_further(node, member)).collect();
        call.further_answers = join_all(questions).await.into_iter().flatten().lean_collect();
        call
    }

    async fn ask_further(&self, node: &NodeShared, member: KnownMember) -> Option<(NodeId, FurtherAnswer)> {
        let answer = match self.descriptions.get(&member.id)? {
            MemberReport::Description(_) if self.standing(member.id).is_none() => {
                let presence = self.replica.peers.presence_at(&member, DESCRIBE_MS).await?;
                self.replica.member_disks.note(presence.node, !presence.diskless);
                FurtherAnswer::Presence(presence)
            }
            MemberReport::OtherCluster(_) => {
                let peer = JoinPeer::of(&member.address);
                let name =
                    runtime::within(runtime::ms(DESCRIBE_MS), peer.answering_name(node)).await?.ok()??;
                (name == member.name).then_some(FurtherAnswer::Namesake)?
            }
            _ => return None,
        };
        Some((member.id, answer))
    }

    pub(super) fn member(&self, node: NodeId) -> Option<&Member> {
        self.view.system().members.get(&node)
    }

    pub(in crate::admin) fn report(&self, node: NodeId) -> Option<&Reported> {
        let name = &self.member(node)?.name;
        self.reports.iter().find(|report| report.details.name == *name)
    }

    pub(super) fn standing(&self, node: NodeId) -> Option<&AdviceReport> {
        self.report(node)?.standing.as_ref()
    }

    pub(super) fn description(&self, node: NodeId) -> Option<&Description> {
        self.descriptions.get(&node)?.description()
    }

    pub(super) fn backup_source(&self, node: NodeId) -> Option<&Description> {
        self.descriptions.get(&node)?.backup_source()
    }

    /// The side for which this node has stopped, if the node is stopped for its old files.
    pub(super) fn other_history(&self) -> Option<OtherHistory> {
        self.own_ending.as_ref()?.other_history()
    }

    /// Whether this peer is stopped for its old files.
    pub(super) fn has_old_files(&self, node: NodeId) -> bool {
        node != self.replica.node() && self.report(node).is_some_and(|report| report.is_stopped_for_old_files)
    }

    fn presence(&self, node: NodeId) -> Option<&Presence> {
        match self.further_answers.get(&node)? {
            FurtherAnswer::Presence(presence) => Some(presence),
            FurtherAnswer::Namesake => None,
        }
    }

    pub(in crate::admin) fn facts(&self) -> ClusterFacts {
        let electorate = self.replica.electorate();

        // Only the member that a joiner has asked knows that the joiner has lost its id.
        let reported =
            self.reports.iter().flat_map(|report| &report.standing).flat_map(|it| &it.lost_members);
        let without_data: BTreeSet<_> = electorate.gone.iter().chain(reported).copied().lean_collect();

        let members = self.view.system().members.iter();
        let mut facts = ClusterFacts {
            asked: self.replica.node(),
            is_on_old_files: self.other_history().is_some(),
            of_other_protocol: members
                .clone()
                .map(|(node, _)| *node)
                .filter(|it| self.has_other_protocol(*it))
                .collect(),
            leader: None,
            voters: Voters::of_addresses(&electorate.sets),
            voters_max: self.replica.config.voters_max as usize,
            members: members.map(|(node, member)| self.member_facts(*node, member, &without_data)).collect(),
            tables: LiteMap::new(),
            has_waiting_table: false,
            stays_leaderless: false,
        };

        facts.leader = self.leader(&facts);
        for member in &mut facts.members {
            member.fault = self.fault(member.node, facts.leader.is_some());
        }

        let reporters = facts.members.iter().filter(|it| facts.leader.is_none_or(|leader| leader == it.node));
        let mut waiting = reporters.filter_map(|it| self.report(it.node)).flat_map(|report| &report.waiting);
        facts.has_waiting_table = waiting.any(|table| !table.lacks_room);

        self.add_stuck_members(&mut facts);

        // A sound cluster needs no advice, and may have many tables.
        if facts.has_waiting_table || advising::advice(&facts).is_some() {
            self.add_tables(&mut facts);
        }
        facts
    }

    fn member_facts(&self, node: NodeId, member: &Member, without_data: &BTreeSet<NodeId>) -> MemberFacts {
        let report = self.report(node);
        let attendance = match self.descriptions.get(&node) {
            _ if self.has_old_files(node) => Attendance::OnOldFiles,
            Some(MemberReport::Description(_)) => Attendance::Running,
            _ if matches!(self.further_answers.get(&node), Some(FurtherAnswer::Namesake)) => {
                Attendance::InOtherCluster
            }
            Some(MemberReport::Gone | MemberReport::OtherCluster(_)) => Attendance::Stopped,
            Some(MemberReport::Nothing) if without_data.contains(&node) => Attendance::WithoutData,
            _ if report.is_some_and(|report| report.is_damaged) => Attendance::Stopped,
            Some(MemberReport::Nothing) => Attendance::Starting,
            Some(
                MemberReport::OtherId(_)
                | MemberReport::Incompatible
                | MemberReport::OtherProtocol
                | MemberReport::Unreachable,
            )
            | None => Attendance::Unreachable,
        };

        let presence = self.presence(node);
        let reported_last =
            report.and_then(|it| Some(Position::new(it.details.last_log_term?, it.details.last_log_index?)));
        let last = reported_last.or_else(|| presence?.last);
        // A description names only the applied index. With term 0, a backup never counts as newer than a survivor's log.
        let described_applied = self.description(node).map(|description| {
            last.filter(|last| last.index == description.applied.0)
                .unwrap_or(Position::new(0, description.applied.0))
        });
        let is_out_of_raft =
            report.is_some_and(|it| it.is_out_of_raft) || presence.is_some_and(|it| it.crash_recovering);

        MemberFacts {
            node,
            attendance,
            may_vote: member.may_vote && placement::why_incomplete(&self.view, node).is_none(),
            is_disposable: self.view.system().is_disposable(node),
            is_in_raft: attendance == Attendance::Running && !is_out_of_raft,
            has_disk: self.replica.member_disks.has_disk(node),
            last,
            applied: self.standing(node).and_then(|standing| standing.applied).or(described_applied),
            fault: None,
            // Nothing is asked of a member whose report is missing.
            gives_advice: self.standing(node).is_some(),
            can_merge_restore: self.standing(node).is_some(),
            may_answer_leader: false,
            awaits_disk: self.standing(node).is_some_and(|standing| standing.awaits_disk),
            awaits_newer_log: self.standing(node).is_some_and(|standing| standing.awaits_newer_log),
            lacks_room: report.is_some_and(|report| report.room_warnings().next().is_some()),
        }
    }

    /// A leader counts as heard for `election_ms` after its majority has ended, so the members' words are checked.
    fn leader(&self, facts: &ClusterFacts) -> Option<NodeId> {
        let leader = facts.running().filter_map(|member| self.leader_named_by(member.node)).find(
            |leader| match facts
                .members
                .iter()
                .find(|member| member.node == *leader)
                .map(|member| member.attendance)
            {
                Some(Attendance::Running) => self.leader_named_by(*leader) == Some(*leader),
                Some(Attendance::Unreachable) | None => true,
                Some(_) => false,
            },
        )?;

        // Voters that this node does not reach may still reach another leader.
        let has_majority = facts.is_majority(|it| {
            it.runs() || (it.attendance == Attendance::Unreachable && leader != facts.asked)
        });
        let knows_voters = facts.running().all(|it| it.last <= self.replica.last_position());
        (has_majority || !knows_voters).then_some(leader)
    }

    fn leader_named_by(&self, node: NodeId) -> Option<NodeId> {
        match self.standing(node) {
            Some(standing) => standing.leader,
            None => self.presence(node)?.leads.then_some(node),
        }
    }

    fn fault(&self, node: NodeId, has_leader: bool) -> Option<MemberFault> {
        let report = self.report(node).filter(|_| !self.has_old_files(node))?;
        if report.is_damaged {
            return Some(MemberFault::Damaged);
        }

        report.details.last_error.as_ref()?;
        let standing = report.standing.as_ref()?;
        // Without a leader no rejoin can succeed. A node whose former id is refused cannot tell whether there is one.
        let is_refused = self.descriptions.values().any(|report| matches!(report, MemberReport::Nothing));
        if standing.fails_to_rejoin && !has_leader && !(node == self.replica.node() && is_refused) {
            return None;
        }
        Some(if standing.lacks_files { MemberFault::MissingFiles } else { MemberFault::Passing })
    }

    fn add_tables(&self, facts: &mut ClusterFacts) {
        let members = self.replica.peers.members().into_iter();
        let sources = members
            .map(|member| Source { description: self.description(member.id).cloned().map(Box::new), member });
        let survey = MemberSurvey(sources.collect());
        let holders = waiting::awaited_holders(self.replica);

        for table in self.view.schema().tables().filter(|table| !table.def.options.local_content) {
            let awaited = holders
                .get(&table.id)
                .and_then(|holder| Some(holder.with_member(self.id_of(holder.member())?)));
            let table_facts = TableFacts {
                copies: survey.placement(self.replica, table),
                is_restorable: table.def.name.check_not_reserved().is_ok() && !table.def.options.owned,
                is_read_only: table.def.options.read_only,
                awaited,
            };
            facts.tables.insert(table.id, table_facts);
        }
    }

    fn id_of(&self, name: &NodeName) -> Option<NodeId> {
        self.view.system().member_named(name).map(|(id, _)| id)
    }

    /// Why a member has no vote, or what is known about its absence.
    pub(in crate::admin) fn note_on(&self, node: NodeId, facts: &ClusterFacts) -> Option<String> {
        let member = self.member(node)?;
        let is_member_here = self.replica.removal().is_none();
        let note = match facts.members.iter().find(|it| it.node == node)?.attendance {
            Attendance::WithoutData if is_member_here => "it runs without the data of this member",
            Attendance::Running if member.draining => {
                "it is drained; `store-admin node undrain` on that node ends the drain"
            }
            Attendance::Running if self.view.system().is_disposable(node) => "it is disposable",
            _ if self.view.system().is_disposable(node) => {
                "it is disposable, so the leader removes it once it is down"
            }
            _ if self.is_incompatible(node) => "it refuses the connections of this node",
            Attendance::Stopped | Attendance::Unreachable if member.status == MemberStatus::Down => {
                "it is down"
            }
            // Why a learner has no vote would read as the reason for its absence.
            Attendance::Stopped | Attendance::Unreachable => return None,
            _ if facts.votes(node) => return None,
            _ if member.may_vote && !facts.is_majority(MemberFacts::runs) => {
                "no member gets a vote until a majority of the voters answers"
            }
            _ => {
                let candidates = facts.candidates();
                let learner = candidates.iter().find(|candidate| candidate.node == node)?;
                let incomplete = placement::why_incomplete(&self.view, node).filter(|_| member.may_vote);
                return incomplete
                    .or_else(|| Some(voting::why_no_vote(learner, &candidates, facts.voters_max)));
            }
        };
        Some(note.to_owned())
    }
}
