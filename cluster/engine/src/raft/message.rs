//! Raft's messages between nodes, and their conversion to and from openraft's.
//!
//! Wire format: the order of fields and of variants is the format. Add, never change or reuse.

use openraft::raft::{self as open, TransferLeaderError, TransferLeaderResponse};
use serde::{Deserialize, Serialize};
use tabularaft_store::Position;

use super::hearing::LeaderReport;
use super::types::{self, LogId, TypeConfig, log_id, position};
use super::wire::{Entry, Vote};

#[derive(Debug, Serialize, Deserialize)]
pub(super) enum RaftMessage {
    Append {
        request: AppendRequest,
        report: LeaderReport,
    },
    Vote(VoteRequest),
    PreVote(VoteRequest),
    TransferLeader(TransferRequest),
    /// A stalled leader asks whether the voter would do better. The heartbeat lane carries it, which has no large packets.
    CanWork,
}

#[derive(Debug, Serialize, Deserialize)]
pub(super) enum RaftAnswer {
    Append(AppendAnswer),
    Vote(VoteAnswer),
    TransferLeader(Result<(), TransferRefusal>),
    /// This node's Raft is not running.
    Stopped,
    CanWork(bool),
}

/// Entries for a follower, or none in a heartbeat.
#[derive(Debug, Serialize, Deserialize)]
pub(super) struct AppendRequest {
    vote: Vote,
    previous: Option<Position>,
    entries: Vec<Entry>,
    committed: Option<Position>,
}

impl From<open::AppendEntriesRequest<TypeConfig>> for AppendRequest {
    fn from(request: open::AppendEntriesRequest<TypeConfig>) -> Self {
        let open::AppendEntriesRequest { vote, prev_log_id, entries, leader_commit } = request;
        Self {
            vote: vote.into(),
            previous: prev_log_id.as_ref().map(position),
            entries: entries.into_iter().map(Entry::from).collect(),
            committed: leader_commit.as_ref().map(position),
        }
    }
}

impl From<AppendRequest> for open::AppendEntriesRequest<TypeConfig> {
    fn from(AppendRequest { vote, previous, entries, committed }: AppendRequest) -> Self {
        let vote = types::Vote::from(vote);
        // The sender checks this too. If a leader that is deposed while it builds a request sent its successor's commit
        // index, the follower would commit entries of the former leader that the successor has replaced.
        let committed = committed.filter(|committed| committed.term <= vote.leader_id.term);
        Self {
            vote,
            prev_log_id: previous.map(log_id),
            entries: entries.into_iter().map(types::Entry::from).collect(),
            leader_commit: committed.map(log_id),
        }
    }
}

#[derive(Debug, Serialize, Deserialize)]
pub(super) enum AppendAnswer {
    /// The follower has all entries of the request.
    Accepted,
    /// The follower has the entries up to this one.
    AcceptedUpTo(Option<Position>),
    /// The follower does not have the entry before those of the request.
    Conflict,
    HigherVote(Vote),
}

impl From<open::AppendResult<TypeConfig>> for AppendAnswer {
    fn from(result: open::AppendResult<TypeConfig>) -> Self {
        match result {
            Ok(_) => Self::Accepted,
            Err(open::AppendError::Conflict { .. }) => Self::Conflict,
            Err(open::AppendError::HigherVote(vote)) => Self::HigherVote(vote.into()),
        }
    }
}

impl AppendAnswer {
    /// The response to a request with the entries after `previous` up to `last`. `None` if this cannot be its
    /// answer, on which openraft would panic.
    pub(super) fn response(
        self,
        previous: Option<LogId>,
        last: Option<LogId>,
    ) -> Option<open::AppendResult<TypeConfig>> {
        match self {
            Self::Accepted => Some(Ok(last)),
            Self::AcceptedUpTo(at) => {
                let at = at.map(log_id);
                (previous..=last).contains(&at).then_some(Ok(at))
            }
            Self::Conflict => previous.map(|log_id| Err(open::AppendError::Conflict { log_id, hint: None })),
            Self::HigherVote(vote) => Some(Err(open::AppendError::HigherVote(vote.into()))),
        }
    }
}

#[derive(Debug, Serialize, Deserialize)]
pub(super) struct VoteRequest {
    vote: Vote,
    pub(super) last: Option<Position>,
    /// The leader has handed over to the candidate, or a majority has found the leader's process gone.
    overrides_lease: bool,
}

impl From<open::VoteRequest<TypeConfig>> for VoteRequest {
    fn from(
        open::VoteRequest { vote, last_log_id, leadership_transfer_from }: open::VoteRequest<TypeConfig>,
    ) -> Self {
        Self {
            vote: vote.into(),
            last: last_log_id.as_ref().map(position),
            overrides_lease: leadership_transfer_from.is_some(),
        }
    }
}

impl VoteRequest {
    /// The request for a voter that has this vote. openraft overrides a lease only if the request names that vote.
    pub(super) fn for_voter(self, own: types::Vote) -> open::VoteRequest<TypeConfig> {
        open::VoteRequest {
            vote: self.vote.into(),
            last_log_id: self.last.map(log_id),
            leadership_transfer_from: self.overrides_lease.then_some(own),
        }
    }
}

#[derive(Debug, Serialize, Deserialize)]
pub(super) struct VoteAnswer {
    vote: Vote,
    granted: bool,
    last: Option<Position>,
}

impl From<open::VoteResponse<TypeConfig>> for VoteAnswer {
    fn from(open::VoteResponse { vote, vote_granted, last_log_id }: open::VoteResponse<TypeConfig>) -> Self {
        Self { vote: vote.into(), granted: vote_granted, last: last_log_id.as_ref().map(position) }
    }
}

impl From<VoteAnswer> for open::VoteResponse<TypeConfig> {
    fn from(VoteAnswer { vote, granted, last }: VoteAnswer) -> Self {
        Self { vote: vote.into(), vote_granted: granted, last_log_id: last.map(log_id) }
    }
}

/// The leader with the vote `from` hands over to the node `to`, which needs the log up to `last`.
#[derive(Debug, Serialize, Deserialize)]
pub(super) struct TransferRequest {
    from: Vote,
    to: u64,
    last: Option<Position>,
}

impl From<open::TransferLeaderRequest<TypeConfig>> for TransferRequest {
    fn from(request: open::TransferLeaderRequest<TypeConfig>) -> Self {
        let (from, to) = ((*request.from_leader()).into(), *request.to_node_id());
        Self { from, to, last: request.last_log_id().map(position) }
    }
}

impl From<TransferRequest> for open::TransferLeaderRequest<TypeConfig> {
    fn from(TransferRequest { from, to, last }: TransferRequest) -> Self {
        Self::new(from.into(), to, last.map(log_id))
    }
}

#[derive(Debug, Serialize, Deserialize)]
pub(super) enum TransferRefusal {
    VoteChanged { expected: Vote, actual: Vote },
    LogNotFlushed { expected: Option<Position>, actual: Option<Position> },
}

impl TransferRefusal {
    pub(super) fn of(response: TransferLeaderResponse<TypeConfig>) -> Result<(), Self> {
        response.map_err(|error| match error {
            TransferLeaderError::VoteChanged { expected, actual } => {
                Self::VoteChanged { expected: expected.into(), actual: actual.into() }
            }
            TransferLeaderError::LogNotFlushed { expected, actual } => {
                let at = |id: Option<LogId>| id.as_ref().map(position);
                Self::LogNotFlushed { expected: at(expected), actual: at(actual) }
            }
        })
    }
}

impl From<TransferRefusal> for TransferLeaderError<TypeConfig> {
    fn from(refusal: TransferRefusal) -> Self {
        match refusal {
            TransferRefusal::VoteChanged { expected, actual } => {
                Self::VoteChanged { expected: expected.into(), actual: actual.into() }
            }
            TransferRefusal::LogNotFlushed { expected, actual } => {
                Self::LogNotFlushed { expected: expected.map(log_id), actual: actual.map(log_id) }
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::rpc::fixtures::check_fixtures;

    #[test]
    fn each_message_and_answer_is_encoded_as_in_its_fixture() {
        check_fixtures::<RaftMessage>("raft-v1", "messages");
        check_fixtures::<RaftAnswer>("raft-v1", "answers");
    }

    #[test]
    fn a_commit_index_of_a_later_term_than_the_senders_is_ignored() {
        let committed = |term| {
            let (vote, committed) = (types::Vote::new_committed(3, 1).into(), Some(Position::new(term, 9)));
            let request = AppendRequest { vote, previous: None, entries: Vec::new(), committed };
            open::AppendEntriesRequest::<TypeConfig>::from(request).leader_commit.map(|id| id.index)
        };
        assert_eq!([2, 3, 4].map(committed), [Some(9), Some(9), None]);
    }

    #[test]
    fn an_answer_that_cannot_be_that_of_the_append_is_refused() {
        let at = |index| Some(Position::new(1, index));
        let (previous, last) = (at(4).map(log_id), at(6).map(log_id));
        assert!(AppendAnswer::Conflict.response(previous, last).is_some());
        assert!(AppendAnswer::Conflict.response(None, last).is_none());
        let fits = |index| AppendAnswer::AcceptedUpTo(at(index)).response(previous, last).is_some();
        assert_eq!([3, 4, 6, 7].map(fits), [false, true, true, false]);
    }
}
