//! In how large parts a database file is synced.
//!
//! A sync of the log queues behind a sync of the database on the same disk, and every synced write waits for the log. All
//! nodes reach a checkpoint at the same entry, so no majority is spared. Small parts shorten that wait, and make the
//! checkpoint slower. So a checkpoint takes small parts only while nothing waits for it.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

const GENTLE_PART_BYTES: u64 = 256 << 10;
const HURRIED_PART_BYTES: u64 = 16 << 20;

/// Clones share the pace, which is hurried at first.
#[derive(Debug, Clone, Default)]
pub(crate) struct SyncPace {
    is_gentle: Arc<AtomicBool>,
}

impl SyncPace {
    pub(super) fn be_gentle(&self) {
        self.is_gentle.store(true, Ordering::Relaxed);
    }

    pub(crate) fn hurry(&self) {
        self.is_gentle.store(false, Ordering::Relaxed);
    }

    pub(super) fn part_bytes(&self) -> u64 {
        if self.is_gentle.load(Ordering::Relaxed) { GENTLE_PART_BYTES } else { HURRIED_PART_BYTES }
    }
}
