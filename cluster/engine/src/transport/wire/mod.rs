//! The bytes of a connection, and the two halves that read and write them.
//!
//! # Invariants
//!
//! - A length that a peer has sent is checked before any memory is allocated for that length (`frame.rs`,
//!   `parts.rs`).
//! - Every log entry can be sent to another node, and no heartbeat waits behind a large entry (`parts.rs`,
//!   `window.rs`; decision 0023).
//! - A request between nodes or from an operator carries its version, its name and a confirmation, so random
//!   bytes are never taken for a request (`confirmed.rs`).

pub mod confirmed;
pub(crate) mod frame;
pub(crate) mod outbox;
pub(crate) mod parts;
pub(crate) mod preamble;
pub(crate) mod reader;
pub(crate) mod record;
pub(crate) mod window;
pub(crate) mod writer;
