//! `broker demo`: three brokers on this machine, real clients, and a crash. It prints only what it has checked.

mod client;
mod node;
mod steps;

pub(super) use steps::run;
