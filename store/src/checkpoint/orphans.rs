//! Whether a database file may have *orphans*: trees that no checkpoint refers to and that nobody holds.

use std::sync::OnceLock;
use std::sync::atomic::{AtomicU64, Ordering};

/// Connects the events that leave orphans with the thread that sweeps them.
#[derive(Default)]
pub(super) struct Orphans {
    /// Counts the events that may have left an orphan.
    noted: AtomicU64,
    /// The orphans of this many events are gone. `swept <= noted`
    swept: AtomicU64,
    wake_sweeper: OnceLock<Box<dyn Fn() + Send + Sync>>,
}

impl Orphans {
    /// A tree may have become an orphan, or may do so with the transaction that is open.
    pub(super) fn note(&self) {
        self.noted.fetch_add(1, Ordering::SeqCst);
        self.wake_sweeper();
    }

    /// How many events were noted so far.
    pub(super) fn noted(&self) -> u64 {
        self.noted.load(Ordering::SeqCst)
    }

    /// A sweep that began after this many events has left no orphan.
    pub(super) fn set_swept(&self, noted: u64) {
        self.swept.store(noted, Ordering::SeqCst);
    }

    pub(super) fn may_exist(&self) -> bool {
        self.swept.load(Ordering::SeqCst) < self.noted()
    }

    /// `wake` is called from any thread, with any lock held. Only the first call counts.
    pub(super) fn wake_sweeper_with(&self, wake: impl Fn() + Send + Sync + 'static) {
        let _ = self.wake_sweeper.set(Box::new(wake));
        if self.may_exist() {
            self.wake_sweeper();
        }
    }

    pub(super) fn wake_sweeper(&self) {
        if let Some(wake) = self.wake_sweeper.get() {
            wake();
        }
    }
}
