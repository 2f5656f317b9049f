//! What sweeps, index builds and copies have written to a database file since its last checkpoint.
//!
//! Each disc-only table reads the file as of that checkpoint, so no page that a later commit replaces is reused before
//! the next checkpoint. Until then the file grows by up to all that is written, even in a sweep.

use std::sync::OnceLock;
use std::sync::atomic::{AtomicU64, Ordering};

/// Counts those bytes, and tells the store about them.
#[derive(Default)]
pub(super) struct BackgroundWrites {
    bytes: AtomicU64,
    on_commit: OnceLock<Box<dyn Fn() + Send + Sync>>,
}

impl BackgroundWrites {
    /// Only the first call counts.
    pub(super) fn report_to(&self, on_commit: impl Fn() + Send + Sync + 'static) {
        let _ = self.on_commit.set(Box::new(on_commit));
    }

    pub(super) fn note_commit(&self, bytes: u64) {
        self.bytes.fetch_add(bytes, Ordering::Relaxed);
        if let Some(report) = self.on_commit.get() {
            report();
        }
    }

    pub(super) fn bytes(&self) -> u64 {
        self.bytes.load(Ordering::Relaxed)
    }

    /// A checkpoint has begun.
    pub(super) fn reset(&self) {
        self.bytes.store(0, Ordering::Relaxed);
    }
}
