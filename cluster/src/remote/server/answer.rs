//! What is done for each request: waiting for the state that its sender has seen, its admission, and the head of the reply.

use std::sync::Arc;
use std::time::{Duration, Instant};

use bytes::Bytes;
use futures::future::BoxFuture;
use tabularaft_engine::base::budget::{Part, Share};
use tabularaft_engine::base::encoding::encode_message;
use tabularaft_engine::base::runtime;
use tabularaft_engine::error::{ReadError, RemoteError, WriteError};
use tabularaft_engine::replica::Replica;
use tabularaft_engine::rpc::message::Answer;

use super::access::Sender;
use super::fitness::is_fit;
use super::tables::{Origin, open, seen};
use super::{changes, definitions, reads, writes};
use crate::admin::auth::admission::Admitted;
use crate::admin::auth::caller::Caller;
use crate::admin::protocol::error::AdminError;
use crate::node::shared::NodeShared;
use crate::remote::failure::Failure;
use crate::remote::message::{Ask, Head, Outcome, Reply};
use crate::remote::seen::Seen;

/// How long a node tries to reach the sender's position, before the sender tries another.
const CATCH_UP_WAIT: Duration = Duration::from_millis(500);
/// The longest that a request holds anything, whether or not its sender is still there.
const WAIT_MAX: Duration = Duration::from_secs(60);

/// Serves a request that has come through the node's own port. The encoded [`Answer`] holds its share of the budget until it
/// is sent.
pub(crate) async fn serve(node: &Arc<NodeShared>, from: &str, request: Bytes) -> Bytes {
    let Ok((head, ask)) = postcard::from_bytes::<(Head, Ask)>(&request) else {
        return not_understood().into();
    };
    drop(request);

    let caller = Caller::on_own_port(node, from.to_owned());
    let (answer, share) = answer_sender(node, Sender::OwnPort(&caller), head, &ask).await;
    share.attach(answer)
}

/// Answers the node's own program, which needs no admission.
pub(in crate::remote) fn answer_own<'a>(
    node: &'a Arc<NodeShared>,
    head: Head,
    ask: &'a Ask,
) -> BoxFuture<'a, Reply> {
    Box::pin(async move {
        match Serving::begin(node, None, head, ask).await {
            Ok(serving) => serving.carry_out().await,
            Err(refusal) => *refusal,
        }
    })
}

/// Admits and answers the request of another process. Returns the encoded [`Answer`] and its share of the budget.
pub(in crate::remote) fn answer_sender<'a>(
    node: &'a Arc<NodeShared>,
    sender: Sender<'a>,
    head: Head,
    ask: &'a Ask,
) -> BoxFuture<'a, (Vec<u8>, Share)> {
    Box::pin(async move {
        // The admission comes second: it looks tables and tokens up in a state that is no older than the sender's.
        let early_reply = match Serving::begin(node, Some(sender), head, ask).await {
            Ok(serving) => match serving.admit(sender).await {
                Ok(Some(admitted)) => return serving.answer_admitted(admitted).await,
                Ok(None) => serving.reply(Ok(Outcome::Done), None),
                Err(failure) => serving.reply(Err(failure), None),
            },
            Err(refusal) => *refusal,
        };
        (encode_reply(&early_reply), node.transport.budget.share(Part::Pages))
    })
}

/// The encoded [`Answer`] to a request that cannot be decoded.
pub(in crate::remote) fn not_understood() -> Vec<u8> {
    let answer = Answer::NotUnderstood("this node does not understand the request".to_owned());
    encode_message(&answer).expect("text can be encoded")
}

/// The encoded [`Answer`] of a node that tells nothing of its state.
pub(in crate::remote) fn encode_refusal(failure: Failure) -> Vec<u8> {
    encode_reply(&refusal(failure))
}

fn encode_reply(reply: &Reply) -> Vec<u8> {
    let answer = Answer::Remote(encode_message(reply).expect("it has plain values").into());
    encode_message(&answer).expect("bytes can be encoded")
}

fn refusal(failure: Failure) -> Reply {
    Reply { at: None, is_fit: false, voters: Vec::new(), outcome: Err(failure) }
}

/// A request on a node that has reached the state which the sender has seen.
struct Serving<'a> {
    node: &'a Arc<NodeShared>,
    replica: Arc<Replica>,
    /// `None`: the node's own program.
    sender: Option<Sender<'a>>,
    head: Head,
    ask: &'a Ask,
    deadline: Instant,
}

impl<'a> Serving<'a> {
    async fn begin(
        node: &'a Arc<NodeShared>,
        sender: Option<Sender<'a>>,
        head: Head,
        ask: &'a Ask,
    ) -> Result<Self, Box<Reply>> {
        let Some(replica) = node.replica() else {
            return Err(Box::new(refusal(Failure::unavailable(node.why_no_replica()))));
        };
        let deadline = runtime::after(runtime::ms(head.wait_ms.into()).min(WAIT_MAX));
        match reach(&replica, head.after).await {
            Ok(()) => Ok(Self { node, replica, sender, head, ask, deadline }),
            Err(lost @ Failure::Remote(RemoteError::PositionLost)) => {
                Err(Box::new(Reply { at: Some(seen(&replica.store.read())), ..refusal(lost) }))
            }
            Err(failure) => Err(Box::new(refusal(failure))),
        }
    }

    /// `None`: the request has nothing left to do.
    async fn admit(&self, sender: Sender<'_>) -> Result<Option<Admitted>, Failure> {
        // The sender may know a node that has a leader.
        if !matches!(self.ask, Ask::Greet | Ask::Open { .. } | Ask::Read(_)) && !self.has_leader() {
            return Err(Failure::NoLeader);
        }
        sender.admit(self.node, &self.replica, self.ask, self.deadline).await
    }

    async fn answer_admitted(&self, mut admitted: Admitted) -> (Vec<u8>, Share) {
        let may_repeat = matches!(self.ask, Ask::Read(_) | Ask::Watch { .. });
        loop {
            let reply = self.carry_out().await;
            admitted.conclude(|| {
                Some(AdminError::from(WriteError::from(reply.outcome.as_ref().err()?.clone())).kind)
            });
            let answer = encode_reply(&reply);
            drop(reply);

            let size = answer.len();
            if admitted.try_hold(size) || !may_repeat {
                return (answer, admitted.into_share());
            }

            // Only now is the size known. The records are read again when there is room for them.
            drop(answer);
            if let Err(busy) = admitted.wait_for_room(self.node, size).await {
                return (encode_refusal(Failure::unavailable(busy)), admitted.into_share());
            }
        }
    }

    async fn carry_out(&self) -> Reply {
        let Self { node, replica, deadline, .. } = self;
        let origin = if self.sender.is_some() { Origin::Elsewhere } else { Origin::ThisNode };
        let mut read_at = None;
        let outcome = match self.ask {
            Ask::Greet => Ok(Outcome::Done),
            Ask::Open { name, known } => open(replica, name, *known),
            Ask::Read(read) => {
                let view = replica.store.view();
                read_at = Some(seen(&view));
                reads::read(node, view, read, origin).await
            }
            Ask::Linearize => linearize(replica, *deadline).await,
            Ask::Declare { name, own } => definitions::declare(node, name, own).await,
            Ask::Create(shape) => definitions::create(node, shape).await,
            Ask::Contract { name, own } => definitions::contract(node, name, own).await,
            Ask::Drop(name) => definitions::drop_table(node, name).await,
            Ask::Write { tables, request } => {
                writes::write(node, replica, &self.head, tables, request, origin, *deadline).await
            }
            Ask::Watch { table, keys, after, waits, fence } => {
                let wait = waits.then(|| changes::poll_wait(self.head.wait_ms));
                Box::pin(changes::watch(node, replica, *table, keys, *after, wait, fence.as_ref())).await
            }
        };

        let checked =
            self.sender.map_or(Ok(()), |sender| sender.check_answer(node, replica, self.ask, &outcome));
        self.reply(checked.and(outcome), read_at)
    }

    /// `read_at` is the state that a read has seen.
    fn reply(&self, outcome: Result<Outcome, Failure>, read_at: Option<Seen>) -> Reply {
        let Self { node, replica, head, .. } = self;
        let at = read_at.unwrap_or_else(|| seen(&replica.store.read()));
        let is_fit = self.sender.is_some() && is_fit(node, replica);

        // Only a holder of the secret can dial the voters.
        let wants_voters =
            head.wants_voters || head.after.is_some_and(|after| after.applied.term < at.applied.term);
        let tells_voters = wants_voters && !matches!(self.sender, Some(Sender::Tunnel(_)));
        let voters = if tells_voters { voters(node, replica) } else { Vec::new() };
        Reply { at: Some(at), is_fit, voters, outcome }
    }

    fn has_leader(&self) -> bool {
        self.replica.hearing().leader(self.replica.node()).is_some()
    }
}

/// The voters, which hold every table: the leader first, and without those that drain or are unreachable.
pub(crate) fn voters(node: &NodeShared, replica: &Replica) -> Vec<String> {
    let system = Arc::clone(replica.store.read().system());
    let leader = replica.hearing().leader(replica.node());
    let mut voters: Vec<_> = replica.electorate().sets.into_iter().flat_map(|set| set.into_keys()).collect();
    voters.sort_by_key(|id| (Some(*id) != leader, *id));
    voters.dedup();
    let serves = |id: &u64| {
        system.members.get(id).is_some_and(|member| !member.draining)
            && !node.membership.reachability.is_unreachable(*id)
    };
    // A node without a leader may be the one that is cut off.
    if leader.is_some() && voters.iter().any(serves) {
        voters.retain(serves);
    }
    voters.into_iter().filter_map(|id| replica.peers.address_of(id)).collect()
}

/// Waits until this node has applied what the sender has seen.
async fn reach(replica: &Replica, after: Option<Seen>) -> Result<(), Failure> {
    let Seen { applied, cluster: own_cluster, .. } = seen(&replica.store.read());
    if own_cluster == 0 || replica.removal().is_some() {
        return Err(Failure::unavailable("the node is in no cluster"));
    }
    let Some(Seen { applied: wanted, cluster, .. }) = after else { return Ok(()) };
    if cluster != own_cluster {
        let is_recovered = replica.store.read().system().was(cluster);
        return Err(Failure::Remote(if is_recovered {
            RemoteError::PositionLost
        } else {
            RemoteError::OtherCluster
        }));
    }
    // Positions are ordered by their terms first, so this does not wait for entries that are lost.
    if applied < wanted && !replica.wait_until(CATCH_UP_WAIT, |view| view.applied() >= Some(wanted)).await {
        return Err(ReadError::Behind { wanted: wanted.log_index(), applied: applied.log_index() }.into());
    }
    let applied = replica.store.read().applied().unwrap_or_default();
    let is_replaced =
        || wanted.index > 0 && replica.log.position_at(wanted.index).is_some_and(|own| own != wanted);
    match applied.term > wanted.term && (applied.index <= wanted.index || is_replaced()) {
        true => Err(Failure::Remote(RemoteError::PositionLost)),
        false => Ok(()),
    }
}

async fn linearize(replica: &Replica, deadline: Instant) -> Result<Outcome, Failure> {
    replica.linearize(deadline).await?;
    Ok(Outcome::Done)
}
