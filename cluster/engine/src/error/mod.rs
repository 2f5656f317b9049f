//! Errors of reads, writes, starts and changes of membership.

pub mod fate;
pub(crate) mod node;
mod remote;
pub(crate) mod table;
mod without_values;

pub use node::{JoinError, MembershipError, Mismatch, NotReady, StartError, WITHOUT_QUORUM};
pub use remote::RemoteError;
pub use table::{FailedWrite, FlushError, ReadError, TableError, TooLarge, WriteError};
