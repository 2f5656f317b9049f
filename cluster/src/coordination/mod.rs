//! Services, calls, needs, locks and singletons. It imports from `membership` and the layers below it.
//!
//! # Invariants
//!
//! - A lease ends at its holder before the lease ends in the log, and a change of leaders does not prolong a
//!   lease (`locks/keeper.rs`, `locks/expiry.rs`; decision 0034).
//! - The calls of one proxy start in order. A call that may have run is repeated only if its method is
//!   idempotent (`calls/caller.rs`, `calls/order.rs`, `services/server.rs`, `services/mailbox.rs`).

// The API pages list methods in this order. The empty lines keep rustfmt from sorting.
pub mod services;

pub mod calls;
pub(crate) mod error;
pub mod locks;
pub mod needs;
pub(crate) mod registry;
pub mod singletons;
pub(crate) mod state;
