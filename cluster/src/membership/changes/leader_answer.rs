//! How a leader writes a change of the members, and what it answers to the node that has asked for it.

use std::time::Instant;

use tabularaft_engine::base::runtime;
use tabularaft_engine::error::WriteError;
use tabularaft_engine::raft::{RaftError, RaftHandle};
use tabularaft_engine::replica::Replica;
use tabularaft_engine::rpc::message::Answer;
use tabularaft_engine::write::{Op, Request};
use tabularaft_store::LogIndex;

/// A change of the members waits for the writes before it, which takes several syncs of what may be a slow disk.
const WRITE_MS: u64 = 15_000;

/// Maps [`RaftError::NotLeader`] to a redirect. Only what has certainly not happened becomes a failure.
pub(crate) fn answer_of(replica: &Replica, outcome: Result<Answer, RaftError>) -> Answer {
    outcome.unwrap_or_else(|error| match error {
        RaftError::NotLeader => not_leader(replica),
        RaftError::Unknown(why) => Answer::Unknown(why),
        other => Answer::Failed(other.to_string()),
    })
}

/// This node's Raft, if it leads.
pub(super) fn leading(replica: &Replica) -> Result<&RaftHandle, RaftError> {
    replica.raft().filter(|_| replica.is_leading()).ok_or(RaftError::NotLeader)
}

/// Writes all operations in one entry of this leader. They are based on the voters as it knows them.
pub(super) async fn write_in_term(replica: &Replica, ops: Vec<Op>) -> Result<LogIndex, RaftError> {
    let leadership = replica.leadership.borrow().clone();
    let request = replica
        .in_this_term(Request::transaction(Vec::new(), ops, None))
        .map_err(|_| RaftError::NotLeader)?;
    match replica.write(request, deadline(replica)).await {
        Ok(done) => Ok(done.index),
        Err(_) if *replica.leadership.borrow() != leadership => Err(RaftError::NotLeader),
        Err(error) => Err(not_written(error)),
    }
}

/// Writes all operations in one entry, under whichever leader.
pub(super) async fn write(replica: &Replica, ops: Vec<Op>) -> Result<LogIndex, RaftError> {
    let done = replica.write(Request::transaction(Vec::new(), ops, None), deadline(replica)).await;
    done.map(|done| done.index).map_err(not_written)
}

fn not_written(error: WriteError) -> RaftError {
    match error {
        WriteError::Unknown { why } => RaftError::Unknown(why),
        other => RaftError::Failed(other.to_string()),
    }
}

fn deadline(replica: &Replica) -> Instant {
    runtime::now() + replica.config.patience(runtime::ms(WRITE_MS))
}

pub(crate) fn not_leader(replica: &Replica) -> Answer {
    Answer::NotLeader { leader: replica.leadership.borrow().leader() }
}
