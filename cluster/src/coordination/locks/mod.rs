//! Named locks with fencing tokens, and the sessions that are their leases.
//!
//! Start with [`Node::lock`](crate::Node::lock). The [guide](crate::guide::locks) has examples.

pub(crate) mod acquire;
pub(crate) mod expiry;
pub(crate) mod info;
pub(crate) mod keeper;
pub(crate) mod lock_guard;
pub(crate) mod session;

pub use acquire::Lock;
pub use info::{LeaseState, LockInfo};
pub use lock_guard::LockGuard;
pub use tabularaft_engine::system::lock_token::FencingToken;
