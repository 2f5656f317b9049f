//! Today's tree against the releases. The ignored tests need the programs of a release: `cargo xtask compat` and
//! `cargo xtask upgrade` build these and run them.
#![allow(clippy::unwrap_used, clippy::indexing_slicing, reason = "a test may panic")]

mod every_command;
mod interface;
mod killed_clusters;
mod levels;
mod migration;
mod samples;
mod stored;
mod stored_shards;
mod upgrade;
