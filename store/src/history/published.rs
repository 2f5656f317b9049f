//! The published history, as subscribers read it.

use std::sync::Arc;

use parking_lot::{Mutex, MutexGuard};
use tabularaft_schema::{TableId, TableName};

use super::change::HistoryEntry;
use super::file::HistoryFile;
use super::recorder::Staged;
use super::ring::Ring;
use super::saved_form::HistoryEnd;
use super::scopes::HistoryScope;
use crate::entry::position::{LogIndex, Position};
use crate::options::StoreOptions;
use crate::replicated::cluster_state::ClusterState;
use crate::replicated::membership::SystemState;
use crate::view::View;

/// The changes of the entries published last. Any number of readers can read it; each keeps its own position, which
/// costs the history nothing.
pub struct History {
    bytes_max: usize,
    ring: Mutex<Ring>,
    /// `None` without a disk.
    file: Option<HistoryFile>,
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
    /// The history that a clean stop has saved in this state, or else an empty history that begins after the state.
    pub(crate) fn open(options: &StoreOptions, cluster: &ClusterState) -> Self {
        let bytes_max = options.history_bytes;
        let file = HistoryFile::of(options);
        let saved = file.as_ref().and_then(|file| file.take(end_of(&cluster.system, cluster.applied)));

        let mut ring = saved.unwrap_or_else(|| Ring::after(cluster.applied));
        // The limit may be lower than before the stop.
        ring.trim(bytes_max);
        Self { bytes_max, ring: Mutex::new(ring), file }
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
        self.lock().begin_of(scope_of(table)).checked_sub(1).map(LogIndex)
    }

    /// At most `entries_max` entries after a position (`None`: from the log's first one), as far as they are
    /// published. If a `table` is named, they are the entries that change this table. None of its changes is missing among
    /// them, or this fails; changes of other tables that are no longer kept do not matter.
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
        self.read_scope(after, scope_of(table), entries_max)
    }

    /// As [`read`](Self::read), for any scope.
    #[doc(hidden)]
    pub fn read_scope(
        &self,
        after: Option<Position>,
        scope: HistoryScope,
        entries_max: usize,
    ) -> Result<HistoryPage, HistoryError> {
        if !self.is_on() {
            return Err(HistoryError::Off);
        }
        let ring = self.lock();
        let first = first_after(&ring, after, scope)?;
        let entries = ring.entries_from(scope, first, entries_max);
        let upto = match entries.last() {
            Some(last) if entries.len() == entries_max => Some(last.position),
            _ if first >= ring.end => after,
            _ => ring.end.checked_sub(1).and_then(|last| ring.position_at(last)),
        };
        Ok(HistoryPage { entries, upto })
    }

    /// The last position before the next change of a table or of the members. `None` unless it is known to lie beyond `after`.
    #[doc(hidden)]
    #[must_use]
    pub fn unchanged_until(&self, after: Option<Position>, scope: HistoryScope) -> Option<Position> {
        if scope == HistoryScope::All {
            return None;
        }
        let ring = self.lock();
        let first = first_after(&ring, after, scope).ok()?;
        let next_change =
            ring.scopes.entries_from(scope, first).next().map_or(ring.end, |entry| entry.position.index);
        ring.position_at(next_change.checked_sub(1).filter(|last| *last >= first)?)
    }

    /// Replaces `touched` by the scopes whose readers have had something new to read since the last call.
    /// [`HistoryScope::All`] stands for the readers of every scope.
    #[doc(hidden)]
    pub fn take_touched(&self, touched: &mut Vec<HistoryScope>) {
        touched.clear();
        std::mem::swap(touched, &mut self.lock().scopes.touched);
    }

    /// Whether records that were read under `name` at the position may be those of another table than `table`: another table
    /// had the name then, or `table` has got the name since. A later creation under a free name does not count.
    ///
    /// `view` must include the position. The answer holds only if [`read`](Self::read) accepts the position afterwards.
    #[doc(hidden)]
    #[must_use]
    pub fn may_name_other_table(&self, view: &View, at: Position, table: TableId, name: &TableName) -> bool {
        let first = at.index.saturating_add(1);
        let present = view.schema().table(name.as_str()).map(|table| table.id);
        let ring = self.lock();

        ring.names.holder_before(first, name, present).is_some_and(|holder| holder != table)
            || ring.names.is_taken_over(first, table, name)
    }

    /// Saves the history for the next start. `last` is the view of a store that was closed without an error.
    #[doc(hidden)]
    pub fn save(&self, last: &View) {
        if let Some(file) = self.file.as_ref().filter(|_| self.is_on()) {
            let ring = self.lock().clone();
            file.save(ring, end_of(last.system(), last.applied()));
        }
    }

    /// Publishes a view, which includes the entries before `end`, and appends the changes since the view before.
    ///
    /// Both happen under one lock. So a subscriber finds each change in the view, and whoever has the view finds its holes
    /// and its changes of names in the history.
    pub(crate) fn append_with<T>(&self, staged: Staged, end: u64, publish_view: impl FnOnce() -> T) -> T {
        if !self.is_on() {
            return publish_view();
        }
        let mut ring = self.lock();
        let published = publish_view();
        ring.append(staged, end);

        // The removed entries are dropped after the lock is released: freeing them takes longer than removing them.
        let dropped = ring.trim(self.bytes_max);
        drop(ring);
        drop(dropped);
        published
    }

    /// Begins again after the last applied entry: the changes before it belong to a state that was replaced.
    pub(crate) fn reset(&self, applied: Option<Position>) {
        *self.lock() = Ring::after(applied);
    }

    fn lock(&self) -> MutexGuard<'_, Ring> {
        self.ring.lock()
    }
}

fn scope_of(table: Option<TableId>) -> HistoryScope {
    table.map_or(HistoryScope::All, HistoryScope::Table)
}

/// The log index after a position, if the ring has every change of the scope from there on.
fn first_after(ring: &Ring, after: Option<Position>, scope: HistoryScope) -> Result<u64, HistoryError> {
    let first = after.map_or(0, |after| after.index.saturating_add(1));
    let begin = ring.begin_of(scope);
    if first < begin {
        return Err(HistoryError::Compacted { oldest: LogIndex(begin.saturating_sub(1)) });
    }
    match after.filter(|position| ring.position_at(position.index).is_some_and(|own| own != *position)) {
        Some(position) => Err(HistoryError::Lost { position }),
        None => Ok(first),
    }
}

fn end_of(system: &SystemState, applied: Option<Position>) -> HistoryEnd {
    HistoryEnd { cluster_id: system.cluster.as_ref().map(|cluster| cluster.id), applied }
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
