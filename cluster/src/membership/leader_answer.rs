//! How a leader writes a change of the members, and what it answers to the node that has asked for it.

use tabularaft_store::LogIndex;

use crate::raft::RaftError;
use crate::replica::Replica;
use crate::rpc::message::Answer;
use crate::runtime;
use crate::write::{Op, Request};

const WRITE_MS: u64 = 10_000;

/// Maps [`RaftError::NotLeader`] to a redirect, and any other error to a failure.
pub(super) fn refusal(replica: &Replica, error: RaftError, context: &str) -> Answer {
    match error {
        RaftError::NotLeader => not_leader(replica),
        other => Answer::Failed(format!("{context}{other}")),
    }
}

/// Writes all operations in one entry of this leader. They are based on the voters as it knows them.
pub(super) async fn write_in_term(replica: &Replica, ops: Vec<Op>) -> Result<LogIndex, RaftError> {
    let leadership = replica.leadership.borrow().clone();
    match replica.write_as_leader(Request::transaction(Vec::new(), ops, None)).await {
        Ok(done) => Ok(done.index),
        Err(_) if !leadership.is_leading() || *replica.leadership.borrow() != leadership => {
            Err(RaftError::NotLeader)
        }
        Err(error) => Err(RaftError::Failed(error.to_string())),
    }
}

/// Writes all operations in one entry, under whichever leader.
pub(super) async fn write(replica: &Replica, ops: Vec<Op>) -> Result<LogIndex, String> {
    let deadline = runtime::now() + runtime::ms(WRITE_MS);
    let done = replica.write(Request::transaction(Vec::new(), ops, None), deadline).await;
    done.map(|done| done.index).map_err(|error| error.to_string())
}

pub(crate) fn not_leader(replica: &Replica) -> Answer {
    Answer::NotLeader { leader: replica.leadership.borrow().leader() }
}
