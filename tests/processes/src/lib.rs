//! What all tests of real processes share. It needs no test hooks, so it runs the programs as they are released.
//!
//! An [`OwnedChild`] is any process, a [`NodeProcess`] is one `store-admin node run` over all its starts, and a cluster
//! is a list of those. Every function panics when a step fails.
#![cfg_attr(test, allow(clippy::unwrap_used, clippy::indexing_slicing))]

pub mod binary;
mod child;
mod cluster;
pub mod network;
mod node;
mod s3_server;
mod skipped;
pub mod wait;
mod words;

pub use child::{OwnedChild, command_on};
pub use cluster::{
    QUICK, assert_says, await_one_cluster, await_ready, create_table, join_cluster, leader_of, on_loopback,
    start_cluster, static_seeds,
};
pub use node::{NodeProcess, poll};
pub use s3_server::S3Server;
pub use skipped::{has_program, skipped_without};
pub use wait::{PATIENCE, eventually, retry, wait_for, wait_for_blocking};
pub use words::Words;
