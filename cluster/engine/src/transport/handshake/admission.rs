//! Who may connect to this node.

use std::net::SocketAddr;

use crate::transport::error::HandshakeError;
use crate::transport::{Hello, PeerIdentity, Refusal};

/// The local node's identity, and its decision which peers may connect.
///
/// `identity` is called at each handshake, because the identity changes while the listener runs: a reboot cycle
/// gives the node a new id.
///
/// Implementations MUST NOT block: they are called on the runtime's threads.
pub trait Admission: Send + Sync + 'static {
    /// Who the local node is at this moment.
    fn identity(&self) -> PeerIdentity;

    /// The newest set of features the local node understands.
    fn feature_level(&self) -> u32;

    /// Why the local node does not run yet, if its data is that of the member with this id.
    fn why_not_started_as(&self, _node: u64) -> Option<String> {
        None
    }

    /// Called for a dialer that has proven the secret, and expects another node here.
    fn note_misdirected(&self, _hello: &Hello) {}

    /// Decides whether a dialer that has proven the secret may connect. The transport has already checked protocol
    /// version, secret and `wants`. An open connection is checked again at each
    /// [`check_admissions`](crate::transport::Listener::check_admissions).
    ///
    /// # Errors
    ///
    /// The refusal is sent to the dialer, and the connection ends. A connection that was accepted before ends
    /// without it: the dialer receives the refusal when it dials again.
    fn admit(&self, hello: &Hello) -> Result<(), Refusal>;

    /// Called for every connection that was not established; the default does nothing (the transport logs it).
    fn rejected(&self, remote: SocketAddr, why: &HandshakeError) {
        let _ = (remote, why);
    }
}
