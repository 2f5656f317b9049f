//! Checks from a member whether another node answers, and whether a joiner is at its advertised address.
//!
//! A name does not prove that: the clone of a node's volume has the name and the address of its original. So the member
//! compares the id of the node that it reaches, and the joiner checks that the member's connection has arrived.

use std::sync::atomic::{AtomicU64, Ordering};

use tabularaft_engine::base::runtime::{self, Boxed};
use tabularaft_engine::replica::Replica;
use tabularaft_engine::rpc::join_check::NotReached;
use tabularaft_engine::rpc::message::{self, Answer, Call, Presence};
use tabularaft_engine::transport::{ConnectError, Hello, Lane, Order};
use tabularaft_schema::{NodeId, NodeName};

/// Pause between two attempts.
const PAUSE_MS: u64 = 100;
/// How long a node may take to show that it runs.
const PROBE_MS: u64 = 1_000;
/// How long a node is dialed before it counts as dead. Longer than the pool's pause after a failed attempt.
const RETRIES_MS: u64 = 1_200;

/// Counts the connections to this node that are made as [`reach`] makes them.
#[derive(Default)]
pub(crate) struct DialBacks(AtomicU64);

impl DialBacks {
    /// Before the connection is accepted, so that it is counted when the member answers the joiner.
    pub(crate) fn note(&self, hello: &Hello) {
        if hello.lane == Lane::Calls && hello.from.node_id == 0 && hello.cluster_id.is_none() {
            self.0.fetch_add(1, Ordering::SeqCst);
        }
    }

    pub(super) fn count(&self) -> u64 {
        self.0.load(Ordering::SeqCst)
    }
}

/// Why a joiner is not reached at an address where a node of its name answers.
pub(super) fn namesake_answers(name: &NodeName) -> NotReached {
    NotReached::Other(format!("the node there is another process with the name {name}"))
}

/// Dials the address that a joiner advertises until the node of this name answers there, and returns the id under which
/// that node runs, if any. A name that does not resolve yet is looked up again until the time is over.
///
/// # Errors
///
/// Why it was not reached.
pub(super) async fn reach(
    replica: &Replica,
    name: &NodeName,
    address: &str,
    within_ms: u64,
) -> Result<Option<NodeId>, NotReached> {
    // The joiner may have a cluster of its own, which rejects members of other clusters.
    // A detour could lead to a clone, which would then replace an original that is only down.
    let peers = replica.peers.anonymous_without_detours();
    let deadline = runtime::now() + runtime::ms(within_ms);
    let mut why = NotReached::Other(format!("no answer within {within_ms} ms"));
    let reached = async {
        loop {
            match peers.connect(address, Lane::Calls, None).await {
                Ok(connection) => match &connection.peer().name {
                    Some(found) if found == name => {
                        return Ok(Some(connection.peer().node_id).filter(|id| *id != 0));
                    }
                    Some(found) => return Err(NotReached::Other(format!("the node there is {found}"))),
                    None => why = NotReached::Other("the node there does not say its name".to_owned()),
                },
                Err(ConnectError::BackingOff { .. }) => {}
                Err(error @ ConnectError::Resolve { .. }) => why = NotReached::Unresolved(error.to_string()),
                Err(error) => why = NotReached::Other(error.to_string()),
            }
            runtime::sleep(runtime::ms(PAUSE_MS)).await;
        }
    };
    let reached = runtime::until(deadline, reached).await;
    peers.close().await;
    reached.unwrap_or(Err(why))
}

/// Answers [`Call::Reach`].
pub(crate) async fn answer_reach(replica: &Replica, name: &NodeName, address: &str) -> Answer {
    match reach(replica, name, address, 3 * replica.config.patience_ms(PROBE_MS)).await {
        Ok(_) => Answer::Done,
        Err(why) => Answer::Failed(format!("{} does not reach {name} at {address}: {why}", replica.name)),
    }
}

/// Whether the node answers a call. A connection alone proves nothing: it stays open for a while after a power
/// loss.
pub(super) async fn is_alive(replica: &Replica, node: NodeId, address: &str) -> bool {
    asked_for_presence(replica, node, address).await.is_some()
}

/// As [`is_alive`], but dials for a while: after a failed attempt the pool refuses further ones for a moment,
/// and a node that has just restarted must not count as dead.
pub(super) async fn is_alive_after_retries(replica: &Replica, node: NodeId, address: &str) -> bool {
    let deadline = runtime::now() + runtime::ms(replica.config.patience_ms(RETRIES_MS));
    let connected = replica.peers.connect_until(address, Lane::Calls, Some(node), deadline).await;
    connected.is_ok() && is_alive(replica, node, address).await
}

/// What the node with this id reports about itself, if it answers at this address.
pub(crate) fn presence_of<'a>(
    replica: &'a Replica,
    node: NodeId,
    address: &'a str,
) -> Boxed<'a, Option<Presence>> {
    runtime::boxed(async move {
        match asked_for_presence(replica, node, address).await? {
            Answer::Presence(presence) => Some(presence).filter(|presence| presence.node == node),
            _ => None,
        }
    })
}

async fn asked_for_presence(replica: &Replica, node: NodeId, address: &str) -> Option<Answer> {
    let asked = async {
        let connection = replica.peers.connect(address, Lane::Calls, Some(node)).await?;
        let answer = connection.start(Call::Presence.encode()?, Order::Any).await?.await?;
        message::decode::<Answer>(&answer)
    };
    runtime::until(runtime::now() + runtime::ms(replica.config.patience_ms(PROBE_MS)), asked).await?.ok()
}
