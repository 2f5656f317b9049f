//! Which cells a version of a map sees.
//!
//! Each write gets the next stamp, and a version sees the cells up to its own last stamp. Clones share their cells, so only the
//! version that has the newest stamp may add one. Another clone that is written to *forks*: it continues with stamps of its own,
//! sees the cells of older leaves only up to the fork, and replaces such a leaf when it writes to it.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

#[cfg(feature = "test-hooks")]
thread_local! {
    /// A bug for the simulation to find: on this thread, a write takes the record before it away from older versions too.
    #[doc(hidden)]
    pub static RECLAIMS_EARLY: std::cell::Cell<bool> = const { std::cell::Cell::new(false) };
}

#[derive(Clone, Default)]
pub(super) struct Stamps {
    /// The stamp of the last write that this version has.
    last: u64,
    line: Arc<Line>,
}

/// What versions share that follow each other without a fork.
#[derive(Default)]
struct Line {
    newest: AtomicU64,
    /// The stamps after which the lines before this one were left, ascending.
    forks: Box<[u64]>,
}

impl Stamps {
    /// Begins a write.
    pub(super) fn advance(&mut self) {
        let (last, next) = (self.last, self.last + 1);
        if self.line.newest.compare_exchange(last, next, Ordering::Relaxed, Ordering::Relaxed).is_err() {
            let forks = self.line.forks.iter().copied().chain([last]).collect();
            self.line = Arc::new(Line { newest: next.into(), forks });
        }
        self.last = next;
    }

    #[cfg(test)]
    pub(super) fn newest(&self) -> Self {
        Self { last: self.line.newest.load(Ordering::Relaxed), ..self.clone() }
    }

    pub(super) fn last(&self) -> u64 {
        self.last
    }

    /// Whether both see the same cells of a leaf.
    pub(super) fn is_same(&self, other: &Self) -> bool {
        self.last == other.last && Arc::ptr_eq(&self.line, &other.line)
    }

    /// The last stamp that this version sees of cells that began at `born`.
    #[inline]
    pub(super) fn limit(&self, born: u64) -> u64 {
        #[cfg(feature = "test-hooks")]
        if RECLAIMS_EARLY.get() {
            return u64::MAX;
        }
        let forks = &self.line.forks;
        forks.get(forks.partition_point(|fork| *fork < born)).copied().unwrap_or(self.last)
    }

    /// Whether the present write may add to cells that began at `born`.
    pub(super) fn may_add_to(&self, born: u64) -> bool {
        self.line.forks.last().is_none_or(|fork| *fork < born)
    }
}
