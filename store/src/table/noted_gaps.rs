//! The gaps that scans have found in an overlay, and which of its versions may use them.
//!
//! A key that an overlay has put or deleted stays hidden, and the records below an overlay stay the same through every
//! checkpoint and lease. So a gap holds for the version in which it was found, and for all that descend from that one. A
//! cleared table, a freeze and a change of mode begin a new overlay, which has no gaps.
//!
//! # Invariants
//!
//! - A version uses only gaps that were found in itself or in its ancestors.
//! - A version keeps each gap that it has inherited or found, whatever newer versions note. So an old view pays for a
//!   stretch of deleted records once.
//! - The locks are held only to copy or to add gaps, never during a read of the disk or a visit. The line's comes first.

use std::sync::Arc;

use parking_lot::Mutex;

use crate::table::gaps::{Gap, Gaps};

/// A scan notes a gap when it has stepped over this many deleted records in a row.
pub(crate) const STEPS_PER_GAP: usize = 32;

/// The gaps of one version of an overlay. A clone is the same version, until either is changed.
#[derive(Clone)]
pub(crate) struct NotedGaps {
    /// How many changes this version has. Log indexes would not do: the writer also scans within an entry.
    changes: u64,
    /// Shared only by clones with the same changes.
    own: Arc<Mutex<Gaps>>,
    line: Arc<Mutex<Line>>,
}

/// What versions share that follow each other without a fork. Through it, a gap that a scan finds late still reaches the
/// versions that were made meanwhile.
struct Line {
    /// The changes of the newest version.
    newest: u64,
    /// Covers the gaps of all versions.
    gaps: Gaps,
    /// The changes of the newest version that has noted a gap.
    holds_from: u64,
}

impl NotedGaps {
    /// Begins a change of the overlay.
    pub(crate) fn advance(&mut self) {
        let inherited = {
            let mut line = self.line.lock();
            (line.newest == self.changes).then(|| {
                line.newest += 1;
                line.gaps.clone()
            })
        };
        let Some(inherited) = inherited else {
            // Another clone has gone on with other changes, whose gaps do not hold here.
            *self = Self::new_line(self.known());
            return self.advance();
        };

        self.changes += 1;
        match Arc::get_mut(&mut self.own) {
            Some(own) => *own.get_mut() = inherited,
            None => self.own = Arc::new(Mutex::new(inherited)),
        }
    }

    /// The gaps that hold for this version.
    pub(crate) fn known(&self) -> Gaps {
        let line = self.line.lock();
        let mut own = self.own.lock();
        if line.holds_from <= self.changes {
            *own = line.gaps.clone();
        }
        own.clone()
    }

    /// Notes that this version hides every older record in the gap.
    pub(crate) fn note(&self, gap: Gap<'_>) {
        let mut line = self.line.lock();
        line.gaps.add(gap);
        line.holds_from = line.holds_from.max(self.changes);

        let mut own = self.own.lock();
        if line.holds_from == self.changes {
            *own = line.gaps.clone();
        } else {
            own.add(gap);
        }
    }

    pub(crate) fn heap_bytes(&self) -> usize {
        self.known().heap_bytes()
    }

    fn new_line(gaps: Gaps) -> Self {
        let own = Arc::new(Mutex::new(gaps.clone()));
        Self { changes: 0, own, line: Arc::new(Mutex::new(Line { newest: 0, gaps, holds_from: 0 })) }
    }
}

impl Default for NotedGaps {
    fn default() -> Self {
        Self::new_line(Gaps::default())
    }
}
