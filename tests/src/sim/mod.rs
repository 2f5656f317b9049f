//! Whole clusters in one process and on one thread, from one seed: network, disks, threads, clocks and randomness are
//! simulated, so that a run can be repeated exactly.
//!
//! | file | holds |
//! |---|---|
//! | `run.rs` | one run: forming, faults, healing, checks |
//! | `fleet_state.rs`, `fault.rs`, `faults.rs` | how faults are applied to the cluster, their kinds, and their schedule |
//! | `clients.rs`, `execute.rs`, `client_log.rs` | the clients' operations, their execution, their outcomes |
//! | `large.rs` | small requests that change large records |
//! | `watchdog.rs` | invariants that are checked while it runs |
//! | `oracle.rs`, `final_reads.rs` | the check of everything at the end |
//! | `event_counts.rs` | how often each event happened |
//! | `mutations.rs` | bugs put back on purpose |
//! | `clock.rs`, `world.rs`, `machine.rs` | the time; machines with their processes |
//! | `network.rs`, `packet.rs`, `stream.rs`, `pace.rs` | connections, and how fast their links are |
//! | `disk.rs`, `file.rs` | disks |
//! | `data_dirs.rs` | data directories that are restored, copied, or without an identity |
//! | `threads.rs` | the store's workers |
//! | `polled.rs` | calls that are dropped |
//! | `command.rs`, `history.rs` | the command line, and the histories that it writes |

pub(crate) mod client_log;
mod clients;
mod clock;
mod command;
mod copy_modes;
mod data_dirs;
mod disk;
mod event_counts;
pub(crate) mod execute;
mod fault;
mod faults;
mod file;
mod final_reads;
mod fleet_state;
pub(crate) mod history;
mod large;
mod machine;
mod marks;
mod mutations;
mod network;
pub(crate) mod oracle;
mod pace;
mod packet;
mod polled;
mod ram_copies;
pub(crate) mod random;
mod run;
mod stream;
mod threads;
mod watchdog;
mod world;

#[cfg(test)]
mod copied_data;
#[cfg(test)]
mod cut_changes;
#[cfg(test)]
mod dropped;
#[cfg(test)]
mod elections;
#[cfg(test)]
mod founding;
#[cfg(test)]
mod half_done;
#[cfg(test)]
mod local_tables;
#[cfg(test)]
mod log_lines;
#[cfg(test)]
mod moved;
#[cfg(test)]
mod narrow_links;
#[cfg(test)]
mod outlived;
#[cfg(test)]
mod tests;

pub use command::command;
pub use event_counts::EventCounts;
pub use history::History;
pub use mutations::{MUTATIONS, SEEDS_MAX, hunt};
pub use run::{Failure, Plan, Report};
