//! `broker ctl`, `broker demo`, and `store-admin` against brokers.

mod access;
mod cluster;
mod demo;
mod listings;
mod shell;
mod trace;
