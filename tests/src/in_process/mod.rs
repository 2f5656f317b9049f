//! Clusters whose nodes all run in the process of the test, with faults of their links and disks.

pub(crate) mod cluster;
pub(crate) mod cluster_builder;
mod log_output;
pub(crate) mod node_dir;
pub(crate) mod table_contents;
pub(crate) mod test_node;
