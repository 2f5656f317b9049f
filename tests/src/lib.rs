//! Whole-cluster tests: the harness and its parts.
//!
//! [`TestCluster`] runs several nodes in this process and injects faults into their links and disks. Its [`clients`]
//! write meanwhile: they know afterwards which records must exist, record a [`history`] for the [`checker`], or run
//! the [`classics`]. [`binary`], [`process`] and [`network`] are for tests of real processes, [`fleet`] lets these
//! find each other, and [`chaos`] injects faults into them.
//! The trials of [`services`] run both on processes and in the [simulation](sim).
#![cfg_attr(test, allow(clippy::unwrap_used, clippy::indexing_slicing))]

pub mod binary;
pub mod chaos;
pub mod checker;
pub mod classics;
pub mod clients;
pub mod fleet;
pub mod history;
mod in_process;
pub mod network;
pub mod process;
pub mod releases;
pub mod services;
pub mod sim;
mod skipped;
pub mod tables;
pub mod wait;

pub use clients::callers::Callers;
pub use in_process::cluster::TestCluster;
pub use in_process::cluster_builder::ClusterBuilder;
pub use in_process::node_dir::NodeDir;
pub use in_process::table_contents::{TableContents, contents_of};
pub use in_process::test_node::TestNode;
pub use skipped::skipped_without;
pub use wait::{PATIENCE, eventually, retry, wait_for, wait_for_blocking};
