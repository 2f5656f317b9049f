//! Tells the members that answer from the members that work: a member works only if it acknowledges the leader's log.

use tabularaft_engine::base::simulation::{self, Mutation};
use tabularaft_engine::replica::awaited_holder::AwaitedHolder;
use tabularaft_engine::replica::waiting;
use tabularaft_schema::NodeId;

use super::member_report::MemberReport;
use super::roll_call::RollCall;
use crate::membership::roster::advice_report::LEADERLESS_MS;
use crate::membership::rules::cluster_facts::{Attendance, ClusterFacts, MemberFacts, MemberFault};

impl RollCall<'_> {
    /// Needs the leader, the other faults, and whether a table waits.
    pub(super) fn add_stuck_members(&self, facts: &mut ClusterFacts) {
        if simulation::has(Mutation::AnswersTakenForWork) {
            return;
        }
        facts.stays_leaderless = facts.leader.is_none() && self.has_long_had_no_leader();

        let mut members = std::mem::take(&mut facts.members);
        for member in &mut members {
            member.may_answer_leader = self.may_answer_leader(member, facts);
            if member.fault.is_none() && self.is_stuck(member, facts) {
                member.fault = Some(MemberFault::Stuck);
                member.is_in_raft = false;
            }
        }
        facts.members = members;

        // A leader counts the heartbeats of a stuck voter until a write has waited in vain.
        let has_stuck_voter = facts.members.iter().any(|it| facts.votes(it.node) && facts.is_stuck(it.node));
        let holders = self.outrun_holders(facts);
        let lacks_voter = facts.members.iter().any(|it| facts.votes(it.node) && !it.is_in_raft);
        let commits =
            |it: &MemberFacts| (it.is_in_raft && !holders.contains(&it.node)) || it.may_answer_leader;
        if (has_stuck_voter || (lacks_voter && !holders.is_empty())) && !facts.is_majority(commits) {
            facts.leader = None;
        }
    }

    /// The members that keep the outdated last copy of a table, and that this leader's log has outrun. They answer heartbeats,
    /// but take neither entries nor a snapshot.
    fn outrun_holders(&self, facts: &ClusterFacts) -> Vec<NodeId> {
        if !facts.has_waiting_table || facts.leader != Some(facts.asked) {
            return Vec::new();
        }
        let awaited = waiting::awaited_holders(self.replica);
        let purged = self.replica.log.bounds().purged;

        let is_holder = |node| {
            let name = self.member(node).map(|member| &member.name);
            awaited
                .values()
                .any(|holder| matches!(holder, AwaitedHolder::Outdated(_)) && Some(holder.member()) == name)
        };
        facts.running().filter(|it| it.last < purged && is_holder(it.node)).map(|it| it.node).collect()
    }

    /// The member's own error, or else the last error between the member and this node or the leader.
    pub(super) fn last_error_with(&self, node: NodeId) -> Option<String> {
        let own = self.report(node).and_then(|report| report.details.last_error.as_ref());
        let own = own.or_else(|| self.standing(node)?.why_stuck.as_ref());
        own.or_else(|| self.errors.get(&node)).cloned().or_else(|| self.error_at_leader(node))
    }

    pub(super) fn is_incompatible(&self, node: NodeId) -> bool {
        matches!(self.descriptions.get(&node), Some(MemberReport::Incompatible | MemberReport::OtherProtocol))
    }

    pub(super) fn has_other_protocol(&self, node: NodeId) -> bool {
        matches!(self.descriptions.get(&node), Some(MemberReport::OtherProtocol))
    }

    fn is_stuck(&self, member: &MemberFacts, facts: &ClusterFacts) -> bool {
        let fails_leader = self.error_at_leader(member.node).is_some();
        match member.attendance {
            // The process may be the member's successor, which is still joining.
            Attendance::Starting if member.is_disposable => false,
            Attendance::Running
                if self.standing(member.node).is_some_and(|standing| standing.why_stuck.is_some()) =>
            {
                true
            }
            // The holder of a waiting table refuses snapshots, and without a leader a crashed machine waits for the other
            // voters. Both have their own advice.
            Attendance::Running => {
                fails_leader && !facts.has_waiting_table && (member.is_in_raft || facts.leader.is_some())
            }
            Attendance::Starting => fails_leader || facts.stays_leaderless,
            _ => self.is_incompatible(member.node),
        }
    }

    /// A deposed leader may not know of its successor, so only the newest log speaks.
    fn error_at_leader(&self, node: NodeId) -> Option<String> {
        let newest_term = self.reports.iter().filter_map(|report| report.details.last_log_term).max();
        self.reports.iter().filter(|report| report.details.last_log_term == newest_term).find_map(|report| {
            let (_, error) =
                report.standing.as_ref()?.follower_errors.iter().find(|(follower, _)| *follower == node)?;
            Some(format!("it does not acknowledge the log of {}: {error}", report.details.name))
        })
    }

    fn may_answer_leader(&self, member: &MemberFacts, facts: &ClusterFacts) -> bool {
        let Some(leader) = facts.leader.filter(|_| member.attendance == Attendance::Unreachable) else {
            return false;
        };
        let heard = self.standing(leader).and_then(|standing| standing.heard_followers.as_ref());
        leader != facts.asked
            && (self.description(leader).is_none() || heard.is_some_and(|heard| heard.contains(&member.node)))
    }

    fn has_long_had_no_leader(&self) -> bool {
        let uptime_ms = self.report(self.replica.node()).and_then(|report| report.details.uptime_ms);
        uptime_ms >= Some(self.replica.config.patience_ms(LEADERLESS_MS))
            && !self.reports.iter().flat_map(|it| &it.standing).any(|its| its.had_leader)
    }
}
