//! Whole clusters in one process and on one thread, from one seed: network, disks, threads, clocks and randomness are
//! simulated, so that a run can be repeated exactly. The machines are those of `tabularaft-testing`.
//!
//! | file | holds |
//! |---|---|
//! | `driver/` | what all simulations share: time, the watchdog, the trace, and the faults of machines and links |
//! | `plan.rs`, `run.rs` | one run: forming, faults, healing, checks |
//! | `operator/`, `run/operated.rs` | random administrative requests, and the promises that they must not break |
//! | `fleet_state.rs`, `fault.rs`, `faults.rs` | how faults are applied to the cluster, their kinds, and their schedule |
//! | `clients.rs`, `execute.rs`, `client_log.rs` | the clients' operations, their execution, their outcomes |
//! | `load_balancer.rs`, `run/outside_clients.rs` | clients on a machine of their own |
//! | `large.rs` | small requests that change large records |
//! | `watchdog.rs` | invariants that are checked while it runs |
//! | `oracle.rs`, `order_oracle.rs`, `final_reads.rs` | the check of everything at the end |
//! | `marks.rs`, `log_output.rs` | counts of the rare paths that nodes took; their log |
//! | `linked_modules.rs` | keeps a seed's run the same in `trial` and in a test |
//! | `mutations.rs` | bugs put back on purpose |
//! | `data_dirs.rs` | data directories that are restored, copied, or without an identity |
//! | `old_files/` | starts on snapshots that are older than joins, removals and upgrades, and drills beside the original |
//! | `on_call/` | tight volumes and lasting faults, with an operator who follows the status while clients write |
//! | `durability.rs` | what synced and written transactions survive |
//! | `restores/` | deployments, restores and recoveries, against a ledger outside the clusters |
//! | `shards/`, `shard_losses/` | sharded tables under moves and faults; under restores, losses and full volumes |
//! | `scenarios/`, `seed_tests.rs` | tests of chosen sequences of faults, and of fixed seeds |
//! | `discovering/` | nodes with a discovery: trials and tests of formation, membership, downing and drain |
//! | `command.rs`, `history.rs` | the command line, and the histories that it writes |

pub(crate) mod client_log;
mod clients;
mod command;
mod copy_modes;
mod data_dirs;
mod discovering;
mod driver;
mod durability;
pub(crate) mod execute;
mod expiry;
mod fault;
mod faults;
mod final_reads;
mod fleet_state;
pub(crate) mod history;
mod large;
mod linked_modules;
mod load_balancer;
mod log_output;
mod marks;
mod mutations;
mod old_files;
mod on_call;
mod operator;
pub(crate) mod oracle;
mod order_oracle;
mod plan;
mod ram_copies;
mod remote;
mod restores;
pub mod round_trips;
mod run;
#[cfg(test)]
mod scenarios;
#[cfg(test)]
mod seed_tests;
mod shard_losses;
mod shards;
mod watchdog;

pub use command::command;
pub use event_counts::EventCounts;
pub use history::History;
pub use mutations::{MUTATIONS, SEEDS_MAX, hunt};
pub use plan::{Failure, Plan, Report};
pub(crate) use tabularaft_testing::sim::{
    clock, disk, event_counts, machine, network, pace, panics, polled, random, world,
};
