//! Whole-cluster tests: the harness and its parts.
//!
//! [`TestCluster`] runs several nodes in this process and injects faults into their links and disks. Its [`clients`]
//! write meanwhile: they know afterwards which records must exist, record a [`history`] for the [`checker`], or run
//! the [`classics`]. [`tabularaft_processes`] runs real processes, [`fleet`] lets these
//! find each other, and [`chaos`] injects faults into them.
//! The trials of [`services`] run both on processes and in the [simulation](sim).
#![cfg_attr(test, allow(clippy::unwrap_used, clippy::indexing_slicing))]

pub mod chains;
pub mod chaos;
pub mod checker;
pub mod classics;
pub mod clients;
pub mod fleet;
pub mod history;
mod in_process;
pub mod releases;
pub mod services;
pub mod sim;
pub mod tables;

pub use clients::callers::Callers;
pub use in_process::cluster::TestCluster;
pub use in_process::cluster_builder::ClusterBuilder;
pub use in_process::node_dir::NodeDir;
pub use in_process::table_contents::{TableContents, contents_of};
pub use in_process::test_node::TestNode;
pub use tabularaft_processes::{
    PATIENCE, binary, eventually, network, retry, skipped_without, wait, wait_for, wait_for_blocking,
};
