//! The Raft log on disk, the only part of a node that must be synced.
//!
//! [`RaftLog`] holds entries, votes, truncations and purges in one sequence of *segments*, because two files synced one
//! after the other cost twice. Each group of operations is one *frame*, each operation one or more *records*.
//!
//! | file | says |
//! |---|---|
//! | `raft_log.rs` | the handle |
//! | `shared.rs`, `writer.rs` | the queue, and what empties it: a thread, or the caller that appends |
//! | `table.rs`, `bounds.rs` | what is known in memory of each entry and of the two ends |
//! | `purge_limit.rs` | how far the checkpoint lets it be purged |
//! | `segment.rs`, `frame.rs`, `record.rs` | the three layers of the format, from the outside in |
//! | `tail_marker.rs` | up to where the log was written, kept beside it |
//! | `recovery.rs` | opening: replay, torn tails and damage |
//! | `reader.rs` | reading entries that are not in memory any more |
//!
//! ```
//! use tabularaft_store::Position;
//! use tabularaft_store::log::{Durability, LogEntry, LogOptions, RaftLog};
//!
//! let dir = tempfile::tempdir()?;
//! let (log, _) = RaftLog::open(dir.path(), LogOptions::default())?;
//! let (stored, wait) = std::sync::mpsc::sync_channel(1);
//! let entry = LogEntry { position: Position::new(1, 0), payload: "hello".into() };
//! log.append(vec![(entry, Durability::Synced)], Box::new(move |result| stored.send(result).expect("still waiting")))?;
//! wait.recv()??;
//! log.close()?;
//!
//! let (log, recovered) = RaftLog::open(dir.path(), LogOptions::default())?;
//! assert_eq!(recovered.last, Some(Position::new(1, 0)));
//! assert_eq!(log.read(0..1, usize::MAX)?.len(), 1);
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! ```

mod bounds;
mod entry;
mod error;
mod frame;
mod little_endian;
mod options;
#[cfg(feature = "test-hooks")]
mod power_loss;
mod purge_limit;
mod raft_log;
mod reader;
mod record;
mod recovery;
mod segment;
mod shared;
mod table;
mod tail_marker;
mod writer;

pub use entry::{Durability, LogBounds, LogEntry, OnDone, Recovered, SyncedMark, TornTail};
pub use error::LogError;
pub use options::LogOptions;
#[cfg(feature = "test-hooks")]
#[doc(hidden)]
pub use power_loss::{simulate_power_loss, simulate_torn_power_loss};
pub use purge_limit::PurgeLimit;
pub use raft_log::RaftLog;
pub use record::PAYLOAD_BYTES_MAX;
pub(crate) use segment::is_segment;
pub(crate) use tail_marker::END_FILE;
