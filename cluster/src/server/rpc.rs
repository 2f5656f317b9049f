//! Serves one connection of the calls lane: forwarded writes, reads, membership, administration.

use std::sync::{Arc, Weak};

use bytes::Bytes;
use tabularaft_engine::base::encoding::encode_message;
use tabularaft_engine::base::executor::Executor;
use tabularaft_engine::base::runtime::unix_ms;
use tabularaft_engine::replica::copy_report::{CopyReport, tree_bytes};
use tabularaft_engine::replica::description::describe;
use tabularaft_engine::replica::forwarded_writes::ForwardedWrites;
use tabularaft_engine::replica::read_index::read_index;
use tabularaft_engine::replica::{Replica, informants};
use tabularaft_engine::rpc::learned_addresses::{ADDRESSES_MAX, NodeAddress};
use tabularaft_engine::rpc::message::{Answer, Call, Electorate, GROUP, Presence};
use tabularaft_engine::transport::fault_log::PeerFaults;
use tabularaft_engine::transport::listen::metered::ADMIN_REQUEST_BYTES_MAX;
use tabularaft_engine::transport::{Peer, Reply, Role, Session};
use tabularaft_engine::write::{Work, lock_local};
use tabularaft_schema::{NodeId, NodeName, TableId};
use tabularaft_store::{LogIndex, RemovalReason};

use crate::admin::AdminError;
use crate::admin::handlers::watch_elsewhere;
use crate::admin::monitoring::reports;
use crate::admin::protocol::AdminReply;
use crate::data::ddl::compare;
use crate::membership::changes;
use crate::membership::changes::leader_answer::answer_of;
use crate::membership::failure_detector::prober;
use crate::membership::roster::{details, leadership};
use crate::membership::standing::history::summary::HistorySummary;
use crate::membership::standing::incarnation_check;
use crate::membership::standing::node_standing::NodeStanding;
use crate::membership::standing::removal_watch::{accept_removal, other_members};
use crate::node::health;
use crate::node::shared::NodeShared;

pub(crate) struct CallsSession {
    executor: Executor,
    node: Weak<NodeShared>,
    peer: Peer,
    /// The peer's address as text, which the admission of each request needs.
    peer_address: Arc<str>,
    writes: ForwardedWrites,
    faults: PeerFaults,
}

impl CallsSession {
    pub(crate) fn open(executor: Executor, node: Weak<NodeShared>, peer: Peer, faults: PeerFaults) -> Self {
        let served = node.clone();
        let writes = ForwardedWrites::open(
            &executor,
            Box::new(move || served.upgrade()?.replica_for(peer.cluster_id)),
        );

        let peer_address = peer.remote.to_string().into();
        Self { executor, node, peer, peer_address, writes, faults }
    }
}

impl Session for CallsSession {
    /// A call of a service has the limit of that service. The request's name follows the few bytes of `Call::Admin`.
    fn may_be_large(&self, head: &[u8]) -> bool {
        const NAME: &[u8] = b"\x0ccoordination";
        head.windows(NAME.len()).take(14).any(|bytes| bytes == NAME)
    }

    fn request(&mut self, payload: Bytes, reply: Reply) {
        if self.peer.role == Role::Client
            && payload.len() > ADMIN_REQUEST_BYTES_MAX
            && !self.may_be_large(&payload)
        {
            let why = format!(
                "the request has more than {ADMIN_REQUEST_BYTES_MAX} bytes; split it into smaller ones"
            );
            return reply.send_encoded(&Answer::Admin(AdminReply::encode(&Err(AdminError::refused(why)))));
        }
        let call = match Call::decode(&payload) {
            Ok(call) => call,
            Err(error) => return reply.send_encoded(&Answer::NotUnderstood(error.to_string())),
        };
        match call {
            Call::Write { group: GROUP, batch } if self.peer.role == Role::Member => {
                if !self.writes.offer(batch, reply) {
                    self.faults.dropped("too many write batches are queued");
                }
            }
            Call::Admin(request) => {
                self.peer.seat.note_operator();
                let (node, from) = (self.node.clone(), self.peer.remote);
                self.executor.spawn(async move {
                    if let Some(node) = node.upgrade() {
                        let (answer, share) = crate::admin::serve(&node, from, request).await;
                        let answer = encode_message(&Answer::Admin(answer)).expect("bytes can be encoded");
                        reply.send(share.attach(answer));
                    }
                });
            }
            Call::Remote(request) => {
                let Some(node) = self.node.upgrade() else { return };
                let Some(reply) = crate::remote::seat_client(&node, &self.peer.seat, &request, reply) else {
                    return;
                };
                let from = Arc::clone(&self.peer_address);
                self.executor.spawn_unboxed(async move {
                    reply.send(crate::remote::serve(&node, &from, request).await)
                });
            }
            call if self.peer.role == Role::Member => {
                let (node, cluster_id) = (self.node.clone(), self.peer.cluster_id);
                let from = self.peer.identity.node_id;
                self.executor.spawn_unboxed(async move {
                    if let Some(node) = node.upgrade() {
                        let awaits_log = matches!(call, Call::ReadIndex { .. } | Call::Lock { .. });
                        let answer = answer(&node, cluster_id, from, call).await;
                        if let Some(replica) = node.replica_for(cluster_id) {
                            replica.hurry(from, if awaits_log { replica.last_index() } else { 0 });
                        }
                        reply.send_encoded(&answer);
                    }
                });
            }
            _ => reply
                .send_encoded(&Answer::Failed("a client may only send administrative requests".to_owned())),
        }
    }
}

async fn answer(node: &Arc<NodeShared>, cluster_id: Option<u128>, from: u64, call: Call) -> Answer {
    let Some(replica) = node.replica_for(cluster_id) else { return answer_without_replica(node, &call) };
    let as_leader = |outcome| answer_of(&replica, outcome);
    match call {
        Call::ReadIndex { group: GROUP } => match replica.raft() {
            Some(raft) => read_index(raft).await,
            None => Answer::NotLeader { leader: None },
        },
        Call::JoinCheck(request) => changes::check_joiner(node, &replica, &request).await,
        Call::FindCluster(theirs) => crate::membership::formation::probe::answer(node, &theirs),
        Call::Probe(matrix) => prober::answer(node, &replica, matrix),
        Call::ShortProbe { news, digest } => prober::answer_short(node, &replica, news, digest),
        Call::BeginLeave(of) => as_leader(changes::begin_leave(&replica, of, node.is_stopping()).await),
        Call::TransferLeader { term, to } => leadership::answer(&replica, term, to).await,
        Call::Reach { name, address } => changes::presence::answer_reach(&replica, &name, &address).await,
        Call::JoinAdmit(applicant) => as_leader(changes::admit(&replica, *applicant).await),
        Call::JoinFinish { node } => as_leader(changes::finish(&replica, node).await),
        Call::JoinVote { node } => as_leader(changes::consider(&replica, node).await),
        Call::MayVote { node, may_vote } => as_leader(changes::set_may_vote(&replica, node, may_vote).await),
        Call::TakeVote { node } => as_leader(changes::take_vote_of_stopping(&replica, node).await),
        Call::Remove { node, options, reason } => {
            as_leader(changes::remove(&replica, node, options, reason).await)
        }
        Call::Presence => Answer::Presence(presence(node, &replica).await),
        Call::Details => details::answer(node, Some(&replica)),
        Call::RecordTypes { table } => crate::data::ddl::versions::answer(node, &table),
        Call::Time => Answer::Time { node: replica.node(), unix_ms: unix_ms() },
        Call::TryChange(change) => crate::data::ddl::trial::answer(node, change).await,
        Call::Watch { request, integers } => watch_elsewhere::answer(node, &request, integers).await,
        Call::AuditEvents => reports::as_answer(&node.lifecycle.journal.audits()),
        Call::History => reports::as_answer(&HistorySummary::for_peer(&replica).await),
        Call::Report => reports::as_answer(&reports::own(node)),
        Call::Describe => Answer::Describe(Box::new(describe(&replica))),
        Call::Digests { token, of } => compare::answer_for_all(&replica, token, of).await,
        Call::TableDigests { token, tables } => compare::answer_for(&replica, token, &tables).await,
        Call::CopyReport { table } => copy_report(node, &replica, table),
        Call::TreeBytes { table } => reports::as_answer(&tree_bytes(&replica, table).await),
        Call::CompareIndexes => crate::data::ddl::compare_indexes::answer(&replica).await,
        Call::PreferSource { table, from } => {
            replica.loading.prefer(table, from);
            Answer::Done
        }
        Call::Checkpoint => checkpoint(replica).await,
        Call::Indexes { table } => Answer::Indexes(crate::data::indexes::reports(&replica, table)),
        Call::Removed { node: removed, at } => note_removal(node, &replica, removed, at),
        Call::MayRejoin { node, name, address, autoheal } => {
            may_rejoin(&replica, node, &name, &address, autoheal)
        }
        Call::Lock { group: GROUP, keys } => Answer::Lock(lock_local(&replica.work, from, keys).await),
        Call::Unlock { group: GROUP, lock } => {
            let _ = replica.work.send(Work::Unlock(lock)).await;
            Answer::Done
        }
        Call::Addresses(reported) => Answer::Addresses(addresses(&replica, &reported)),
        Call::CheckIncarnation { incarnation, last } => {
            Answer::Incarnation(incarnation_check::check(&replica, incarnation, last).await)
        }
        Call::IsGone { node } => is_gone(&replica, node).await,
        Call::Write { group, .. }
        | Call::ReadIndex { group }
        | Call::Lock { group, .. }
        | Call::Unlock { group, .. } => Answer::Failed(format!("no raft group {group} here")),
        Call::Admin(_) | Call::Remote(_) => Answer::Failed("a request was nested inside another".to_owned()),
    }
}

async fn is_gone(replica: &Arc<Replica>, node: NodeId) -> Answer {
    let gone = tabularaft_engine::replica::failover::is_gone(replica, node).await;
    Answer::IsGone { gone, last: replica.last_position() }
}

fn answer_without_replica(node: &NodeShared, call: &Call) -> Answer {
    match call {
        Call::FindCluster(theirs) => crate::membership::formation::probe::answer(node, theirs),
        Call::Details => details::answer(node, None),
        // These calls are for the leader: the caller continues with the next node.
        Call::JoinAdmit(_)
        | Call::JoinFinish { .. }
        | Call::JoinVote { .. }
        | Call::MayVote { .. }
        | Call::TakeVote { .. }
        | Call::BeginLeave(_)
        | Call::TransferLeader { .. }
        | Call::Remove { .. } => Answer::NotLeader { leader: None },
        _ => Answer::Failed(node.why_no_replica()),
    }
}

fn copy_report(node: &NodeShared, replica: &Replica, table: TableId) -> Answer {
    // A command asks before it adds the copy. A ready learner has to know by then that it is ready.
    if replica.loading.ready_at.get().is_none() {
        health::of(node);
    }
    reports::as_answer(&CopyReport::own(replica, table))
}

fn note_removal(node: &Arc<NodeShared>, replica: &Arc<Replica>, removed: NodeId, at: LogIndex) -> Answer {
    // A node that is excluded from Raft since its machine crashed finds out by itself.
    if replica.node() == removed && replica.raft().is_some() {
        let (node, notified, peers) = (Arc::clone(node), Arc::downgrade(replica), other_members(replica));
        node.executor().spawn(async move { accept_removal(&node, notified, peers, at).await });
    }
    Answer::Done
}

fn may_rejoin(replica: &Replica, node: NodeId, name: &NodeName, address: &str, autoheal: bool) -> Answer {
    let view = replica.store.view();
    if view.system().removal(node).is_none() {
        return Answer::Failed(format!("this node has not applied the removal of node {node}"));
    }
    if let Some((_, member)) = view.system().member_named(name) {
        // A member that has not started yet may do so at another address.
        return Answer::MayRejoin(member.address == address || member.start == 0);
    }
    if view.system().was_disposed_of(node) {
        return Answer::MayRejoin(true);
    }
    let mut removed = view.system().removed.values().filter(|removed| removed.name == *name);
    let last = removed
        .rfind(|removed| !matches!(removed.reason, RemovalReason::JoinFailed | RemovalReason::Replaced));
    Answer::MayRejoin(autoheal && last.is_some_and(|removed| removed.reason == RemovalReason::Autoclean))
}

/// Exchanges addresses: afterwards each side knows those of both.
fn addresses(replica: &Replica, reported: &[NodeAddress]) -> Vec<NodeAddress> {
    reported.iter().take(ADDRESSES_MAX).for_each(|address| replica.peers.learn(address));
    // Only a joiner reports none, and it needs all.
    let mut known =
        if reported.is_empty() { replica.peers.addresses() } else { informants::addresses(replica) };
    known.push(replica.own_address());
    known
}

async fn checkpoint(replica: Arc<Replica>) -> Answer {
    match tabularaft_engine::base::runtime::blocking(move || {
        replica.store.resume_first_saves().and_then(|()| replica.store.checkpoint_now(true))
    })
    .await
    {
        Ok(Ok(())) => Answer::Done,
        Ok(Err(error)) => Answer::Failed(error.to_string()),
        Err(error) => Answer::Failed(error.to_string()),
    }
}

async fn presence(node: &NodeShared, replica: &Replica) -> Presence {
    let leader = if replica.is_leading() {
        Some((replica.node(), replica.advertise.clone()))
    } else {
        replica.leadership.borrow().leader()
    };
    let standing = NodeStanding::with(node, Some(replica));
    // The log of another history says nothing about the cluster's entries or voters.
    let has_old_files = standing.is_stopped_for_old_files();
    let last = replica.last_position().filter(|_| !has_old_files);

    Presence {
        node: replica.node(),
        crash_recovering: !standing.has_started_raft(),
        crashed: standing.may_lack_entries || has_old_files,
        stopping: node.is_stopping() || node.membership.is_rebuild,
        diskless: node.storage.is_diskless(),
        leader,
        leads: replica.proves_leadership().await,
        last,
        electorate: Electorate { last, ..replica.electorate() },
    }
}
