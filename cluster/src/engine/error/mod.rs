//! Errors of reads, writes, starts and changes of membership.

pub(crate) mod node;
pub(crate) mod table;

pub use node::{JoinError, MembershipError, Mismatch, NotReady, StartError};
pub use table::{FailedWrite, FlushError, ReadError, TableError, TooLarge, WriteError};
