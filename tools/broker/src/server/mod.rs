//! The broker as a process: its start, and the tasks beside the connections.

mod hooks;
mod http;
mod monitor;
mod peer_service;
mod start;
mod sweeper;

pub(crate) use start::run;
