//! Downing: whether the application's services on this node go on during a partition. Raft alone decides about data.

pub(crate) mod config;
mod decision;
pub(crate) mod resolver;
