//! openraft's outgoing messages: log entries use the Raft lane of the transport, all others the heartbeat lane, so
//! that they are on time however much there is to append.

use std::future::Future;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures::future::BoxFuture;
use futures::stream::BoxStream;
use futures::{FutureExt, Stream, StreamExt, TryStreamExt};
use openraft::OptionalSend;
use openraft::errors::{NetworkError, RPCError, ReplicationClosed, StreamingError, Unreachable};
use openraft::network::{Backoff, RPCOption, RaftNetworkFactory, RaftNetworkV2};
use openraft::raft::{
    AppendEntriesRequest, AppendResult, SnapshotResponse, TransferLeaderRequest, TransferLeaderResponse,
    VoteRequest, VoteResponse,
};

use super::abstention::Abstention;
use super::deliveries::{Attempt, Deliveries, Delivery};
use super::disk_times::DiskTimes;
use super::hearing::{LeaderReport, MajorityWatch};
use super::message::{RaftAnswer, RaftMessage};
use super::pacing::{Gate, Pacing};
use super::snapshot::{self, Offering};
use super::state_machine::{SnapshotData, SnapshotOf};
use super::streams::Streams;
use super::types::{LogId, Peer, TypeConfig, Vote, position};
use super::{codec, pipeline};
use crate::base::logging;
use crate::base::simulation::{self, Mutation};
use crate::findings::Findings;
use crate::rpc::client::Peers;
use crate::rpc::message::GROUP;
use crate::transport::{Connection, Lane, Order, RolledBack};

type Rpc<T> = Result<T, RPCError<TypeConfig>>;

/// How long to wait for the answer to an append while nothing moves on the connection; a broken connection is
/// noticed earlier. The append as a whole has no timeout: a large one takes as long as its bytes need, and sending
/// it again would take as long again.
const APPEND_IDLE_TIMEOUT: Duration = Duration::from_secs(10);

/// How long a replication stream waits before it tries again to reach its follower.
const RECONNECT_PAUSE: Duration = Duration::from_millis(50);

/// How long a voter may take to sync its vote and answer.
const VOTE_TIMEOUT: Duration = Duration::from_secs(10);

/// Creates a link per peer and purpose.
#[derive(Clone)]
pub(crate) struct Network {
    pub(super) peers: Arc<Peers>,
    pub(super) findings: Arc<Findings>,
    pub(super) offering: Offering,
    pub(super) majority: MajorityWatch,
    pub(super) streams: Arc<Streams>,
    pub(super) deliveries: Arc<Deliveries>,
    pub(super) abstention: Arc<Abstention>,
    pub(super) times: Arc<DiskTimes>,
    pub(super) pacing: Arc<Pacing>,
}

/// Sends to one peer.
pub(crate) struct Link {
    network: Network,
    target: u64,
    /// The address in the membership entry, used if the system state has no newer one.
    address: String,
    /// The lane that its appends use.
    appends: Lane,
    gate: Arc<Gate>,
    delivery: Arc<Delivery>,
}

impl Network {
    pub(super) fn link(&self, target: u64, address: String) -> Link {
        Link {
            network: self.clone(),
            target,
            address,
            appends: Lane::Raft,
            gate: self.pacing.gate(target),
            delivery: self.deliveries.to(target),
        }
    }
}

impl RaftNetworkFactory<TypeConfig> for Network {
    type Network = Link;

    async fn new_client(&mut self, target: u64, node: &Peer) -> Link {
        self.link(target, node.address.clone())
    }

    async fn new_heartbeat_client(&mut self, target: u64, node: &Peer) -> Link {
        let mut link = self.new_client(target, node).await;
        link.appends = Lane::Heartbeats;
        link
    }
}

impl Drop for Link {
    /// openraft does not notice the panic of a task that sends to a peer, and each of these tasks owns a link.
    fn drop(&mut self) {
        if std::thread::panicking() {
            self.network.peers.runtimes().report_failure("raft");
        }
    }
}

impl Link {
    fn address(&self) -> String {
        self.network.peers.address_of(self.target).unwrap_or_else(|| self.address.clone())
    }

    /// The report for a message that names the entries up to `last`. The message must leave only after this call.
    fn report(&self, vote: &Vote, last: Option<LogId>) -> LeaderReport {
        let report = self.network.majority.report_for(self.target);

        let (term, last) = (vote.leader_id.term, last.as_ref().map(position));
        self.network.findings.exchanges.note_sent(self.target, term, last, report.acknowledged);
        report
    }

    async fn moved_from(&self, address: &str) {
        let mut learned = self.network.peers.learned();
        while self.address() == address && learned.changed().await.is_ok() {}
    }

    async fn connection(&self, lane: Lane) -> Rpc<Connection> {
        let connected = self.dial(lane).await;
        self.gate.note_dial(connected.is_ok());
        connected
    }

    /// See [`Findings::uncompared`].
    async fn until_compared(&self) {
        let mut uncompared = self.network.findings.uncompared.subscribe();
        let _ = uncompared.wait_for(|members| !members.contains(&self.target)).await;
    }

    async fn dial(&self, lane: Lane) -> Rpc<Connection> {
        self.until_compared().await;

        let address = self.address();
        let connected = tokio::select! {
            // Both arms are cancel-safe. A dial to an address that is gone ends only by its timeout.
            biased;
            connected = self.network.peers.connect(&address, lane, Some(self.target)) => connected,
            () = self.moved_from(&address) => {
                return Err(unreachable_because("the peer has moved"));
            }
        };
        let connection = connected.map_err(|error| unreachable(&error))?;
        if self.network.findings.is_rolled_back() {
            return Err(unreachable(&RolledBack));
        }
        if !self.network.peers.is_current(connection.peer()) {
            // Neither its vote nor its acknowledgement counts.
            return Err(unreachable_because("the peer's data was restored, or copied"));
        }
        Ok(connection)
    }

    async fn call(&self, message: &RaftMessage, limit: Duration) -> Rpc<RaftAnswer> {
        let bytes = encode(message)?;
        let exchange = async {
            let connection = self.connection(Lane::Heartbeats).await?;
            let sent = connection.start(bytes, Order::Any).await.map_err(|error| unreachable(&error))?;
            sent.await.map_err(|error| unreachable(&error))
        };
        let answer = crate::base::runtime::within(limit, exchange).await;
        decode(&answer.ok_or_else(|| unreachable_because("no answer in time"))??)
    }

    /// `None` if the peer does not answer.
    pub(super) async fn ask_whether_it_can_work(&self, limit: Duration) -> Option<bool> {
        let answer = self.call(&RaftMessage::CanWork, limit).await.ok()?;
        Some(matches!(answer, RaftAnswer::CanWork(true)))
    }

    /// Whether the peer accepts a heartbeat. It names no entry, like openraft's first heartbeat to a follower.
    pub(super) async fn follows(&self, vote: Vote, leader_commit: Option<LogId>) -> bool {
        let heartbeat = AppendEntriesRequest::<TypeConfig> {
            vote,
            prev_log_id: None,
            entries: Vec::new(),
            leader_commit,
        };
        let report = self.report(&vote, None);
        let answer =
            self.call(&RaftMessage::Append { request: heartbeat.into(), report }, APPEND_IDLE_TIMEOUT).await;
        matches!(answer.and_then(|answer| append_response(answer, None, None)), Ok(Ok(_)))
    }

    /// Makes the peer start an election now, although it lacks entries of this leader.
    pub(super) async fn ask_to_stand(&self, leader: Vote, limit: Duration) {
        let request = TransferLeaderRequest::<TypeConfig>::new(leader, self.target, None);
        if let Err(error) = self.call(&RaftMessage::TransferLeader(request.into()), limit).await {
            logging::debug!(%error, "the successor was not asked to stand");
        }
    }

    /// The answers to a stream of entries. openraft keeps the entries for as long as the stream lasts. So the dial and
    /// the pauses after a failed dial are part of the stream, which a purge of the log can end.
    fn send_entries(
        &self,
        requests: impl Stream<Item = AppendEntriesRequest<TypeConfig>> + Send + Unpin + 'static,
    ) -> BoxStream<'_, Rpc<AppendResult<TypeConfig>>> {
        let answers = self.dial_for_entries(requests).flatten_stream();
        let answers = answers.inspect_err(|error| self.delivery.note_failure(error));

        let ended = || Err(unreachable_because("the stream was ended"));
        self.network.streams.open(self.target, answers, ended).boxed()
    }

    async fn dial_for_entries(
        &self,
        requests: impl Stream<Item = AppendEntriesRequest<TypeConfig>> + Send + Unpin + 'static,
    ) -> impl Stream<Item = Rpc<AppendResult<TypeConfig>>> + Send {
        match self.connection(Lane::Raft).await {
            Ok(connection) => {
                let send = move |request| self.send_append(connection.clone(), request);
                pipeline::answers(Box::pin(self.gate.paced(requests)), Arc::clone(&self.gate.awaited), send)
                    .left_stream()
            }
            Err(error) => {
                // openraft backs off between requests of a stream, not between attempts to open one.
                crate::base::runtime::sleep(RECONNECT_PAUSE).await;
                self.gate.await_redial().await;
                futures::stream::iter([Err(error)]).right_stream()
            }
        }
    }

    fn send_append(
        &self,
        connection: Connection,
        request: AppendEntriesRequest<TypeConfig>,
    ) -> BoxFuture<'static, BoxFuture<'static, Rpc<AppendResult<TypeConfig>>>> {
        let report = self.report(&request.vote, span(&request).1);
        append(connection, request, report, self.delivery.attempt()).boxed()
    }
}

impl RaftNetworkV2<TypeConfig> for Link {
    type SnapshotData = SnapshotData;

    async fn append_entries(
        &mut self,
        rpc: AppendEntriesRequest<TypeConfig>,
        option: RPCOption,
    ) -> Rpc<AppendResult<TypeConfig>> {
        let (previous, last) = span(&rpc);
        let report = self.report(&rpc.vote, last);
        let answer = self.call(&RaftMessage::Append { request: rpc.into(), report }, option.hard_ttl()).await;
        let response = answer.and_then(|answer| append_response(answer, previous, last));
        self.delivery.note_heartbeat(response.as_ref().err());
        response
    }

    /// Entries are pipelined: requests leave in order over one connection, and answers arrive in order.
    fn stream_append<'s, S>(
        &'s mut self,
        mut input: S,
        option: RPCOption,
    ) -> BoxFuture<'s, Rpc<BoxStream<'s, Rpc<AppendResult<TypeConfig>>>>>
    where
        S: Stream<Item = AppendEntriesRequest<TypeConfig>> + OptionalSend + Unpin + 'static,
    {
        Box::pin(async move {
            if self.appends == Lane::Raft {
                return Ok(self.send_entries(input));
            }

            let is_admitted = self.gate.admits_heartbeat().await;
            let answer = match input.next().await.filter(|_| is_admitted) {
                // openraft sends no other heartbeat until this one has ended, which takes `hard_ttl` at most.
                Some(heartbeat) => Some(self.append_entries(heartbeat, option).await),
                None => None,
            };
            Ok(futures::stream::iter(answer).boxed())
        })
    }

    async fn vote(
        &mut self,
        rpc: VoteRequest<TypeConfig>,
        option: RPCOption,
    ) -> Rpc<VoteResponse<TypeConfig>> {
        let limit = if simulation::has(Mutation::SlowDisksGivenUp) {
            option.hard_ttl()
        } else {
            option.hard_ttl().max(VOTE_TIMEOUT)
        };
        match self.call(&RaftMessage::Vote(rpc.into()), limit).await? {
            RaftAnswer::Vote(answer) => Ok(answer.into()),
            _ => Err(unexpected()),
        }
    }

    async fn pre_vote(
        &mut self,
        rpc: VoteRequest<TypeConfig>,
        option: RPCOption,
    ) -> Rpc<VoteResponse<TypeConfig>> {
        let times = &self.network.times;
        if times.is_electing() || times.awaits_successor() {
            return Err(unreachable_because("an election is under way"));
        }
        if self.network.abstention.holds() {
            return Err(unreachable_because("this node has given way"));
        }
        match self.call(&RaftMessage::PreVote(rpc.into()), option.hard_ttl()).await? {
            RaftAnswer::Vote(answer) => Ok(answer.into()),
            _ => Err(unexpected()),
        }
    }

    async fn full_snapshot(
        &mut self,
        vote: Vote,
        snapshot: SnapshotOf,
        cancel: impl Future<Output = ReplicationClosed> + OptionalSend + 'static,
        _option: RPCOption,
    ) -> Result<SnapshotResponse<TypeConfig>, StreamingError<TypeConfig>> {
        // It does not wait, because the snapshot holds a view.
        if self.network.findings.uncompared.borrow().contains(&self.target) {
            let why = Unreachable::from_string("the peer's history is not compared yet");
            return Err(StreamingError::Unreachable(why));
        }

        let attempt = self.delivery.attempt();
        let last = snapshot.meta.last_log_id;
        let offered = snapshot::offer(
            Arc::clone(&self.network.peers),
            self.network.offering.clone(),
            (self.target, self.address()),
            vote,
            self.report(&vote, last).acknowledged,
            snapshot,
        );
        tokio::select! {
            // Both arms may be dropped: an offer that is dropped releases the held view.
            biased;
            answer = offered => answer.inspect(|_| attempt.answered(last)).inspect_err(|error| self.delivery.note_failure(error)),
            closed = cancel => Err(StreamingError::Closed(closed)),
        }
    }

    async fn transfer_leader(
        &mut self,
        request: TransferLeaderRequest<TypeConfig>,
        option: RPCOption,
    ) -> Rpc<TransferLeaderResponse<TypeConfig>> {
        match self.call(&RaftMessage::TransferLeader(request.into()), option.hard_ttl()).await? {
            RaftAnswer::TransferLeader(answer) => Ok(answer.map_err(Into::into)),
            _ => Err(unexpected()),
        }
    }

    fn backoff(&self) -> Option<Backoff> {
        Some(Backoff::new(std::iter::repeat(crate::base::runtime::ms(50))))
    }
}

/// Sends one append and returns the future of its answer: awaiting the outer future keeps the order of sending.
async fn append(
    connection: Connection,
    request: AppendEntriesRequest<TypeConfig>,
    report: LeaderReport,
    attempt: Attempt,
) -> BoxFuture<'static, Rpc<AppendResult<TypeConfig>>> {
    let (previous, last) = span(&request);
    let sent = match encode(&RaftMessage::Append { request: request.into(), report }) {
        Ok(bytes) => connection.start(bytes, Order::Kept).await.map_err(|error| unreachable(&error)),
        Err(error) => Err(error),
    };
    Box::pin(async move {
        let answer =
            connection.reply_of(sent?, APPEND_IDLE_TIMEOUT).await.map_err(|error| unreachable(&error))?;
        let response = append_response(decode(&answer)?, previous, last)?;
        attempt.answered(response.as_ref().ok().copied().flatten());
        Ok(response)
    })
}

/// The entry before those of the request, and the last one that the follower has once it has accepted them.
pub(super) fn span(request: &AppendEntriesRequest<TypeConfig>) -> (Option<LogId>, Option<LogId>) {
    (request.prev_log_id, request.entries.last().map(|entry| entry.log_id).or(request.prev_log_id))
}

fn append_response(
    answer: RaftAnswer,
    previous: Option<LogId>,
    last: Option<LogId>,
) -> Rpc<AppendResult<TypeConfig>> {
    let RaftAnswer::Append(answer) = answer else { return Err(unexpected()) };
    answer.response(previous, last).ok_or_else(|| unreachable_because("the answer does not fit the append"))
}

fn encode(message: &RaftMessage) -> Rpc<Bytes> {
    codec::encode(&(GROUP, message))
        .map(Bytes::from)
        .map_err(|error| RPCError::Network(NetworkError::new(&error)))
}

fn decode(bytes: &[u8]) -> Rpc<RaftAnswer> {
    codec::decode(bytes).map_err(|error| RPCError::Network(NetworkError::new(&error)))
}

fn unreachable(error: &(impl std::error::Error + 'static)) -> RPCError<TypeConfig> {
    RPCError::Unreachable(Unreachable::new(error))
}

fn unreachable_because(why: &str) -> RPCError<TypeConfig> {
    RPCError::Unreachable(Unreachable::from_string(why))
}

fn unexpected() -> RPCError<TypeConfig> {
    unreachable_because("the peer's Raft is not running")
}
