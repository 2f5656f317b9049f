//! Recovery from quorum loss: the only code that adds entries to a log without an elected leader.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::sync::mpsc::sync_channel;
use std::time::Duration;

use openraft::Membership;
use tabularaft_schema::NodeId;
use tabularaft_store::log::{Durability, LogEntry, LogError, OnDone, RaftLog};
use tabularaft_store::{Batch, Effect, Position};

use super::codec;
use super::log_store::saved_vote;
use super::types::{Entry, EntryPayload, Payload, Peer, Vote, log_id};

/// How long the log may take to write two entries.
const WRITE_TIMEOUT: Duration = Duration::from_secs(60);

/// Appends a membership in which `node` is the only voter, and the given effects. The log must not be in use. From
/// then on everything in it is committed, whichever nodes had acknowledged it. Blocks, and is durable when it
/// returns.
///
/// The entries have a new term, greater than every term that this log contains. The vote is written first: a crash
/// after it leaves a node that has voted for itself. Both entries are one write, after which the recovery is
/// complete.
pub fn force(log: &RaftLog, node: NodeId, peer: Peer, effects: Vec<Effect>) -> io::Result<Position> {
    let voted = saved_vote(log)?;
    let last = log.bounds().last;
    let known = voted.map_or(0, |vote| vote.leader_id.term).max(last.map_or(0, |last| last.term));
    let term = known + 1;
    let vote = codec::encode_vote(Vote::new_committed(term, node))?;
    wait_for(|done| log.save_vote(vote, done))?;

    let index = last.map_or(0, |last| last.index + 1);
    let (first, second) = (Position::new(term, index), Position::new(term, index + 1));
    let members = BTreeMap::from([(node, peer)]);
    let membership = Membership::new(vec![BTreeSet::from([node])], members).map_err(io::Error::other)?;
    let batch = Batch { term, decided: Vec::new(), effects, based_on: None }.encode(true);
    let entries =
        [(first, EntryPayload::Membership(membership)), (second, EntryPayload::Normal(Payload(batch)))];
    let entries: Vec<(LogEntry, Durability)> = entries
        .into_iter()
        .map(|(at, payload)| codec::to_log(Entry { log_id: log_id(at), payload }))
        .collect::<io::Result<_>>()?;
    wait_for(|done| log.append(entries, done))?;
    log.set_committed(second);
    Ok(second)
}

fn wait_for(start: impl FnOnce(OnDone) -> Result<(), LogError>) -> io::Result<()> {
    let (done, wait) = sync_channel(1);
    start(Box::new(move |result| drop(done.send(result)))).map_err(io::Error::other)?;
    wait.recv_timeout(WRITE_TIMEOUT).map_err(io::Error::other)?.map_err(io::Error::other)
}
