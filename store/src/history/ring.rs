//! The published history: a ring of entries, bounded in bytes.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;

use parking_lot::{Mutex, MutexGuard};
use tabularaft_schema::TableId;

use super::change::HistoryEntry;
use super::recorder::Staged;
use crate::entry::position::{LogIndex, Position};

/// The history knows the beginnings of at most this many terms, and is cut to these terms: each election adds one,
/// even if nothing is written.
const TERMS_MAX: usize = 1024;

/// The changes of the entries published last. Any number of readers can read it; each keeps its own position, which
/// costs the history nothing.
pub struct History {
    bytes_max: usize,
    ring: Mutex<Ring>,
}

#[derive(Default)]
struct Ring {
    /// Entries with changes, oldest first.
    entries: VecDeque<(Arc<HistoryEntry>, usize)>,
    /// Of `entries` together. Invariant: `bytes <= bytes_max`.
    bytes: usize,
    /// Every change of the entries from `begin` on and before `end` is in `entries`. Invariant: `begin <= end`.
    begin: u64,
    end: u64,
    /// Where each term began, oldest first: the term of every entry from the one before `begin` on is known.
    terms: VecDeque<Position>,
    /// Tables of which only the changes from this log index on are known. Invariant: greater than `begin`.
    table_begins: BTreeMap<TableId, u64>,
}

/// Some entries of the history.
#[derive(Debug, Clone)]
pub struct HistoryPage {
    /// The entries, in the order of the log. They may have changes of other tables, too.
    pub entries: Vec<Arc<HistoryEntry>>,
    /// The position after them, and after entries without changes: what to read after next. `None` if the log has
    /// nothing yet.
    pub upto: Option<Position>,
}

/// Why the history cannot return the requested changes.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum HistoryError {
    /// It no longer reaches back far enough.
    #[error("the changes up to log index {oldest} are no longer kept")]
    Compacted {
        /// The lowest log index after which all changes are still there.
        oldest: LogIndex,
    },
    /// The log has another entry at this index: the last entry that was read was lost with all nodes that had
    /// synced it.
    #[error(
        "the entry of term {} at log index {} was lost, and a different entry now has that index",
        .position.term,
        .position.index
    )]
    Lost {
        /// The lost entry.
        position: Position,
    },
    /// Nothing is recorded.
    #[error("this node keeps no history of changes: history_bytes is 0")]
    Off,
}

impl History {
    /// An empty history that begins after the last applied entry.
    pub(crate) fn new(bytes_max: usize, applied: Option<Position>) -> Self {
        Self { bytes_max, ring: Mutex::new(Ring::after(applied)) }
    }

    /// Whether anything is recorded.
    #[must_use]
    pub fn is_on(&self) -> bool {
        self.bytes_max > 0
    }

    /// What it takes in memory, as an estimate.
    #[must_use]
    pub fn bytes(&self) -> usize {
        self.lock().bytes
    }

    /// The lowest log index after which all changes of a table, or all that were recorded, are there. `None`: from
    /// the log's first entry on.
    #[must_use]
    pub fn oldest(&self, table: Option<TableId>) -> Option<LogIndex> {
        self.lock().begin_of(table).checked_sub(1).map(LogIndex)
    }

    /// At most `entries_max` entries after a position (`None`: from the log's first one), as far as they are
    /// published. If a `table` is named, none of its changes is missing among them, or this fails.
    ///
    /// A position that this store has not reached yet gives no entries, and is checked once the store has reached
    /// it.
    ///
    /// # Errors
    /// [`HistoryError`] if they are not all there any more, or the position is not one of this log.
    pub fn read(
        &self,
        after: Option<Position>,
        table: Option<TableId>,
        entries_max: usize,
    ) -> Result<HistoryPage, HistoryError> {
        if !self.is_on() {
            return Err(HistoryError::Off);
        }
        let next = after.map_or(0, |after| after.index.saturating_add(1));
        let ring = self.lock();
        let begin = ring.begin_of(table);
        if next < begin {
            return Err(HistoryError::Compacted { oldest: LogIndex(begin.saturating_sub(1)) });
        }
        if let Some(position) = after
            && ring.position_at(position.index).is_some_and(|own| own != position)
        {
            return Err(HistoryError::Lost { position });
        }
        let first = ring.entries.partition_point(|(entry, _)| entry.position.index < next);
        let entries = ring.entries.range(first..).map(|(entry, _)| Arc::clone(entry));
        let entries: Vec<_> = entries.take(entries_max).collect();
        let upto = match entries.last() {
            Some(last) if entries.len() == entries_max => Some(last.position),
            _ if next >= ring.end => after,
            _ => ring.end.checked_sub(1).and_then(|last| ring.position_at(last)),
        };
        Ok(HistoryPage { entries, upto })
    }

    /// Appends the changes between the view before and the one that was just published, which includes the entries
    /// before `end`.
    pub(crate) fn append(&self, staged: Staged, end: u64) {
        if !self.is_on() {
            return;
        }
        let mut ring = self.lock();
        for (entry, bytes) in staged.entries {
            ring.bytes += bytes;
            ring.entries.push_back((Arc::new(entry), bytes));
        }
        ring.end = ring.end.max(end);
        for began in staged.terms {
            if ring.terms.back().is_none_or(|last| last.term != began.term) {
                ring.terms.push_back(began);
            }
        }
        // The removed entries are dropped after the lock is released: freeing them takes longer than removing them.
        let dropped = ring.trim(self.bytes_max);
        if !staged.begins.is_empty() || !dropped.is_empty() {
            ring.table_begins.extend(staged.begins);
            let begin = ring.begin;
            ring.table_begins.retain(|_, table_begin| *table_begin > begin);
        }
        drop(ring);
    }

    /// Begins again after the last applied entry: the changes before it belong to a state that was replaced.
    pub(crate) fn reset(&self, applied: Option<Position>) {
        *self.lock() = Ring::after(applied);
    }

    fn lock(&self) -> MutexGuard<'_, Ring> {
        self.ring.lock()
    }
}

impl Ring {
    fn after(applied: Option<Position>) -> Self {
        let next = applied.map_or(0, |applied| applied.index.saturating_add(1));
        Self { begin: next, end: next, terms: applied.into_iter().collect(), ..Self::default() }
    }

    /// The entry at this log index, if it is published and of a term that is known.
    fn position_at(&self, index: u64) -> Option<Position> {
        let later = self.terms.partition_point(|began| began.index <= index);
        let began = later.checked_sub(1).and_then(|at| self.terms.get(at))?;
        (index < self.end).then_some(Position { index, ..*began })
    }

    /// Removes what is over the limits, oldest first.
    fn trim(&mut self, bytes_max: usize) -> Vec<Arc<HistoryEntry>> {
        let mut dropped = Vec::new();
        let surplus = self.terms.len().saturating_sub(TERMS_MAX);
        if let Some(oldest) = self.terms.get(surplus).filter(|_| surplus > 0) {
            self.begin = self.begin.max(oldest.index + 1);
        }
        let begin = self.begin;
        let is_over = |bytes: usize, entry: &HistoryEntry| bytes > bytes_max || entry.position.index < begin;
        while self.entries.front().is_some_and(|(entry, _)| is_over(self.bytes, entry))
            && let Some((entry, bytes)) = self.entries.pop_front()
        {
            self.bytes -= bytes;
            self.begin = self.begin.max(entry.position.index + 1);
            dropped.push(entry);
        }
        while self.terms.get(1).is_some_and(|next| next.index < self.begin) {
            self.terms.pop_front();
        }
        dropped
    }

    fn begin_of(&self, table: Option<TableId>) -> u64 {
        let of_table = table.and_then(|table| self.table_begins.get(&table));
        of_table.map_or(self.begin, |begin| (*begin).max(self.begin))
    }
}

impl std::fmt::Debug for History {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let ring = self.lock();
        f.debug_struct("History")
            .field("entries", &ring.entries.len())
            .field("bytes", &ring.bytes)
            .field("begin", &ring.begin)
            .field("end", &ring.end)
            .finish_non_exhaustive()
    }
}
