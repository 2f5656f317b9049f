//! Authenticated, encrypted connections between nodes, and from tools to nodes. This layer imports only from `base`.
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

mod address;
mod admission;
mod config;
mod connection;
#[cfg(feature = "test-hooks")]
mod decoders;
mod error;
mod frame;
mod handshake;
mod hello;
mod known_addresses;
mod listener;
#[cfg_attr(
    not(any(test, feature = "test-hooks")),
    allow(unreachable_pub, reason = "a simulation brings its own network")
)]
mod network;
mod newcomers;
mod noise;
mod outbox;
mod parts;
mod pending;
mod pool;
mod preamble;
mod reader;
mod record;
mod refusal;
mod reply;
mod secret;
mod served;
mod session;
mod socket;
mod window;
mod writer;

#[cfg(any(test, feature = "test-hooks"))]
mod links;
#[cfg(not(any(test, feature = "test-hooks")))]
#[path = "no_links.rs"]
mod links;

pub(crate) mod confirmed;
pub(crate) mod fault_log;
#[cfg(test)]
mod tests;

pub use address::{check_address, split_address};
pub(crate) use admission::Admission;
pub(crate) use config::TransportConfig;
pub(crate) use connection::Connection;
#[cfg(feature = "test-hooks")]
pub(crate) use decoders::{connection as decode_connection, handshake as decode_handshake};
pub(crate) use error::RequestError;
pub use error::{Closed, ConnectError, TransportError};
pub(crate) use hello::{Hello, Lane, Peer, PeerIdentity, Role};
#[cfg(any(test, feature = "test-hooks"))]
#[doc(hidden)]
pub use links::Links;
pub(crate) use listener::Listener;
#[cfg(any(test, feature = "test-hooks"))]
#[doc(hidden)]
pub use network::{Accept, ByteStream, Network};
pub(crate) use outbox::Order;
pub(crate) use pending::PendingCall;
pub(crate) use pool::{Greeting, Observer, Pool};
pub use refusal::Refusal;
pub(crate) use reply::Reply;
pub(crate) use secret::SharedSecret;
pub use secret::{Secret, SecretError};
pub(crate) use session::{Session, SessionFactory};
