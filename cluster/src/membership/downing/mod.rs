//! Downing: whether the application's services on this node continue during a partition. Raft alone decides about data.
//!
//! # Invariants
//!
//! - Downing ends only the services of this node (`resolver.rs`; decision 0032).
//! - At most one side of a partition keeps its services, even if the sides know different members
//!   (`decision.rs`; decision 0039). `docs/reference/coordination-rules.md` lists the exceptions.

mod decision;
mod lease;
pub(crate) mod resolver;
