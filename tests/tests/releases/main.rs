//! Today's tree against the releases. The ignored tests need the programs of a release: `cargo xtask compat` and
//! `cargo xtask upgrade` build these and run them.
#![allow(clippy::unwrap_used, clippy::indexing_slicing, reason = "a test may panic")]

mod client_program;
mod every_command;
mod failover;
mod interface;
mod levels;
mod migration;
mod mixed;
mod moving_shards;
mod rolling;
mod samples;
mod stored;
mod stored_shards;
mod typed_client;
