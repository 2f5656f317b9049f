//! Decides whether a member may go, or may lose its vote. The leader obeys the decision, and the advice and the drain predict it.
//!
//! | a departure is refused if | unless | facts |
//! |---|---|---|
//! | the member runs | it departs by itself, or `--live` | [`Question::Presence`] |
//! | the id has never been a member's | | |
//! | too few members that may vote would be left | it is no autoclean | [`Question::Roster`] |
//! | the member may have a table's last copy, or is the last member with a disk | `--force`, a failed join, or it stays a member | [`Question::Copies`] |
//! | no other member could vote | | [`Question::Votes`] |
//! | too few voters can agree | with `--force`, the silent voters can lose their votes too | [`Question::Votes`] |
//! | no voter with a disk would run | `--force` | [`Question::Votes`] |
//!
//! Most facts cost the leader a round of calls. So [`decide`] asks for a fact only when the fact matters, and its caller repeats
//! the call with the answer.
//!
//! ```text
//! unsafe: the node with the disk leaves -> a diskless voter acknowledges disc writes -> it restarts -> all is gone
//! safe:   the leave is refused until another node with a disk has joined
//! ```

use std::collections::BTreeSet;

use tabularaft_engine::copy_safety::{CopyCommand, CopyContent, CopyRisk, MemberCopy};
use tabularaft_engine::rpc::member_outcome::RemoveOptions;
use tabularaft_engine::voters::Voters;
use tabularaft_schema::{NodeId, TableId};
use tabularaft_store::RemovalReason;

use super::voting::{Candidate, is_majority_of, last_disks_going, steps, wanted};

/// What is to happen to the member.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Departure {
    /// The member loses only its vote: it is demoted, stops, or is replaced by a node of its name.
    Demotion,
    /// The member has asked to leave.
    Leave,
    Removal(RemovalReason, RemoveOptions),
}

/// A fact that is `None` has not been gathered.
#[derive(Debug, Clone)]
pub(crate) struct RemovalFacts {
    pub(crate) going: NodeId,
    pub(crate) departure: Departure,
    /// Whether the member is the deciding leader. That leader only hands over, and the next leader decides again.
    pub(crate) hands_over: bool,
    /// Whether the id is a member's, or was. An earlier leader may have removed the member, and died before it answered.
    pub(crate) is_known: bool,
    pub(crate) runs: Option<bool>,
    pub(crate) roster: Option<Roster>,
    /// The replicated tables.
    pub(crate) tables: Option<Vec<TableCopies>>,
    pub(crate) seat: Option<Seat>,
}

#[derive(Debug, Clone)]
pub(crate) struct Roster {
    /// The announced members whose settings allow them a vote.
    pub(crate) may_vote: BTreeSet<NodeId>,
    pub(crate) autoclean_voters_min: usize,
}

#[derive(Debug, Clone)]
pub(crate) struct TableCopies {
    pub(crate) table: TableId,
    pub(crate) is_system: bool,
    /// One for each member.
    pub(crate) copies: Vec<MemberCopy>,
}

#[derive(Debug, Clone)]
pub(crate) enum Seat {
    Learner,
    Voter(VoteFacts),
}

#[derive(Debug, Clone)]
pub(crate) struct VoteFacts {
    pub(crate) voters: Voters,
    pub(crate) candidates: Vec<Candidate>,
    pub(crate) voters_max: usize,
    /// The members on which this change can count.
    pub(crate) agreeing: BTreeSet<NodeId>,
    /// The members that run, even if they are about to stop.
    pub(crate) running: BTreeSet<NodeId>,
    /// The voters that are meant to keep a table of the application on their disks.
    pub(crate) disc_holders: BTreeSet<NodeId>,
}

/// The fact that the decision needs next.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Question {
    Presence,
    Roster,
    Copies,
    Votes,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Decision {
    Ask(Question),
    /// Each refusal that follows from the gathered facts, at least one. The leader reports the first.
    Refused(Vec<Refusal>),
    Granted(Grant),
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Refusal {
    Running,
    UnknownId,
    BelowMinimum,
    LastCopy {
        table: TableId,
        answers: bool,
    },
    LastDisk,
    /// This voter would lose its vote. It may be another member than the one that goes.
    LastVotingDisk(NodeId),
    NoSuccessor,
    /// With `has_quorum`, the present voters still work, and so can remove the missing voters by force.
    NoMajority {
        missing: BTreeSet<NodeId>,
        has_quorum: bool,
    },
}

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct Grant {
    /// `None`: the voters stay as they are.
    pub(crate) new_voters: Option<BTreeSet<NodeId>>,
    /// The tables that may be left on no disk, or without a copy.
    pub(crate) tables_at_risk: Vec<TableId>,
}

pub(crate) fn decide(facts: &RemovalFacts) -> Decision {
    let mut refusals = Vec::new();
    match judge(facts, &mut refusals) {
        _ if !refusals.is_empty() => Decision::Refused(refusals),
        Ok(grant) => Decision::Granted(grant),
        Err(question) => Decision::Ask(question),
    }
}

/// Goes through the table in the header, up to the first fact that is lacking.
fn judge(facts: &RemovalFacts, refusals: &mut Vec<Refusal>) -> Result<Grant, Question> {
    let departure = facts.departure;
    let mut grant = Grant::default();

    if departure.spares_running_member() && facts.runs.ok_or(Question::Presence)? {
        refusals.push(Refusal::Running);
    }
    if matches!(departure, Departure::Removal(..)) && !facts.is_known {
        refusals.push(Refusal::UnknownId);
    }

    if departure.keeps_minimum() && !facts.hands_over {
        let roster = facts.roster.as_ref().ok_or(Question::Roster)?;
        if roster.may_vote.contains(&facts.going) && roster.may_vote.len() <= roster.autoclean_voters_min {
            refusals.push(Refusal::BelowMinimum);
        }
    }

    if departure.gives_up_copies() && !facts.hands_over {
        let risks = risks(facts, facts.tables.as_ref().ok_or(Question::Copies)?);
        refusals.extend(copy_refusal(facts, &risks));
        grant.tables_at_risk = risks.iter().map(|(table, _)| table.table).collect();
    }

    if let Seat::Voter(votes) = facts.seat.as_ref().ok_or(Question::Votes)? {
        let new = voters_without(facts, votes);
        refusals.extend(vote_refusals(votes, &new, departure.is_forced()));
        grant.new_voters = Some(new);
    }
    Ok(grant)
}

impl Departure {
    fn spares_running_member(self) -> bool {
        matches!(self, Self::Removal(_, options) if !options.live)
    }

    fn keeps_minimum(self) -> bool {
        matches!(self, Self::Removal(RemovalReason::Autoclean, _))
    }

    fn gives_up_copies(self) -> bool {
        !matches!(self, Self::Demotion | Self::Removal(RemovalReason::JoinFailed, _))
    }

    fn is_forced(self) -> bool {
        matches!(self, Self::Removal(_, options) if options.force)
    }
}

impl RemovalFacts {
    /// Nothing is gathered yet about this member, which does not lead.
    pub(crate) fn new(going: NodeId, departure: Departure) -> Self {
        Self {
            going,
            departure,
            hands_over: false,
            is_known: true,
            runs: None,
            roster: None,
            tables: None,
            seat: None,
        }
    }

    /// Whether these copies are enough for all tables, so that no further copy could change the decision.
    pub(crate) fn is_safe_with(&self, tables: &[TableCopies]) -> bool {
        risks(self, tables).is_empty()
    }

    fn copy_command(&self) -> CopyCommand {
        if self.departure.is_forced() {
            CopyCommand::ForceOut(self.going)
        } else {
            CopyCommand::Depart(self.going)
        }
    }
}

impl Refusal {
    /// Whether another node with a disk would end the refusal.
    pub(crate) fn is_for_disk(&self) -> bool {
        matches!(self, Self::LastDisk | Self::LastVotingDisk(_))
    }
}

impl Decision {
    pub(crate) fn refuses(&self, is_meant: impl Fn(&Refusal) -> bool) -> bool {
        matches!(self, Self::Refused(refusals) if refusals.iter().any(is_meant))
    }
}

/// The tables that the departure may leave on no disk, or without a copy.
fn risks<'t>(facts: &RemovalFacts, tables: &'t [TableCopies]) -> Vec<(&'t TableCopies, CopyRisk)> {
    let risks = tables.iter().map(|table| (table, facts.copy_command().risk(&table.copies)));

    // The store's own tables alone keep no disk in the cluster.
    risks
        .filter(|(table, risk)| {
            *risk >= if table.is_system { CopyRisk::LastCopy } else { CopyRisk::OnNoDisk }
        })
        .collect()
}

fn copy_refusal(facts: &RemovalFacts, risks: &[(&TableCopies, CopyRisk)]) -> Option<Refusal> {
    let refused = risks.iter().filter(|(_, risk)| facts.copy_command().is_refused_at(*risk));
    let (table, risk) = refused.max_by_key(|(_, risk)| *risk)?;
    if *risk != CopyRisk::LastCopy {
        return Some(Refusal::LastDisk);
    }

    let answers =
        table.copies.iter().any(|copy| copy.node == facts.going && copy.content != CopyContent::Unknown);
    Some(Refusal::LastCopy { table: table.table, answers })
}

/// A learner that is fit replaces the member in the same change.
fn voters_without(facts: &RemovalFacts, votes: &VoteFacts) -> BTreeSet<NodeId> {
    let mut others = votes.candidates.clone();
    others.iter_mut().for_each(|other| other.may_vote &= other.node != facts.going);

    let new = wanted(&others, votes.voters_max);
    if !facts.departure.is_forced() || disagreement(votes, &new, &votes.agreeing).is_none() {
        return new;
    }

    others.iter_mut().for_each(|other| other.may_vote &= other.is_able);
    wanted(&others, votes.voters_max)
}

/// Why the voters cannot become the `new` voters. This also holds for a change that nobody has asked for.
pub(crate) fn vote_refusals(votes: &VoteFacts, new: &BTreeSet<NodeId>, is_forced: bool) -> Vec<Refusal> {
    let disks = last_disks_going(&votes.candidates, new, &votes.running);
    let last_disk = disks.intersection(&votes.disc_holders).next().filter(|_| !is_forced);

    let mut refusals = Vec::from_iter(last_disk.copied().map(Refusal::LastVotingDisk));
    refusals.extend(disagreement(votes, new, &votes.agreeing));
    // A change that is impossible anyway is refused for that reason first, which has another remedy.
    if disagreement(votes, new, &votes.running).is_some() {
        refusals.reverse();
    }
    refusals
}

/// A joint configuration is first completed or undone, so the change may begin at either set.
fn disagreement(votes: &VoteFacts, new: &BTreeSet<NodeId>, agreeing: &BTreeSet<NodeId>) -> Option<Refusal> {
    votes.voters.sets().iter().find_map(|old| possible_steps(old, new, agreeing).err())
}

/// The successive sets of voters, to each of which the `agreeing` members can agree.
pub(crate) fn possible_steps(
    old: &BTreeSet<NodeId>,
    new: &BTreeSet<NodeId>,
    agreeing: &BTreeSet<NodeId>,
) -> Result<Vec<BTreeSet<NodeId>>, Refusal> {
    if new.is_empty() {
        return Err(Refusal::NoSuccessor);
    }
    steps(old, new, agreeing)
        .map_err(|missing| Refusal::NoMajority { missing, has_quorum: is_majority_of(old, agreeing) })
}

#[cfg(test)]
mod tests {
    use tabularaft_schema::CopyMode;

    use super::*;

    const PLAIN: RemoveOptions = RemoveOptions { live: false, force: false };
    const FORCED: RemoveOptions = RemoveOptions { live: true, force: true };
    const TABLE: TableId = TableId(1);

    /// Voter 3 of the voters 1, 2 and 3 goes. Voter 1 leads.
    fn answer(facts: &mut RemovalFacts, question: Question, running: &[NodeId], disks: &[NodeId]) {
        let copies = [1, 2, 3].map(|node| MemberCopy {
            node,
            mode: Some(CopyMode::Disc),
            has_disk: Some(disks.contains(&node)),
            votes: true,
            content: if running.contains(&node) { CopyContent::Current } else { CopyContent::Unknown },
        });
        let candidates = copies.map(|MemberCopy { node, has_disk, .. }| Candidate {
            node,
            may_vote: true,
            votes: true,
            is_able: running.contains(&node),
            leads: node == 1,
            has_disk,
            ..Candidate::default()
        });
        let votes = VoteFacts {
            voters: Voters::new([1, 2, 3]),
            candidates: candidates.to_vec(),
            voters_max: 5,
            agreeing: running.iter().copied().collect(),
            running: running.iter().copied().collect(),
            disc_holders: disks.iter().copied().collect(),
        };

        match question {
            Question::Presence => facts.runs = Some(running.contains(&facts.going)),
            Question::Roster => {
                facts.roster = Some(Roster { may_vote: [1, 2, 3].into(), autoclean_voters_min: 3 })
            }
            Question::Copies => {
                facts.tables =
                    Some(vec![TableCopies { table: TABLE, is_system: false, copies: copies.to_vec() }]);
            }
            Question::Votes => facts.seat = Some(Seat::Voter(votes)),
        }
    }

    fn inquire(mut facts: RemovalFacts, running: &[NodeId], disks: &[NodeId]) -> (Vec<Question>, Decision) {
        let mut asked = Vec::new();
        while let Decision::Ask(question) = decide(&facts) {
            answer(&mut facts, question, running, disks);
            asked.push(question);
        }
        (asked, decide(&facts))
    }

    fn removal(reason: RemovalReason, options: RemoveOptions) -> RemovalFacts {
        RemovalFacts::new(3, Departure::Removal(reason, options))
    }

    fn granted(voters: &[NodeId], tables_at_risk: &[TableId]) -> Decision {
        let new_voters = Some(voters.iter().copied().collect());
        Decision::Granted(Grant { new_voters, tables_at_risk: tables_at_risk.to_vec() })
    }

    #[test]
    fn a_departure_asks_only_for_the_facts_that_matter() {
        use Question::{Copies, Presence, Roster, Votes};
        let asked = |facts| inquire(facts, &[1, 2], &[1, 2, 3]).0;

        assert_eq!(asked(RemovalFacts::new(3, Departure::Demotion)), [Votes]);
        assert_eq!(asked(RemovalFacts::new(3, Departure::Leave)), [Copies, Votes]);
        assert_eq!(
            asked(RemovalFacts { hands_over: true, ..RemovalFacts::new(1, Departure::Leave) }),
            [Votes]
        );
        assert_eq!(asked(removal(RemovalReason::Operator, PLAIN)), [Presence, Copies, Votes]);
        assert_eq!(asked(removal(RemovalReason::JoinFailed, FORCED)), [Votes]);
        assert_eq!(asked(removal(RemovalReason::Autoclean, PLAIN)), [Presence, Roster]);
    }

    #[test]
    fn each_row_of_the_table_refuses() {
        let first = |facts, running: &[NodeId], disks: &[NodeId]| match inquire(facts, running, disks).1 {
            Decision::Refused(refusals) => refusals.into_iter().next(),
            _ => None,
        };
        let plain = || removal(RemovalReason::Operator, PLAIN);
        let demotion = || RemovalFacts::new(3, Departure::Demotion);
        let all = &[1, 2, 3];

        assert_eq!(first(plain(), &[1, 2], all), None);
        assert_eq!(first(plain(), all, all), Some(Refusal::Running));
        assert_eq!(
            first(RemovalFacts { is_known: false, ..plain() }, &[1, 2], all),
            Some(Refusal::UnknownId)
        );
        assert_eq!(
            first(removal(RemovalReason::Autoclean, PLAIN), &[1, 2], all),
            Some(Refusal::BelowMinimum)
        );
        assert_eq!(first(plain(), &[], all), Some(Refusal::LastCopy { table: TABLE, answers: false }));
        assert_eq!(first(plain(), &[1, 2], &[3]), Some(Refusal::LastDisk));
        assert_eq!(first(demotion(), all, &[3]), Some(Refusal::LastVotingDisk(3)));
        assert_eq!(
            first(demotion(), &[1, 3], all),
            Some(Refusal::NoMajority { missing: [2].into(), has_quorum: true })
        );
    }

    #[test]
    fn force_gives_up_the_last_disk_and_the_votes_of_silent_members() {
        let forced = || removal(RemovalReason::Operator, FORCED);

        assert_eq!(inquire(forced(), &[1, 2], &[3]).1, granted(&[1, 2], &[TABLE]));
        assert_eq!(inquire(forced(), &[1, 3], &[1, 2, 3]).1, granted(&[1], &[]));

        let of_leader = RemovalFacts { going: 1, hands_over: true, ..forced() };
        assert_eq!(inquire(of_leader, &[1, 2], &[1, 2, 3]).1, granted(&[2], &[]));
    }
}
