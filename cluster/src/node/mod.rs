//! A node: the parts that outlive the incarnations of its data, and the handle `Node`. It imports from `engine` and the layers
//! below it. Higher layers add their own methods to `Node`.
//!
//! # Invariants
//!
//! A member's connection reaches only the cluster for which the connection was opened. A node that has left
//! is in another cluster, where the same ids denote other nodes (`NodeShared::replica_for` in `shared.rs`).

pub(crate) mod any_record;
mod ballast;
pub(crate) mod call_span;
pub(crate) mod discarded_data;
pub(crate) mod example;
pub(crate) mod handle;
pub(crate) mod health;
mod identity_cell;
pub(crate) mod journal;
pub(crate) mod lifecycle;
pub(crate) mod missing_files;
mod owned_loss;
mod queued_writes;
pub(crate) mod readiness;
pub(crate) mod reason;
pub(crate) mod room_for_copies;
pub(crate) mod running;
pub(crate) mod shared;
pub(crate) mod shutdown_hooks;
mod staged_storage;
pub(crate) mod storage;
pub(crate) mod wiring;
