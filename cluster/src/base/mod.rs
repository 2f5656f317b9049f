//! Time, randomness, tasks, text and the seams of the simulation. This layer imports from no other.

pub(crate) mod backoff;
pub(crate) mod budget;
pub(crate) mod bulk_window;
pub(crate) mod counters;
pub(crate) mod debug;
pub(crate) mod encoding;
pub(crate) mod example;
pub(crate) mod executor;
pub(crate) mod handover;
pub(crate) mod host;
pub(crate) mod memory_limit;
pub(crate) mod progress;
pub(crate) mod progress_deadline;
pub(crate) mod quickest;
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
pub(crate) mod text;
mod write_thread;
