//! Errors of calls, registrations and locks.

pub(crate) mod call;
pub(crate) mod register;

pub use call::CallError;
pub use register::{LockError, RegisterError};
