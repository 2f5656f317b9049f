//! The tests of the README: the library and `store-admin` as they are released, with real processes, sockets and files.
//! They need no other program and no special rights.
#![allow(clippy::unwrap_used, clippy::indexing_slicing, reason = "a test may panic")]

mod backup_commands;
#[cfg(unix)]
mod changed_files;
mod clones;
mod command_messages;
mod copy_commands;
mod embedded;
mod forming;
mod loading;
mod members;
mod pods;
mod processes;
mod readiness;
mod recovery;
mod recovery_guards;
mod scans;
mod settings;
mod usage_tips;
mod watching;
