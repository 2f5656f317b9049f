//! Brokers as processes, and the clients that load all of them alike.

mod brokers;
mod client;
mod traffic;

pub(crate) use brokers::{Brokers, CONNECTS_AT_ONCE, Contestant};
pub(crate) use client::Client;
pub(crate) use traffic::{Outcome, Workload};
