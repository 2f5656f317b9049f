//! Raft messages from one peer, handed to openraft in the order of their arrival.

use bytes::Bytes;
use futures::FutureExt;
use futures::future::BoxFuture;
use openraft::async_runtime::watch::WatchReceiver;
use openraft::raft::{AppendEntriesRequest, AppendError, TransferLeaderRequest};
use tabularaft_store::Incarnation;
use tokio::sync::mpsc;

use super::codec;
use super::handle::RaftHandle;
use super::hearing::LeaderReport;
use super::message::{RaftAnswer, RaftMessage, TransferRefusal};
use super::network::span;
use super::types::{TypeConfig, position};
use crate::base::executor::Executor;
use crate::base::{handover, logging, runtime};
use crate::rollback::exchanges::is_unsent;
use crate::rollback::{Proof, Rollback};
use crate::rpc::message::GROUP;
use crate::transport::fault_log::PeerFaults;
use crate::transport::{Lane, Reply, Session};

/// Messages of one peer that may wait for openraft.
const WAITING_MAX: usize = 1_024;

/// Messages of one peer that openraft has not answered yet.
const ANSWERING_MAX: usize = 64;

/// Serves one connection of the Raft lane.
pub struct RaftSession {
    messages: mpsc::Sender<(Bytes, Reply)>,
    faults: PeerFaults,
}

/// Who sends the messages of a connection, and on which lane.
#[derive(Clone, Copy)]
pub struct RaftSender {
    pub incarnation: Incarnation,
    pub lane: Lane,
}

impl RaftSession {
    /// `raft` returns the current handle, which changes when the node begins another incarnation.
    pub fn open(
        executor: &Executor,
        sender: RaftSender,
        faults: PeerFaults,
        raft: Box<dyn Fn() -> Option<RaftHandle> + Send>,
    ) -> Self {
        let (messages, waiting) = mpsc::channel(WAITING_MAX);
        executor.spawn(handover::chained(serve(sender, raft, waiting, faults.clone())));
        Self { messages, faults }
    }
}

impl Session for RaftSession {
    fn request(&mut self, payload: Bytes, reply: Reply) {
        // If a peer sends too much, it receives "no answer" from the dropped reply, and sends again.
        if self.messages.try_send((payload, reply)).is_err() {
            self.faults.dropped("too many raft messages are queued");
        }
    }
}

async fn serve(
    sender: RaftSender,
    raft: impl Fn() -> Option<RaftHandle>,
    mut waiting: mpsc::Receiver<(Bytes, Reply)>,
    faults: PeerFaults,
) {
    let mut answering: Vec<BoxFuture<'static, ()>> = Vec::new();
    loop {
        tokio::select! {
            // Both arms are cancel-safe: futures polled in place, and a channel receive.
            biased;
            () = runtime::next_ready(&mut answering) => {}
            message = waiting.recv(), if answering.len() < ANSWERING_MAX => {
                let Some((payload, reply)) = message else { return };
                let mut answer: BoxFuture<'static, ()> = match (raft(), decode(&payload, &faults)) {
                    (Some(handle), Some(message)) => {
                        let log = handle.log.clone();
                        Box::pin(log.around(answer(handle, sender, message, reply)))
                    }
                    (None, Some(_)) => Box::pin(async move { reply.send_encoded(&RaftAnswer::Stopped) }),
                    (_, None) => continue,
                };
                // Polled once here, so that openraft has taken the message before the next one is handled.
                if futures::poll!(&mut answer).is_pending() {
                    answering.push(answer);
                }
            }
        }
    }
}

fn decode(payload: &[u8], faults: &PeerFaults) -> Option<RaftMessage> {
    match codec::decode::<(u32, RaftMessage)>(payload) {
        Ok((GROUP, message)) => Some(message),
        Ok(_) => {
            faults.dropped("it is for a raft group that this node does not have");
            None
        }
        Err(error) => {
            faults.dropped("it is a raft message that cannot be read");
            logging::debug!(%error, "a raft message that cannot be read");
            None
        }
    }
}

async fn answer(handle: RaftHandle, sender: RaftSender, message: RaftMessage, reply: Reply) {
    let raft = &handle.raft;
    let answer = match message {
        _ if handle.metrics.borrow_watched().running_state.is_err() => None,
        RaftMessage::Append { request, report } => append(&handle, sender, request.into(), report).await,
        // The node neither votes nor acknowledges until it has rejoined.
        _ if handle.is_rolled_back() => None,
        RaftMessage::Vote(request) | RaftMessage::PreVote(request)
            if !handle.findings.allows_vote_for(request.last) =>
        {
            None
        }
        RaftMessage::Vote(request) => match request.for_voter(handle.vote()) {
            request if handle.is_foreign(&request.vote) => None,
            request => raft.vote(request).await.ok().map(|answer| RaftAnswer::Vote(answer.into())),
        },
        RaftMessage::PreVote(request) => match request.for_voter(handle.vote()) {
            request if handle.is_foreign(&request.vote) => None,
            request => raft.pre_vote(request).await.ok().map(|answer| RaftAnswer::Vote(answer.into())),
        },
        RaftMessage::TransferLeader(request) => answer_transfer(&handle, request.into()).await,
        RaftMessage::CanWork => Some(RaftAnswer::CanWork(handle.can_work())),
    };
    reply.send_encoded(&answer.unwrap_or(RaftAnswer::Stopped));
}

async fn answer_transfer(
    handle: &RaftHandle,
    request: TransferLeaderRequest<TypeConfig>,
) -> Option<RaftAnswer> {
    if *request.to_node_id() != handle.node() {
        handle.times.note_hand_over(request.from_leader().leader_id.term);
    } else if !handle.findings.allows_candidacy() {
        return None;
    }
    let answer = handle.raft.handle_transfer_leader(request).await.ok()?;
    Some(RaftAnswer::TransferLeader(TransferRefusal::of(answer)))
}

/// `None` if this node takes no entries: its Raft has stopped, its log cannot be trusted, or the leader has another history.
async fn append(
    handle: &RaftHandle,
    sender: RaftSender,
    request: AppendEntriesRequest<TypeConfig>,
    report: LeaderReport,
) -> Option<RaftAnswer> {
    if handle.is_foreign(&request.vote) {
        return None;
    }

    handle.check_log(request.vote.leader_id.term, report.acknowledged);
    check_own_entries(handle, &request);
    handle.findings.exchanges.note_received(sender.incarnation, report.acknowledged);
    if handle.is_rolled_back() || handle.divergence.contradicts_entries(&request) {
        return None;
    }
    handle.divergence.note_leader(&request.vote);
    handle.times.note_leader(request.vote.leader_id.term);
    let vote = request.vote;
    let committed = request.leader_commit;
    let at = runtime::now();
    let (previous, last) = span(&request);
    let is_heartbeat = sender.lane == Lane::Heartbeats && request.entries.is_empty();
    let answer = handle.raft.append_entries(request).map(Result::ok);
    let result = match is_heartbeat {
        true => handle.busy_core.answer_heartbeat(vote, previous, answer).await?,
        false => answer.await?,
    };
    if result.is_ok() {
        handle.restored_log.note_acknowledged(last.as_ref().map(position));
    }
    if !matches!(result, Err(AppendError::HigherVote(_))) {
        // The lag first: a node that hears a leader, and knows of no lag, is ready.
        if let Some(committed) = &committed {
            handle.lag.lock().note(at, position(committed));
        }
        handle.heard.note(&vote, at, report.majority_answers);
    }
    Some(RaftAnswer::Append(result.into()))
}

/// A later leader's entries of a term that this node has led must all have left this node.
fn check_own_entries(handle: &RaftHandle, request: &AppendEntriesRequest<TypeConfig>) {
    let Some(last_sent) = handle.findings.exchanges.last_sent() else { return };
    let mut named = request.prev_log_id.iter().chain(request.entries.iter().map(|entry| &entry.log_id));

    if named.any(|entry| is_unsent(position(entry), Some(last_sent))) {
        let term = request.vote.leader_id.term;
        handle.findings.note_rollback(Rollback { proof: Proof::EntryOfOwnTerm, term, witness: None });
    }
}
