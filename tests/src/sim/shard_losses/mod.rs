//! Shards that move slots while clusters go back in time, vanish or fill up: `cargo xtask sim --trial shard-losses`.
//!
//! After each event the operator takes the runbook's way out. Then the shards must be sound, and a ledger outside the clusters
//! must have a cause for every record that is missing or has returned.
//!
//! | file | holds |
//! |---|---|
//! | `trial.rs` | one run: the choice of events, and the tests |
//! | `scenarios.rs` | courses that random events seldom take |
//! | `moves.rs`, `definitions.rs`, `losses.rs`, `drills.rs` | the operator's events |
//! | `restores.rs` | the restore of every backup of all shards at the end of a run |
//! | `operator.rs` | the operator's commands, and the audit after each event |
//! | `archive.rs` | the backups and the survivors' disks |
//! | `site.rs`, `inspection.rs` | the machines and their crashes; what their stores hold |
//! | `records.rs`, `callers.rs` | the tables, and their writers |
//! | `ledger.rs`, `ownership.rs` | the oracle, which imports nothing of the product |

mod archive;
mod callers;
mod definitions;
mod drills;
mod inspection;
mod ledger;
mod losses;
mod moves;
mod operator;
mod ownership;
mod records;
mod restores;
#[cfg(test)]
mod scenarios;
mod site;
mod trial;

pub(super) use trial::{BUGS, run, run_with};
