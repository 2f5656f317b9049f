//! `store-admin` and node processes, as an operator uses them.
#![allow(clippy::unwrap_used, clippy::indexing_slicing, reason = "a test may panic")]

mod backup_commands;
mod bad_input;
mod binary;
mod command_messages;
mod conveniences;
mod http;
mod loading;
mod processes;
mod service_commands;
mod watching;
