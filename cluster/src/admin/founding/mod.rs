//! Forming a cluster from a backup, before the cluster serves; see decision 0031.

pub(crate) mod from_backup;
mod staged_node;
