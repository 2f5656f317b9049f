//! Time, randomness, tasks, text and the seams of the simulation. This layer imports from no other.
//!
//! # Invariants
//!
//! - During a long decision or a long apply, another worker takes over the sockets, the timers and the write
//!   thread's queue within 20 ms (`handover.rs`, `relief.rs`, `write_thread.rs`; decision 0041).
//! - No heartbeat waits behind a decision or an apply (`Runtimes::before_long_step` in `runtimes.rs`).
//! - Large requests of clients and large answers hold a share of one memory budget, whichever port the client
//!   uses (`budget.rs`; decision 0043).
//! - A read touches no counter (`counters.rs`), and a scrape of the metrics asks no other node
//!   (`admin/monitoring/`).

pub mod backoff;
pub mod budget;
pub(crate) mod bulk_rests;
pub mod bulk_window;
pub mod clocks;
pub mod concurrent;
pub mod counters;
pub mod debug;
pub mod encoding;
pub mod executor;
pub(crate) mod handover;
pub mod host;
pub(crate) mod logging;
pub(crate) mod memory_limit;
pub mod payload;
pub mod portable_limit;
pub mod progress;
pub mod progress_deadline;
pub(crate) mod quickest;
mod relief;
pub mod runtime;
pub mod runtimes;
pub(crate) mod send_window;
pub mod simulation;
pub mod system;
pub mod task;
pub mod text;
mod write_thread;
