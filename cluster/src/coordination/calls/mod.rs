//! The calling side of services: proxies, the choice of a provider, the address book, and clients outside the cluster.
//!
//! Start with [`Node::proxy`](crate::Node::proxy) or [`Client`]. The [guide](crate::guide::services) has examples.

pub(crate) mod api;
pub(crate) mod book;
mod caller;
pub(crate) mod connections;
mod order;
pub(crate) mod proxy;
pub(crate) mod route;

pub use api::{Client, Recipients};
#[doc(no_inline)]
pub use book::BookError;
pub use book::{AddressBook, BookEntry};
pub use connections::{PeerInfo, PeerState};
pub use proxy::Proxy;
pub use route::{Pick, Target};
