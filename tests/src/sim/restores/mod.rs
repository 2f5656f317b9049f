//! Deployments, restores and recoveries in a random order, under writes and faults: `cargo xtask sim --trial restores`.
//!
//! Records may go back in time. Numbers and the rules that delete records may not. A ledger outside the clusters checks that.
//!
//! | file | holds |
//! |---|---|
//! | `trial.rs` | one run: the choice of events, and the tests |
//! | `deployments.rs`, `backups.rs`, `foundings.rs`, `recoveries.rs` | the operator's events |
//! | `drill.rs` | the restore of every backup at the end of a run |
//! | `operator.rs` | what the operator knows, and the audit after each event |
//! | `site.rs` | the machines, their programs and their crashes |
//! | `builds.rs`, `program.rs` | the builds of the application, and their calls of the store |
//! | `clients.rs` | the writers and the subscriber, who keep old versions, tokens and positions |
//! | `ledger.rs`, `history.rs` | the oracle, which imports nothing of the product |

mod backups;
mod builds;
mod clients;
mod deployments;
mod drill;
mod foundings;
pub(super) mod history;
mod ledger;
mod operator;
mod program;
pub(super) mod recoveries;
pub(super) mod site;
mod trial;

pub(super) use trial::{BUGS, run, run_with};
