//! Downing: whether the application's services on this node continue during a partition. Raft alone decides about data.

mod decision;
mod lease;
pub(crate) mod resolver;
