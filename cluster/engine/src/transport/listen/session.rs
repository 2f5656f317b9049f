//! What a node does with the requests of its peers.

use std::net::SocketAddr;
use std::sync::Arc;

use bytes::Bytes;

use crate::transport::{Closed, Lane, PeerIdentity, Reply, Role, Seat};

/// The other side of an accepted connection, as the service sees it.
#[derive(Clone, Debug)]
pub struct Peer {
    /// Who it is.
    pub identity: PeerIdentity,
    /// The id of the cluster that it expects this node to belong to; `None` if it does not know one.
    pub cluster_id: Option<u128>,
    /// Whether it connected as a member or as a client.
    pub role: Role,
    /// What the connection is for.
    pub lane: Lane,
    /// Where its end of the connection is.
    pub remote: SocketAddr,
    /// What it counts as among the connections of this node.
    pub seat: Arc<Seat>,
}

impl Peer {
    /// Its name and host, for the log.
    pub fn label(&self) -> String {
        match &self.identity.name {
            Some(name) => format!("{name} at {}", self.remote.ip()),
            None => self.remote.ip().to_string(),
        }
    }
}

/// Makes a [`Session`] for each accepted connection.
pub trait SessionFactory: Send + Sync + 'static {
    /// Starts serving `peer`. Called once per connection, after admission.
    ///
    /// MUST NOT block.
    fn open(&self, peer: Peer) -> Box<dyn Session>;
}

/// One connection's requests, in the order in which the peer sent them.
pub trait Session: Send + 'static {
    /// Takes one request. The next one is handed over only after this call returned, so an implementation that
    /// needs the order may rely on it.
    ///
    /// MUST NOT block: hand work that takes time to a bounded channel or a task, and the [`Reply`] with it.
    fn request(&mut self, payload: Bytes, reply: Reply);

    /// Whether the request of an administrative client that begins with these bytes may exceed the usual limit.
    fn may_be_large(&self, _head: &[u8]) -> bool {
        false
    }

    /// Is called once, after the last request. Replies sent from now on are dropped.
    fn closed(&mut self, why: &Closed) {
        let _ = why;
    }
}
