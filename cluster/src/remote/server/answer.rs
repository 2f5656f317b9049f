//! What is done for each request: waiting for the state that its sender has seen, and the head of the reply.

use std::sync::Arc;
use std::time::{Duration, Instant};

use bytes::Bytes;
use futures::future::BoxFuture;
use tabularaft_schema::{SchemaChange, TableName};

use super::tables::{Origin, open, seen};
use super::{changes, reads, writes};
use crate::admin::AdminErrorKind;
use crate::admin::handlers::layouts;
use crate::admin::handlers::response::room;
use crate::base::budget::Part;
use crate::base::runtime;
use crate::data::ddl::contract::contract_for_client;
use crate::data::ddl::declare::ensure;
use crate::data::ddl::wanted::Wanted;
use crate::engine::error::{ReadError, RemoteError, TableError};
use crate::engine::replica::Replica;
use crate::engine::rpc::message::Answer;
use crate::engine::write::Rejection;
use crate::node::shared::NodeShared;
use crate::remote::failure::Failure;
use crate::remote::message::{Ask, Head, Outcome, Reply, Seen};
use crate::remote::shape::Shape;

/// How long a node tries to reach the sender's position, before the sender tries another.
const CATCH_UP_WAIT: Duration = Duration::from_millis(500);
/// The longest that a request holds anything, whether or not its sender is still there.
const WAIT_MAX: Duration = Duration::from_secs(60);

/// Serves an encoded request. The encoded [`Answer`] holds its share of the budget until it is sent.
pub(crate) async fn serve(node: &Arc<NodeShared>, request: Bytes) -> Bytes {
    let encode = |answer| postcard::to_stdvec::<Answer>(&answer).expect("bytes can be encoded");
    let encoded = |reply: Reply| {
        encode(Answer::Remote(postcard::to_stdvec(&reply).expect("it has plain values").into()))
    };
    let Ok((head, ask)) = postcard::from_bytes::<(Head, Ask)>(&request) else {
        return encode(Answer::Failed("this node does not understand the request".to_owned())).into();
    };
    drop(request);
    let mut share = node.transport.budget.share(if matches!(ask, Ask::Watch { .. }) {
        Part::Changes
    } else {
        Part::Pages
    });
    loop {
        let bytes = encoded(answer(node, head, &ask, Origin::Elsewhere).await);
        let size = bytes.len();
        if share.try_resize(size) || !matches!(ask, Ask::Read(_) | Ask::Watch { .. }) {
            return share.attach(bytes);
        }
        // Only now is the size known. The records are read again when there is room for them, and for some growth.
        drop(bytes);
        if let Err(busy) = room(node, &mut share, size + size / 8).await {
            return encoded(refusal(Failure::unavailable(busy))).into();
        }
    }
}

fn refusal(failure: Failure) -> Reply {
    Reply { at: None, is_fit: false, voters: Vec::new(), outcome: Err(failure) }
}

pub(in crate::remote) fn answer<'a>(
    node: &'a Arc<NodeShared>,
    head: Head,
    ask: &'a Ask,
    origin: Origin,
) -> BoxFuture<'a, Reply> {
    Box::pin(async move {
        let Some(replica) = node.replica() else {
            return refusal(Failure::unavailable(node.why_no_replica()));
        };
        let deadline = runtime::after(runtime::ms(head.wait_ms.into()).min(WAIT_MAX));
        match reach(&replica, head.after).await {
            Ok(()) => {}
            Err(lost @ Failure::Remote(RemoteError::PositionLost)) => {
                return Reply { at: Some(seen(&replica.store.read())), ..refusal(lost) };
            }
            Err(failure) => return refusal(failure),
        }
        let has_leader = replica.hearing().leader(replica.node()).is_some();
        let mut at = seen(&replica.store.read());
        let outcome = match ask {
            Ask::Greet => Ok(Outcome::Done),
            Ask::Open { name, known } => open(&replica, name, *known),
            Ask::Read(read) => {
                let view = replica.store.view();
                at = seen(&view);
                reads::read(node, view, read, origin).await
            }
            // The sender may know a node that has a leader.
            _ if !has_leader && origin == Origin::Elsewhere => Err(Failure::NoLeader),
            Ask::Linearize => linearize(&replica, deadline).await,
            Ask::Declare { name, own } => declare(node, name, own).await,
            Ask::Create(shape) => create(node, shape).await,
            Ask::Contract { name, own } => {
                changed(Box::pin(contract_for_client(node, name, &own.declaration())).await)
            }
            Ask::Drop(name) => changed(node.change_schema(SchemaChange::DropTable(name.clone())).await),
            Ask::Write { tables, request } => {
                writes::write(node, &replica, tables, request, origin, deadline).await
            }
            Ask::Watch { table, keys, after, waits, fence } => {
                Box::pin(changes::watch(&replica, *table, keys, *after, *waits, fence.as_ref())).await
            }
        };
        if !matches!(ask, Ask::Read(_)) {
            at = seen(&replica.store.read());
        }
        let is_fit = has_leader && !node.lifecycle.is_draining() && !node.is_stopping();
        let tells_voters = head.wants_voters || head.after.is_some_and(|after| after.1.term < at.1.term);
        Reply {
            at: Some(at),
            is_fit,
            voters: if tells_voters { voters(node, &replica) } else { Vec::new() },
            outcome,
        }
    })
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
    let (_, applied, own_cluster) = seen(&replica.store.read());
    if own_cluster == 0 || replica.removal().is_some() {
        return Err(Failure::unavailable("the node is in no cluster"));
    }
    let Some((_, wanted, cluster)) = after else { return Ok(()) };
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
    replica.read_index().ok_or(Failure::NoLeader)?.wait(deadline).await?;
    Ok(Outcome::Done)
}

async fn declare(node: &Arc<NodeShared>, name: &TableName, own: &Shape) -> Result<Outcome, Failure> {
    // This node may not know yet that the table was dropped.
    crate::data::ddl::declare::catch_up(node).await?;
    changed(ensure(node, &Wanted::named(name, &own.declaration())).await)
}

fn changed<T>(outcome: Result<T, TableError>) -> Result<Outcome, Failure> {
    match outcome {
        Ok(_) => Ok(Outcome::Done),
        Err(TableError::Write(error)) => Err(error.into()),
        Err(other) => Err(Failure::Rejected(Rejection::Schema(other.to_string()))),
    }
}

async fn create(node: &NodeShared, shape: &Shape) -> Result<Outcome, Failure> {
    match layouts::create(node, Box::new((*shape.def).clone()), Arc::clone(&shape.layout), false).await {
        Ok(_) => Ok(Outcome::Done),
        // Creating the same table twice does no harm.
        Err(error) if matches!(error.kind, AdminErrorKind::NotReady | AdminErrorKind::Unknown) => {
            Err(Failure::unavailable(error))
        }
        Err(error) => Err(Failure::Rejected(Rejection::Schema(error.message))),
    }
}
