//! Authenticated, encrypted connections between nodes, and from tools to nodes.
//!
//! Only addresses, the secret and the errors that a node reports are public.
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
pub(crate) mod listen;
pub(crate) mod net;
pub(crate) mod wire;

pub(crate) mod fault_log;
#[cfg(test)]
mod tests;

#[cfg(feature = "test-hooks")]
pub(crate) use decoders::{connection as decode_connection, handshake as decode_handshake};
pub(crate) use dial::connection::Connection;
pub(crate) use dial::pending::PendingCall;
pub(crate) use dial::pool::{Greeting, Observer, Pool};
pub(crate) use error::RequestError;
pub use error::{Closed, ConnectError, TransportError};
pub(crate) use handshake::admission::Admission;
pub(crate) use handshake::hello::{Hello, Lane, PeerIdentity, Role};
pub use handshake::refusal::Refusal;
pub(crate) use handshake::secret::SharedSecret;
pub use handshake::secret::{Secret, SecretError};
pub(crate) use listen::listener::Listener;
pub(crate) use listen::reply::Reply;
pub(crate) use listen::seats::{CLIENTS_MAX_DEFAULT, Seat, Seats};
pub(crate) use listen::session::{Peer, Session, SessionFactory};
pub use net::address::{check_address, split_address};
pub(crate) use net::config::TransportConfig;
#[cfg(any(test, feature = "test-hooks"))]
#[doc(hidden)]
pub use net::links::Links;
#[cfg(any(test, feature = "test-hooks"))]
#[doc(hidden)]
pub use net::network::{Accept, ByteStream, Network};
pub(crate) use wire::outbox::Order;
