//! How a store is opened.

use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use tabularaft_schema::NodeName;

use crate::checkpoint::OnChange;
use crate::entry::position::LogIndex;
use crate::log::PurgeLimit;
use crate::os::files::{FileSystem, OsFiles};
use crate::os::threads::{OsThreads, Threads};
use crate::snapshot::retained_tables::RetainedTables;

/// Options of a [`Store`](crate::store::Store).
///
/// | option | unit | default | meaning |
/// |---|---|---|---|
/// | `checkpoint_bytes` | bytes | 64 MiB | changes, or log, after which a checkpoint begins; at four times as many waiting changes the store is overloaded |
/// | `checkpoint_interval` | time | 30 s | after which a checkpoint begins if anything has changed |
/// | `cache_bytes` | bytes | 32 MiB | cache of the database file; beyond it, disc-only tables read through the kernel's cache |
/// | `load_buffer_bytes` | bytes | 64 MiB | changes kept for one table while its records arrive; beyond, its copy has to catch up from the log |
/// | `history_bytes` | bytes | 16 MiB | changes kept for subscribers, see [`History`](crate::history::History); 0: none |
pub struct StoreOptions {
    /// This node's name in the schema.
    pub node: NodeName,
    /// Where the database files are; created if missing. `None`: a node without a disk, whose disk and disc-only
    /// copies lie in memory.
    pub dir: Option<PathBuf>,
    /// The file system that holds them.
    pub files: Arc<dyn FileSystem>,
    /// Where the store's threads come from.
    pub threads: Arc<dyn Threads>,
    /// See the table above.
    pub checkpoint_bytes: usize,
    /// See the table above.
    pub checkpoint_interval: Duration,
    /// See the table above.
    pub cache_bytes: usize,
    /// See the table above.
    pub load_buffer_bytes: usize,
    /// See the table above.
    pub history_bytes: usize,
    /// Whether the database file is compacted even if little of it is free.
    pub compacts: bool,
    /// Up to here the log was written before the process started. Ram tables are lost with the processes that held
    /// them, so one that the log creates up to here is not filled from the log: it is loading, as a ram table of
    /// the checkpoint is. `None`: the log is empty.
    pub replayed_upto: Option<LogIndex>,
    /// What the last store of the same process, in the same directory, had in memory alone: see
    /// [`Store::retained`](crate::store::Store::retained).
    pub retained: Option<RetainedTables>,
    /// Up to here the log is purged, so the checkpoint must reach at least as far: otherwise opening fails.
    pub purged_upto: Option<LogIndex>,
    /// The limit of the log that is applied: each checkpoint sets how far that log may be purged.
    pub purge_limit: PurgeLimit,
    /// Called after each checkpoint, and when the store has failed.
    pub on_change: Option<OnChange>,
}

impl StoreOptions {
    const MIB: usize = 1024 * 1024;

    /// The defaults, for a node without a disk.
    pub fn new(node: NodeName) -> Self {
        Self {
            node,
            dir: None,
            files: Arc::new(OsFiles),
            threads: Arc::new(OsThreads),
            checkpoint_bytes: 64 * Self::MIB,
            checkpoint_interval: Duration::from_secs(30),
            cache_bytes: 32 * Self::MIB,
            load_buffer_bytes: 64 * Self::MIB,
            history_bytes: 16 * Self::MIB,
            compacts: false,
            replayed_upto: None,
            retained: None,
            purged_upto: None,
            purge_limit: PurgeLimit::default(),
            on_change: None,
        }
    }

    /// How many bytes of records a piece of background work takes at a time: 8 MiB by default.
    pub(crate) fn slice_bytes(&self) -> usize {
        (self.checkpoint_bytes / 8).clamp(4 * 1024, 8 * Self::MIB)
    }

    /// Keeps disc copies in this directory.
    #[must_use]
    pub fn with_dir(self, dir: impl Into<PathBuf>) -> Self {
        Self { dir: Some(dir.into()), ..self }
    }
}

impl std::fmt::Debug for StoreOptions {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("StoreOptions")
            .field("node", &self.node)
            .field("dir", &self.dir)
            .field("checkpoint_bytes", &self.checkpoint_bytes)
            .field("checkpoint_interval", &self.checkpoint_interval)
            .field("cache_bytes", &self.cache_bytes)
            .field("load_buffer_bytes", &self.load_buffer_bytes)
            .field("history_bytes", &self.history_bytes)
            .field("replayed_upto", &self.replayed_upto)
            .field("retained", &self.retained)
            .field("purged_upto", &self.purged_upto)
            .finish_non_exhaustive()
    }
}
