//! Subscribers get the retained messages of a topic in the order of their commits, so the last one is the one that stays.
//!
//! A broadcast lasts from before the commit of a message until all subscribers have it. The one that replaces it
//! waits for the end of that broadcast. That takes a call only if the one before has just been published on another node.

use std::collections::HashMap;
use std::time::Duration;

use parking_lot::Mutex;
use tabularaft::Node;
use tabularaft::calls::Target;
use tokio::sync::watch;

use super::forwarder::Forwarder;
use super::service::{Peer, SERVICE};
use crate::clock::ExpiryClock;
use crate::runtime;
use crate::store::retained::Broadcast;

/// A broker that hangs does not hold up a topic for longer.
const BROADCAST_TIMEOUT: Duration = Duration::from_secs(5);
/// An older broadcast counts as ended, without a call.
const BROADCAST_LIFETIME_S: u32 = 15;

/// The broadcasts of this node that have not ended, by number. Dropping a sender wakes those who wait.
#[derive(Default)]
pub(crate) struct Broadcasts(Mutex<HashMap<u64, watch::Sender<()>>>);

/// Dropping it ends the broadcast.
pub(crate) struct OwnBroadcast<'a> {
    broadcasts: &'a Broadcasts,
    clock: &'a ExpiryClock,
    pub(crate) broadcast: Broadcast,
}

impl Broadcasts {
    pub(crate) fn begin<'a>(&'a self, node: &Node, clock: &'a ExpiryClock) -> OwnBroadcast<'a> {
        let until_ms = clock.now().deadline_in(BROADCAST_LIFETIME_S);
        let broadcast = Broadcast { node: node.name().clone(), number: runtime::random(), until_ms };
        self.0.lock().insert(broadcast.number, watch::Sender::new(()));
        OwnBroadcast { broadcasts: self, clock, broadcast }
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

impl OwnBroadcast<'_> {
    /// Waits for the broadcasts of the messages that this one has replaced, and until this node has what they have queued.
    pub(crate) async fn follow(&self, mut replaced: Vec<Broadcast>, node: &Node, forwarder: &Forwarder) {
        let now_ms = self.clock.now().earliest_ms;
        replaced.retain(|broadcast| {
            *broadcast != self.broadcast && now_ms < broadcast.until_ms && forwarder.reaches(&broadcast.node)
        });
        replaced.sort_unstable();
        replaced.dedup();
        let of_node = async |broadcasts: &[Broadcast]| {
            let numbers: Vec<_> = broadcasts.iter().map(|broadcast| broadcast.number).collect();
            match broadcasts.first().map(|broadcast| &broadcast.node).filter(|other| *other != node.name()) {
                None => self.broadcasts.until_ended(&numbers).await,
                Some(other) => {
                    let peer = Peer(node.proxy(Target::at(other.as_str(), SERVICE)).fail_fast());
                    if let Ok(index) = peer.await_broadcasts(&numbers).await {
                        let _ = node.wait_applied(index, BROADCAST_TIMEOUT).await;
                    }
                }
            }
        };
        let mut waits = Vec::new();
        for broadcasts in replaced.chunk_by(|one, other| one.node == other.node) {
            waits.push(of_node(broadcasts));
        }
        let _ = tokio::time::timeout(BROADCAST_TIMEOUT, futures::future::join_all(waits)).await;
    }
}

impl Drop for OwnBroadcast<'_> {
    fn drop(&mut self) {
        self.broadcasts.0.lock().remove(&self.broadcast.number);
    }
}
