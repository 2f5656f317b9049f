//! Nodes that start, stop, fail and recover.
#![allow(clippy::unwrap_used, clippy::indexing_slicing, reason = "a test may panic")]

mod chaos;
mod cluster_forms;
mod disk_failures;
mod failover;
mod fleet;
mod machine_crash;
mod membership;
mod owned;
mod panics;
mod restarts;
mod slow_links;
mod small_disk;
mod stalled_leader;
mod upkeep;
