//! Lets two members tell each other in the handshake what they know of each other; see `rollback/mod.rs`.
//!
//! A rollback breaks each connection that the lost future has used, so the handshake comes before any harm.

use std::sync::{Arc, Weak};

use parking_lot::Mutex;
use tabularaft_schema::NodeName;
use thiserror::Error;

use super::hello::{PeerIdentity, Role};

/// The node's side of that exchange. Implementations MUST NOT block: they are called on the runtime's threads.
pub trait Witness: Send + Sync {
    /// What this node knows of the member at this address, whose name a listener knows too. Empty if this node knows no such member.
    fn recollect(&self, address: &str, name: Option<&NodeName>) -> Vec<u8>;

    /// Takes what a peer knows of this node, which may be nothing.
    ///
    /// # Errors
    ///
    /// This node has gone back in time, or may have, and must not use the connection.
    fn hear(&self, peer: &PeerIdentity, recollection: &[u8]) -> Result<(), RolledBack>;
}

#[derive(Debug, Error)]
#[error("a peer knows a later state of the node than the node itself")]
pub struct RolledBack;

/// The witness of a node, which changes with each incarnation.
#[derive(Default)]
pub struct CurrentWitness(Mutex<Option<Weak<dyn Witness>>>);

impl CurrentWitness {
    pub fn set(&self, witness: Weak<dyn Witness>) {
        *self.0.lock() = Some(witness);
    }

    /// `None` for a connection of a client, and while the node has no replica.
    pub(super) fn for_role(&self, role: Role) -> Option<Arc<dyn Witness>> {
        self.0.lock().as_ref().filter(|_| role == Role::Member)?.upgrade()
    }
}
