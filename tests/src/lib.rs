//! Whole-cluster tests: the harness and its parts.
//!
//! [`TestCluster`] runs several nodes in this process and injects faults into their links and disks. The writers
//! of [`workload`] write meanwhile and know afterwards which records must exist; the clients of
//! [`list_append_clients`] record a [`history`] for the [`checker`]; [`Callers`] run the [`classics`]. [`binary`]
//! is for tests of real processes, [`fleet`] lets these find each other, and [`chaos`] injects faults into them.
//! The trials of [`services`] run both on processes and in the [simulation](sim).
#![cfg_attr(test, allow(clippy::unwrap_used, clippy::indexing_slicing))]

pub mod binary;
mod callers;
pub mod chaos;
pub mod checker;
pub mod classics;
mod cluster;
mod cluster_builder;
pub mod fleet;
pub mod history;
pub mod list_append_clients;
mod log_output;
pub mod namespaces;
mod node_dir;
pub mod process;
pub mod relay;
pub mod reserved_port;
pub mod services;
pub mod silence;
pub mod sim;
mod skipped;
mod table_contents;
pub mod tables;
mod test_node;
pub mod wait;
pub mod workload;

pub use callers::Callers;
pub use cluster::TestCluster;
pub use cluster_builder::ClusterBuilder;
pub use node_dir::NodeDir;
pub use skipped::skipped_without;
pub use table_contents::{TableContents, contents_of};
pub use test_node::TestNode;
pub use wait::{PATIENCE, eventually, retry, wait_for, wait_for_blocking};
