//! `cargo xtask sim --trial broker`: real brokers on simulated machines, with random clients and faults.
//!
//! | file | holds |
//! |---|---|
//! | `trial.rs` | one run: rounds of traffic and faults, each followed by a rest |
//! | `brokers.rs`, `faults.rs` | the machines with their brokers, and what happens to them |
//! | `clients/` | devices that publish, subscribers, and clients that never retry a refusal |
//! | `history.rs` | the clients' packets, the faults, and the changes of the table `retained` |
//! | `oracle/` | the five promises of the broker's README, judged from that history alone |
//! | `seed_tests.rs`, `clock_tests.rs` | tests of fixed seeds, and of chosen wrong clocks |
#![expect(clippy::indexing_slicing, reason = "ids are positions in the history, and a panic fails the seed")]

mod brokers;
mod clients;
#[cfg(test)]
mod clock_tests;
mod command;
mod faults;
mod history;
mod oracle;
#[cfg(test)]
mod seed_tests;
mod trial;

fn main() -> std::process::ExitCode {
    command::run()
}
