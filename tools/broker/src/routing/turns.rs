//! Subscribers get the retained messages of a topic in the order of their commits, so the last one is the one that stays.
//!
//! A publisher has a turn from before its commit until all subscribers have the message. The message that replaces it
//! waits for the end of that turn. That takes a call only if the one before was published on another node.

use std::collections::HashMap;
use std::time::Duration;

use parking_lot::Mutex;
use tabularaft::Node;
use tabularaft::calls::Target;
use tokio::sync::watch;

use super::forwarder::Forwarder;
use super::service::{Peer, SERVICE};
use crate::store::retained::Turn;

/// A broker that hangs does not hold up a topic for longer.
const TURN_TIMEOUT: Duration = Duration::from_secs(5);

/// The turns of this node that have not ended, by number. Dropping a sender wakes those who wait.
#[derive(Default)]
pub(crate) struct Turns(Mutex<HashMap<u64, watch::Sender<()>>>);

/// Dropping it ends the turn.
pub(crate) struct OwnTurn<'a> {
    turns: &'a Turns,
    pub(crate) turn: Turn,
}

impl Turns {
    pub(crate) fn begin(&self, node: &Node) -> OwnTurn<'_> {
        let turn = Turn { node: node.name().clone(), number: rand::random() };
        self.0.lock().insert(turn.number, watch::Sender::new(()));
        OwnTurn { turns: self, turn }
    }

    pub(crate) async fn until_ended(&self, numbers: &[u64]) {
        for number in numbers {
            let open = self.0.lock().get(number).map(watch::Sender::subscribe);
            if let Some(mut open) = open {
                let _ = open.changed().await;
            }
        }
    }
}

impl OwnTurn<'_> {
    /// Waits for the turns of the messages that this one has replaced, and until this node has what they have queued.
    pub(crate) async fn follow(&self, mut replaced: Vec<Turn>, node: &Node, forwarder: &Forwarder) {
        replaced.retain(|turn| *turn != self.turn && forwarder.reaches(&turn.node));
        replaced.sort_unstable();
        replaced.dedup();
        let of_node = async |turns: &[Turn]| {
            let numbers: Vec<_> = turns.iter().map(|turn| turn.number).collect();
            match turns.first().map(|turn| &turn.node).filter(|other| *other != node.name()) {
                None => self.turns.until_ended(&numbers).await,
                Some(other) => {
                    let peer = Peer(node.proxy(Target::at(other.as_str(), SERVICE)).fail_fast());
                    if let Ok(index) = peer.await_turns(&numbers).await {
                        let _ = node.wait_applied(index, TURN_TIMEOUT).await;
                    }
                }
            }
        };
        let mut waits = Vec::new();
        for turns in replaced.chunk_by(|one, other| one.node == other.node) {
            waits.push(of_node(turns));
        }
        let _ = tokio::time::timeout(TURN_TIMEOUT, futures::future::join_all(waits)).await;
    }
}

impl Drop for OwnTurn<'_> {
    fn drop(&mut self) {
        self.turns.0.lock().remove(&self.turn.number);
    }
}
