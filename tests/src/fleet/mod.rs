//! `store-admin` processes that find each other, and the trials that the suite and `cargo xtask form` run on them.
//!
//! A trial panics when an outcome is wrong, and returns what depends on the speed of the machine. Only the program
//! compares that with limits. All other functions panic too when a step fails.
//!
//! | file | holds |
//! |---|---|
//! | `formation.rs`, `rolling.rs`, `detection.rs` | the trials |
//! | `soak/` | the long trial of `cargo xtask soak` |
//! | `writer.rs`, `throttle.rs` | write load; CPU starvation |
//! | `command.rs` | the command line, and the limits |

mod command;
pub mod detection;
pub mod formation;
pub mod rolling;
pub mod soak;
mod throttle;
mod writer;

pub use command::command;
pub use writer::{Writer, Writes, longest_gap};
