//! The simulated machines below [`Cluster`](crate::Cluster). The project's own simulation uses them directly; nothing
//! here is stable.
//!
//! | file | holds |
//! |---|---|
//! | `clock.rs`, `world.rs`, `machine.rs` | the time; machines with their processes |
//! | `memory_snapshot.rs` | machines that return to an earlier state without a start |
//! | `network.rs`, `packet.rs`, `stream.rs`, `pace.rs` | connections, and how fast their links are |
//! | `disk.rs`, `file.rs` | disks |
//! | `threads.rs` | the store's workers |
//! | `polled.rs`, `panics.rs` | calls that are dropped; panics in tasks |
//! | `random.rs`, `event_counts.rs` | random numbers from a seed; how often each event happened |

pub mod clock;
pub mod disk;
pub mod event_counts;
mod file;
pub mod machine;
pub mod memory_snapshot;
pub mod network;
pub mod pace;
mod packet;
pub mod panics;
pub mod polled;
pub mod random;
mod stream;
mod threads;
pub mod world;
