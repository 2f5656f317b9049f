//! The listening side: accepted connections, and the replies to their requests.
//!
//! # Invariants
//!
//! Clients take no connection (`seats.rs`), handshake slot (`newcomers.rs`) or file descriptor
//! (`transport/net/open_files.rs`) that a member or an operator needs.

pub(crate) mod known_addresses;
pub(crate) mod listener;
pub mod metered;
pub(crate) mod newcomers;
pub(crate) mod reply;
pub(crate) mod seats;
pub(crate) mod served;
pub(crate) mod session;
