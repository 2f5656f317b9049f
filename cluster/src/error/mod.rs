//! Errors, one enum per family of operations.

mod any;
mod call;
mod node;
mod register;
mod table;

pub use any::Error;
pub use call::CallError;
pub use node::{JoinError, MembershipError, Mismatch, NotReady, StartError};
pub use register::{LockError, RegisterError};
pub use table::{FailedWrite, FlushError, ReadError, TableError, TooLarge, WriteError};

#[doc(hidden)]
#[expect(deprecated, reason = "the former names are kept")]
pub use crate::former_names::LeaveError;
