//! The broker as a process: its start, and the tasks beside the connections.

mod absences;
mod broken_links;
pub(crate) mod hooks;
mod http;
mod job_holders;
mod losses;
mod monitor;
mod peer_service;
mod reload;
mod start;
mod stored_jobs;
mod sweeper;
mod voters_clocks;

pub(crate) use start::run;
#[cfg(feature = "test-hooks")]
pub(crate) use start::{open, wait_for_tables};
