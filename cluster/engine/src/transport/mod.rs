//! Authenticated, encrypted connections between nodes, and from tools to nodes.
//!
//! One TCP connection per peer and lane carries pipelined requests one way and their replies the other way, so
//! that a table copy on the bulk lane never delays a heartbeat on its own lane.
//!
//! ```text
//! Connection --start--> Outbox --writer task--> records (Noise) ===TCP===> FrameReader --> Session::request(payload, reply)
//!     ^                                                                                             |
//!     '---- FrameReader <===TCP=== records (Noise) <--writer task-- Outbox <----- Reply::send ------'
//! ```
//!
//! Layers, outermost first: `preamble` (plain, the same in every version), `handshake` (who may talk to whom),
//! `record` (encryption), `frame` (requests and replies, or parts of them), `parts` (messages larger than a
//! frame). A refused side receives the reason at once.

#[cfg(feature = "test-hooks")]
mod decoders;
pub(crate) mod dial;
mod error;
pub(crate) mod handshake;
pub mod listen;
pub(crate) mod net;
pub mod wire;

pub mod fault_log;
#[cfg(test)]
mod tests;

#[cfg(feature = "test-hooks")]
pub use decoders::{connection as decode_connection, handshake as decode_handshake};
pub use dial::connection::Connection;
pub use dial::pending::PendingCall;
pub(crate) use dial::pool::Observer;
pub use dial::pool::{Greeting, Pool};
pub use dial::sightings::{Sightings, has_host_name};
pub use dial::wanted::Wanted;
pub use error::{Closed, ConnectError, RequestError, TransportError};
pub use handshake::admission::Admission;
pub use handshake::hello::{Hello, Lane, PeerIdentity, Role};
pub use handshake::refusal::{Refusal, UPGRADE_STEPS};
pub use handshake::secret::{Secret, SecretError, SharedSecret};
pub use handshake::witness::{CurrentWitness, RolledBack, Witness};
pub use listen::listener::Listener;
pub use listen::reply::Reply;
pub use listen::seats::{CLIENTS_MAX_DEFAULT, NoSeat, Seat, Seats};
pub use listen::session::{Peer, Session, SessionFactory};
pub use net::address::{check_address, split_address};
pub use net::config::TransportConfig;
#[cfg(any(test, feature = "test-hooks"))]
#[doc(hidden)]
pub use net::links::Links;
#[cfg(any(test, feature = "test-hooks"))]
#[doc(hidden)]
pub use net::network::{Accept, ByteStream, Network};
pub use wire::outbox::Order;
