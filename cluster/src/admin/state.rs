//! What a node keeps between the requests of administrative clients.

use std::sync::{Arc, OnceLock};

use parking_lot::Mutex;
use tabularaft_store::{BackupPart, BackupSource, View};

use super::handlers::operations::Operations;
use crate::base::executor::Executor;
use crate::engine::transfer::view_leases::ViewLeases;

/// Scans that may be open at once.
pub(super) const SCANS_MAX: usize = 64;

/// Backups that may be under way at once.
const BACKUPS_MAX: usize = 8;

/// What a node keeps for administrative clients.
pub(crate) struct AdminState {
    pub(super) operations: Operations,
    pub(super) scans: ViewLeases<Arc<HeldScan>>,
    pub(super) backups: ViewLeases<Arc<Mutex<HeldBackup>>>,
}

impl AdminState {
    pub(crate) fn new(executor: &Executor) -> Self {
        Self {
            operations: Operations::default(),
            scans: ViewLeases::new(SCANS_MAX, executor.clone()),
            backups: ViewLeases::new(BACKUPS_MAX, executor.clone()),
        }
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
    /// Storage keys of a set in memory, which has no order of its own. They are sorted once, for the first page
    /// that needs all of them, and kept for the pages after it.
    pub(super) sorted: OnceLock<Vec<Vec<u8>>>,
}

/// A backup between two of its parts.
pub(crate) struct HeldBackup {
    /// Dropped with the last part, which releases the view.
    pub(super) source: Option<BackupSource>,
    /// The number of the part that comes next.
    pub(super) next: u64,
    /// The previous part, in case it did not arrive and is requested again.
    pub(super) last: Option<BackupPart>,
}
