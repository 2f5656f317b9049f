//! The broker as processes, with real clients.
#![allow(clippy::unwrap_used, clippy::indexing_slicing, reason = "a test may panic")]
#![expect(clippy::disallowed_methods, reason = "these tests run real processes in real time")]

mod commands;
mod harness;
mod protocol;
mod releases;
mod scenarios;
