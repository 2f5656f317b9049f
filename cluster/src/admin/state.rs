//! What a node keeps between the requests of administrative clients.

use std::collections::BTreeSet;
use std::sync::atomic::AtomicBool;
use std::sync::{Arc, OnceLock};
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use tabularaft_engine::base::budget::Share;
use tabularaft_engine::base::executor::Executor;
use tabularaft_engine::base::runtime;
use tabularaft_engine::transfer::stride::Stride;
use tabularaft_engine::transfer::view_leases::ViewLeases;
use tabularaft_schema::TableName;
use tabularaft_store::{BackupPart, BackupSource, KeyOrder, View};
use tokio::sync::watch;

use super::backup::scheduled::BackupSchedule;
use super::handlers::operations::Operations;
use super::monitoring::shards::NotedShards;

/// Scans that may be open at once.
pub(super) const SCANS_MAX: usize = 64;

/// Backups that may be under way at once.
const BACKUPS_MAX: usize = 8;

/// Without a quorum the accepted writes cannot end.
const FINISH_TIMEOUT: Duration = Duration::from_secs(5);

/// What a node keeps for administrative clients.
pub(crate) struct AdminState {
    pub(super) operations: Operations,
    pub(super) scans: ViewLeases<Arc<HeldScan>>,
    pub(super) backups: ViewLeases<Arc<Mutex<HeldBackup>>>,
    /// True once the node takes no more writes of clients. Each accepted write holds a receiver.
    writes: watch::Sender<bool>,
    /// When a request that was refused for its rights was last logged.
    pub(super) refusal_logged: Mutex<Option<Instant>>,
    pub(super) backup_schedule: OnceLock<BackupSchedule>,
    /// By this node's schedule, no backup has been verified for two intervals.
    pub(super) is_backup_overdue: AtomicBool,
    /// The same for the backups of all shards.
    pub(super) is_shards_backup_overdue: AtomicBool,
    pub(super) shards: NotedShards,
    /// The sets of tables that the program lets a restore replace only together.
    pub(super) restore_groups: Mutex<BTreeSet<BTreeSet<TableName>>>,
}

impl AdminState {
    pub(crate) fn new(executor: &Executor) -> Self {
        Self {
            operations: Operations::default(),
            scans: ViewLeases::new(SCANS_MAX, executor.clone()),
            backups: ViewLeases::new(BACKUPS_MAX, executor.clone()),
            writes: watch::Sender::new(false),
            refusal_logged: Mutex::default(),
            backup_schedule: OnceLock::new(),
            is_backup_overdue: AtomicBool::new(false),
            is_shards_backup_overdue: AtomicBool::new(false),
            shards: NotedShards::default(),
            restore_groups: Mutex::default(),
        }
    }

    /// A stopping node waits for the write until the result is dropped. `None`: it is too late.
    pub(crate) fn accept_write(&self) -> Option<watch::Receiver<bool>> {
        Some(self.writes.subscribe()).filter(|is_closed| !*is_closed.borrow())
    }

    /// Refuses further writes of clients, and lets the accepted ones end, so that none has an unknown outcome.
    pub(crate) async fn finish_writes(&self) {
        self.writes.send_replace(true);
        runtime::within(FINISH_TIMEOUT, self.writes.closed()).await;
    }

    /// Releases a backup that its client has stopped reading.
    pub(crate) fn forget_backup(&self, backup: u64) {
        self.backups.close(backup);
    }

    /// Releases all views when the store is stopped: a view would keep its files open.
    pub(crate) fn release_views(&self) {
        self.scans.close_all();
        self.backups.close_all();
    }
}

/// What is kept of a scan between two pages.
pub(crate) struct HeldScan {
    pub(super) view: Arc<View>,
    /// The key order of a set in memory, which has no order of its own. The order is made for the second page, and kept
    /// for the later pages, if the budget has room.
    pub(super) sorted: Mutex<Option<Arc<SortedKeys>>>,
    /// Whether another scan has taken the room of those keys.
    pub(super) has_lost_keys: AtomicBool,
}

pub(crate) struct SortedKeys {
    pub(super) order: KeyOrder,
    pub(super) _share: Share,
}

/// A backup between two of its parts.
pub(crate) struct HeldBackup {
    /// Dropped with the last part, which releases the view.
    pub(super) source: Option<BackupSource>,
    pub(super) has_all_tables: bool,
    /// The number of the part that comes next.
    pub(super) next: u64,
    /// The previous part, in case it did not arrive and is requested again.
    pub(super) last: Option<BackupPart>,
    pub(super) stride: Stride,
    /// When the last answer left.
    pub(super) answered_at: Instant,
}
