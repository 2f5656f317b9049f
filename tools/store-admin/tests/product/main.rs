//! The tests of the README: the library and `store-admin` as they are released, with real processes, sockets and files.
//! They need no other program and no special rights.
#![allow(clippy::unwrap_used, clippy::indexing_slicing, reason = "a test may panic")]

mod backup_commands;
#[cfg(unix)]
mod changed_files;
mod clones;
mod command_messages;
mod consent;
mod copy_commands;
mod current_reads;
mod embedded;
mod empty_nodes;
mod forming;
mod leaks;
mod loading;
mod members;
mod named_changes;
mod pods;
mod processes;
mod readiness;
mod recovery;
mod recovery_guards;
mod scans;
mod sequences;
mod settings;
mod usage_tips;
mod watching;
