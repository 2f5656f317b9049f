//! How much of the volume a checkpoint may need, and how much it may have.
//!
//! A checkpoint copies each page that it changes, and the old pages are free only after it. So deleting one record in
//! every page needs the whole table a second time, unless it is spread over many checkpoints, which reuse each other's pages.

use std::path::Path;
use std::sync::atomic::{AtomicU64, Ordering};

use crate::os::files::FileSystem;

pub(crate) const PAGE_BYTES: u64 = 4096;
/// What is left for the database's own bookkeeping, and for the identity file.
pub(super) const SPARE_BYTES: u64 = 512 << 10;
/// A volume with less free space is nearly full.
pub(super) const NEARLY_FULL_BYTES: u64 = 256 << 20;
/// Less is not worth a commit.
const STEP_BYTES_MIN: u64 = 64 << 10;

/// The space around a database file.
///
/// Two steps may wait for a checkpoint or be in one, one more may be on its way through the log, and then comes the largest
/// request. Together that is under half of the free space. The rest is for undo trees, branch pages and a new segment of the log.
#[doc(hidden)]
#[derive(Debug, Clone, Copy)]
#[non_exhaustive]
pub struct Volume {
    /// The largest number if there is no limit, or none is known.
    pub free_bytes: u64,
    /// The length of the database file, with its free pages.
    pub file_bytes: u64,
}

impl Volume {
    /// A volume on which everything fits.
    pub const UNLIMITED: Self = Self { free_bytes: u64::MAX, file_bytes: 0 };

    /// What changes of this many keys and bytes may take: a page for each key, as far as the file has pages, and the bytes
    /// once in the log and twice in pages that are half full.
    #[must_use]
    pub fn needed_for(self, keys: u64, bytes: u64) -> u64 {
        (keys * PAGE_BYTES).min(self.file_bytes) + 3 * bytes
    }

    /// The need at which a checkpoint begins.
    #[must_use]
    pub fn step_bytes(self) -> u64 {
        step_bytes(self.free_bytes)
    }

    /// The greatest need of one request, which no checkpoint can divide.
    #[must_use]
    pub fn request_bytes_max(self) -> u64 {
        if self.free_bytes < 2 * SPARE_BYTES { 0 } else { self.free_bytes / 4 }
    }

    /// What one checkpoint may add to the undo trees of leases.
    pub(super) fn undo_bytes_max(self) -> u64 {
        self.free_bytes / 4
    }

    pub(crate) fn has_room_for(self, needed_bytes: u64) -> bool {
        needed_bytes + SPARE_BYTES <= self.free_bytes
    }
}

pub(super) fn step_bytes(free_bytes: u64) -> u64 {
    (free_bytes / 16).max(STEP_BYTES_MIN)
}

/// What the volume of a file has free; the largest number if the volume does not say.
pub(super) fn free_bytes(path: &Path, files: &dyn FileSystem) -> u64 {
    path.parent().and_then(|dir| files.free_bytes(dir).ok()).unwrap_or(u64::MAX)
}

/// The last measurement of a volume.
pub(crate) struct MeasuredVolume {
    free_bytes: AtomicU64,
    file_bytes: AtomicU64,
    /// What the changes that no checkpoint has yet may need.
    promised_bytes: AtomicU64,
}

impl Default for MeasuredVolume {
    fn default() -> Self {
        Self {
            free_bytes: AtomicU64::new(u64::MAX),
            file_bytes: AtomicU64::new(0),
            promised_bytes: AtomicU64::new(0),
        }
    }
}

impl MeasuredVolume {
    pub(crate) fn get(&self) -> Volume {
        Volume {
            free_bytes: self.free_bytes.load(Ordering::Relaxed),
            file_bytes: self.file_bytes.load(Ordering::Relaxed),
        }
    }

    pub(crate) fn promised_bytes(&self) -> u64 {
        self.promised_bytes.load(Ordering::Relaxed)
    }

    pub(crate) fn promise(&self, bytes: u64) {
        self.promised_bytes.store(bytes, Ordering::Relaxed);
    }

    pub(crate) fn set(&self, free_bytes: u64, file_bytes: u64) {
        self.free_bytes.store(free_bytes, Ordering::Relaxed);
        self.file_bytes.store(file_bytes, Ordering::Relaxed);
    }
}
