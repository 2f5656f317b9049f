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

pub(crate) mod backoff;
pub(crate) mod budget;
pub(crate) mod bulk_window;
pub(crate) mod concurrent;
pub(crate) mod counters;
pub(crate) mod debug;
pub(crate) mod encoding;
pub(crate) mod example;
pub(crate) mod executor;
pub(crate) mod handover;
pub(crate) mod host;
pub(crate) mod memory_limit;
pub(crate) mod portable_limit;
pub(crate) mod progress;
pub(crate) mod progress_deadline;
pub(crate) mod quickest;
pub(crate) mod released_texts;
mod relief;
pub(crate) mod runtime;
pub(crate) mod runtimes;
pub(crate) mod send_window;
#[cfg(any(test, feature = "test-hooks"))]
#[doc(hidden)]
pub mod simulation;
#[cfg(not(any(test, feature = "test-hooks")))]
#[allow(dead_code, unreachable_pub, reason = "a simulation alone uses the rest")]
pub(crate) mod simulation;
pub(crate) mod system;
pub(crate) mod task;
pub(crate) mod text;
mod write_thread;
