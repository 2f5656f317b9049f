//! Errors of reads, writes, starts and changes of membership.

pub(crate) mod fate;
pub(crate) mod node;
mod remote;
pub(crate) mod table;

pub(crate) use node::WITHOUT_QUORUM;
pub use node::{JoinError, MembershipError, Mismatch, NotReady, StartError};
pub use remote::RemoteError;
pub use table::{FailedWrite, FlushError, ReadError, TableError, TooLarge, WriteError};
