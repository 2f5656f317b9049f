//! The task of one client, from its CONNECT to the end of its session.
//!
//! It works in rounds: handle the packets that have arrived, take messages to send, commit what both have changed, and
//! only then write to the socket. So no client sees anything of a durable session that the store does not have.

mod abandoned;
mod attachment;
mod exit_check;
mod inbound;
mod left_jobs;
mod outbound;
mod release;
mod round;
pub(crate) mod session_rules;
mod sources;
mod stale_ids;
mod subscriptions;
mod task;
mod unfinished;
mod wire;

pub(crate) use task::{Arrival, serve};
