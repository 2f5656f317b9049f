//! Names, calls, locks and a singleton on three nodes under faults. The same trials run on real processes
//! (`cargo xtask services`) and in the [simulation](crate::sim); `docs/histories.md` describes their history.
//!
//! A trial fails when an outcome is wrong. Times are only reported, each with its limit.
//!
//! | file | holds |
//! |---|---|
//! | `trials.rs`, `timings.rs` | the trials with faults; those that only measure |
//! | `driver.rs`, `report.rs` | the steps of a trial, on either testbed; its figures |
//! | `processes.rs` | the testbed of real processes |
//! | `application.rs`, `workload.rs` | what a node does on request; what it does all the time |
//! | `history.rs`, `checks.rs` | what the nodes record, and what must hold in it |
//! | `command.rs` | the command line |

pub(crate) mod application;
mod checks;
mod command;
pub(crate) mod driver;
pub(crate) mod history;
mod processes;
mod report;
pub mod timings;
pub mod trials;
mod workload;

pub use command::command;
pub use driver::{Driver, Fault};
pub use processes::on_processes;
pub use report::Report;
