//! Gathers the facts for which `rules::removal` asks the leader, and puts the rule's refusals into words.

use std::collections::BTreeSet;
use std::sync::Arc;

use tabularaft_engine::base::runtime::{self, Boxed};
use tabularaft_engine::base::text::joined;
use tabularaft_engine::error::WITHOUT_QUORUM;
use tabularaft_engine::raft::{RaftError, RaftHandle};
use tabularaft_engine::replica::Replica;
use tabularaft_engine::replica::member_survey::{MemberSurvey, learn_disks};
use tabularaft_engine::replica::reconcile::{Next, Reconcile};
use tabularaft_engine::voters::Voters;
use tabularaft_schema::__private::LeanCollect;
use tabularaft_schema::{CopyMode, NodeId, TableId};

use super::able::{Able, able, candidates, is_eligible};
use super::presence::is_alive_after_retries;
use super::vote_changes::{complete, voters_max};
use crate::membership::rules::removal::{
    Decision, Departure, Question, Refusal, RemovalFacts, Roster, Seat, TableCopies, VoteFacts, decide,
};
use crate::membership::rules::voting::Candidate;

/// The leader's examination of one departure.
pub(super) struct DepartureCheck<'a> {
    replica: &'a Replica,
    raft: &'a RaftHandle,
    facts: RemovalFacts,
    /// Empty until the rule has asked for the votes.
    able: Able,
    is_for_stop: bool,
}

/// A change of the voters that the rule allows.
pub(super) struct VoteChange {
    pub(super) wanted: BTreeSet<NodeId>,
    pub(super) able: Able,
    /// Whether the member that loses its vote is about to stop.
    pub(super) is_for_stop: bool,
}

impl<'a> DepartureCheck<'a> {
    pub(super) fn new(
        replica: &'a Replica,
        raft: &'a RaftHandle,
        going: NodeId,
        departure: Departure,
    ) -> Self {
        let system = Arc::clone(replica.store.view().system());
        let facts = RemovalFacts {
            hands_over: going == replica.node(),
            is_known: system.members.contains_key(&going) || system.removal(going).is_some(),
            ..RemovalFacts::new(going, departure)
        };
        Self { replica, raft, facts, able: Able::default(), is_for_stop: false }
    }

    /// For the leader's own departure. Another member tells the leader whether it stops.
    pub(super) fn for_stop(self, is_for_stop: bool) -> Self {
        Self { is_for_stop, ..self }
    }

    /// The part that needs no lock. A silent member takes seconds, for which no other change should wait.
    pub(super) async fn begin(&mut self) -> Result<(), RaftError> {
        if decide(&self.facts) == Decision::Ask(Question::Presence) {
            self.gather(Question::Presence).await?;
        }
        match decide(&self.facts) {
            Decision::Refused(refusals) => Err(self.refusal(&refusals)),
            Decision::Ask(_) | Decision::Granted(_) => Ok(()),
        }
    }

    /// `None`: the member has no vote to lose. The caller holds [`Replica::membership`], so that no other member goes meanwhile.
    pub(super) fn finish(mut self) -> Boxed<'a, Result<Option<VoteChange>, RaftError>> {
        runtime::boxed(async move {
            let grant = loop {
                match decide(&self.facts) {
                    Decision::Ask(question) => self.gather(question).await?,
                    Decision::Refused(refusals) => return Err(self.refusal(&refusals)),
                    Decision::Granted(grant) => break grant,
                }
            };

            self.warn_of(&grant.tables_at_risk);
            let Self { able, is_for_stop, .. } = self;
            Ok(grant.new_voters.map(|wanted| VoteChange { wanted, able, is_for_stop }))
        })
    }

    async fn gather(&mut self, question: Question) -> Result<(), RaftError> {
        match question {
            Question::Presence => self.facts.runs = Some(runs(self.replica, self.facts.going).await),
            Question::Roster => self.facts.roster = Some(roster(self.replica)),
            Question::Copies => self.facts.tables = Some(self.copies().await),
            Question::Votes => self.facts.seat = Some(self.seat().await?),
        }
        Ok(())
    }

    async fn copies(&self) -> Vec<TableCopies> {
        // Usually the leader's own copies are enough, and no silent member has to be waited for.
        let has_all_tables = self.replica.store.view().tables().all(|copy| copy.is_ready());
        let own = table_copies(self.replica, &MemberSurvey::default());
        if has_all_tables && self.facts.is_safe_with(&own) {
            return own;
        }
        table_copies(self.replica, &MemberSurvey::of_all(self.replica).await)
    }

    /// First ends a change of the voters that an earlier leader has begun, which may give or take the member's vote.
    async fn seat(&mut self) -> Result<Seat, RaftError> {
        let (replica, raft) = (self.replica, self.raft);
        let RemovalFacts { going, hands_over, .. } = self.facts;
        let is_learner = || !hands_over && !raft.voters().has(going);
        if is_learner() && !raft.membership().is_changing {
            return Ok(Seat::Learner);
        }

        self.able = able(replica, raft).await;
        self.is_for_stop |= self.able.stopping.contains(&going);
        complete(replica, raft, &self.able.agreeing(self.is_for_stop)).await?;
        if is_learner() {
            return Ok(Seat::Learner);
        }

        let candidates = candidates(replica, raft, |node| self.able.fit.contains(&node));
        let voters_max = voters_max(replica, raft).await;
        Ok(Seat::Voter(vote_facts(replica, raft, candidates, voters_max, &self.able, self.is_for_stop)))
    }

    fn refusal(&self, refusals: &[Refusal]) -> RaftError {
        refused(self.replica, self.facts.going, refusals.first().expect("a refused departure has a refusal"))
    }

    fn warn_of(&self, tables_at_risk: &[TableId]) {
        let (replica, going) = (self.replica, self.facts.going);
        for table in tables_at_risk.iter().filter(|_| has_disk(replica, going)) {
            let (member, table) = (replica.name_of(going), table_name(replica, *table));
            tracing::warn!(member, %table, "a member goes that may have the last disk copy of a table");
        }
    }
}

async fn runs(replica: &Replica, node: NodeId) -> bool {
    let logged = replica.store.view().system().members.get(&node).map(|member| member.address.clone());
    let Some(logged) = logged else { return false };

    // The log has the address of the member's start. The member may have moved since.
    let address = replica.peers.address_of(node).unwrap_or(logged);
    node == replica.node() || is_alive_after_retries(replica, node, &address).await
}

fn roster(replica: &Replica) -> Roster {
    let view = replica.store.view();
    let may_vote = view.system().members.iter().filter(|(_, member)| member.may_vote && member.start > 0);
    Roster {
        may_vote: may_vote.map(|(node, _)| *node).lean_collect(),
        autoclean_voters_min: replica.config.membership.autoclean_voters_min as usize,
    }
}

fn table_copies(replica: &Replica, survey: &MemberSurvey) -> Vec<TableCopies> {
    let schema = Arc::clone(replica.store.view().schema());
    let replicated = schema.tables().filter(|table| !table.def.options.local_content);
    let tables = replicated.map(|table| TableCopies {
        table: table.id,
        is_system: table.def.is_system(),
        copies: survey.placement(replica, table),
    });
    tables.collect()
}

pub(super) fn vote_facts(
    replica: &Replica,
    raft: &RaftHandle,
    candidates: Vec<Candidate>,
    voters_max: usize,
    able: &Able,
    is_for_stop: bool,
) -> VoteFacts {
    let voters = raft.membership().voters;
    VoteFacts {
        disc_holders: voters
            .iter()
            .copied()
            .filter(|node| disc_table(replica, *node).is_some())
            .lean_collect(),
        voters: Voters::new(voters),
        candidates,
        voters_max,
        agreeing: able.agreeing(is_for_stop),
        running: able.agreeing(true),
    }
}

/// The error for a refused departure of `going`, with the way out.
pub(super) fn refused(replica: &Replica, going: NodeId, refusal: &Refusal) -> RaftError {
    let name = replica.name_of(going);
    RaftError::Failed(match refusal {
        Refusal::Running if replica.is_disposable(going) => {
            format!(
                "{name} is running: stop {name}, which ends a disposable membership; to remove it anyway, use --live"
            )
        }
        Refusal::Running => format!(
            "{name} is running: `store-admin cluster leave` at {name} removes it gracefully; to remove it anyway, \
             use --live"
        ),
        Refusal::UnknownId => format!("node id {going} is not a member of the cluster"),
        Refusal::BelowMinimum => {
            "fewer than autoclean_voters_min members that may vote would be left".to_owned()
        }
        Refusal::LastCopy { table, answers } => format!(
            "it may have the last copy of table {}; let it run until the others have loaded the table, or give \
             the records up with `store-admin cluster remove {name} --force{}`",
            table_name(replica, *table),
            if *answers { " --live" } else { "" }
        ),
        Refusal::LastDisk => last_disk(replica, going, ""),
        Refusal::LastVotingDisk(node) => last_disk(replica, *node, " that may vote"),
        Refusal::NoSuccessor => {
            "no other node could vote: it is the last voter, and no learner is eligible to replace it"
                .to_owned()
        }
        Refusal::NoMajority { missing, has_quorum } => {
            // Even a forced removal needs a quorum of the present voters.
            let way_out = match has_quorum {
                true => {
                    "start the missing nodes first, or remove them with `store-admin cluster remove NAME --force`"
                }
                false => WITHOUT_QUORUM,
            };
            format!(
                "the reachable voters would not be a majority; missing: {}; {way_out}",
                names(replica, missing)
            )
        }
    })
}

/// `among` narrows the members of which the node is the last one with a disk.
fn last_disk(replica: &Replica, node: NodeId, among: &str) -> String {
    let name = replica.name_of(node);
    let table =
        disc_table(replica, node).map_or_else(|| "its tables".to_owned(), |table| format!("table {table}"));
    format!(
        "{name} is the last member with a disk{among}, so writes to {table} would reach no disk; first add, \
         start or promote a node with a data directory, or give the disk up: run \
         `store-admin cluster remove {name} --force --live` at another member"
    )
}

pub(super) fn names(replica: &Replica, nodes: &BTreeSet<NodeId>) -> String {
    let view = replica.store.view();
    let name = |node: &NodeId| {
        let member = view.system().members.get(node);
        member.map_or_else(|| format!("node id {node}"), |member| member.name.to_string())
    };
    if nodes.is_empty() { "no node".to_owned() } else { joined(nodes.iter().map(name), ", ") }
}

fn table_name(replica: &Replica, id: TableId) -> String {
    let view = replica.store.view();
    view.schema().table_by_id(id).map_or_else(|| id.0.to_string(), |table| table.def.name.to_string())
}

/// Whether the leader would take this node's vote, if all active members answer.
pub(crate) fn may_give_up_vote(replica: &Replica) -> bool {
    let Some(raft) = replica.raft() else { return false };
    let (view, voters) = (replica.store.view(), raft.voters());
    let active = view.system().members.iter().filter(|(_, member)| member.status.is_active());
    let fit = active.map(|(node, _)| *node).filter(|node| voters.has(*node) || is_eligible(&view, *node));
    let able = Able { fit: fit.lean_collect(), ..Able::default() };

    // A follower does not know the disks of the learners. The leader would ask for them.
    let mut candidates = candidates(replica, raft, |node| able.fit.contains(&node));
    candidates.iter_mut().for_each(|candidate| candidate.has_disk = candidate.has_disk.or(Some(true)));

    let votes = vote_facts(replica, raft, candidates, replica.config.voters_max as usize, &able, false);
    let seat = Some(if voters.has(replica.node()) { Seat::Voter(votes) } else { Seat::Learner });
    let facts = RemovalFacts { seat, ..RemovalFacts::new(replica.node(), Departure::Demotion) };
    matches!(decide(&facts), Decision::Granted(_))
}

/// A voter's task: asks the other voters for their disks, since it may lead once they are down.
pub(crate) struct DiskSurvey;

impl Reconcile for DiskSurvey {
    const PAUSE_MS: u64 = 1_000;

    async fn reconcile(&mut self, replica: &Arc<Replica>) -> Next {
        replica.member_disks.forget_former_members(replica.node(), replica.store.view().system());

        // A disposable member may die before this node has asked that member.
        for member in replica.peers.members().iter().filter(|member| replica.is_disposable(member.id)) {
            replica.member_disks.note(member.id, false);
        }

        let voters = replica.raft().map(|raft| raft.membership().voters).unwrap_or_default();
        if voters.contains(&replica.node()) {
            let mut members = replica.peers.members();
            members.retain(|member| voters.contains(&member.id));
            learn_disks(replica, &members).await;
        }
        Next::OnChange
    }
}

/// False, too, for a member that has not told this node.
fn has_disk(replica: &Replica, node: NodeId) -> bool {
    replica.member_disks.has_disk(node) == Some(true)
}

/// The name of a replicated table that this member is meant to keep on its disk.
fn disc_table(replica: &Replica, node: NodeId) -> Option<String> {
    let view = replica.store.view();
    let name = &view.system().members.get(&node)?.name;
    let mut tables = view.schema().tables().filter(|it| !it.def.options.local_content && !it.def.is_system());

    tables.find(|it| it.mode_on(name).is_some_and(CopyMode::is_on_disk)).map(|it| it.def.name.to_string())
}
