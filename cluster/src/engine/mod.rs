//! One replica: Raft, the write path, messages between members and the transfer of copies. It imports from `base` and
//! `transport`, and does not know the node that runs it.

pub(crate) mod config;
pub(crate) mod copy_safety;
pub(crate) mod error;
pub(crate) mod raft;
pub(crate) mod replica;
pub(crate) mod rpc;
pub(crate) mod system;
pub(crate) mod transfer;
pub(crate) mod write;
