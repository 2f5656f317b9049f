//! `broker ctl`, `broker demo`, and `store-admin` against brokers.

mod access;
mod cluster;
mod demo;
mod listings;
pub(crate) mod shell;
mod trace;
