//! `store-admin` processes that find each other, and the trials that the suite and `cargo xtask form` run on them.
//!
//! A trial panics when an outcome is wrong, and returns what depends on the speed of the machine. Only the program
//! compares that with limits. All other functions panic too when a step fails.
//!
//! | file | holds |
//! |---|---|
//! | `node.rs`, `child.rs` | a node over all its starts; a process that ends with its handle |
//! | `cluster.rs` | starting several nodes, and waiting until they agree |
//! | `formation.rs`, `rolling.rs`, `detection.rs` | the trials |
//! | `soak/` | the long trial of `cargo xtask soak` |
//! | `writer.rs`, `throttle.rs` | write load; CPU starvation |
//! | `command.rs` | the command line, and the limits |

mod child;
mod cluster;
mod command;
pub mod detection;
pub mod formation;
mod node;
pub mod rolling;
pub mod soak;
mod throttle;
mod writer;

pub use child::OwnedChild;
pub use cluster::{await_one_cluster, leader_of, on_loopback, start_cluster, static_seeds};
pub use command::command;
pub use node::{FleetNode, poll};
pub use writer::{Writer, Writes, create_table, longest_gap};
