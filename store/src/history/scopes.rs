//! The history by table, so that a subscriber is neither woken nor overtaken by the changes of other tables.

use std::collections::VecDeque;
use std::sync::Arc;

use litemap::LiteMap;
use tabularaft_schema::TableId;

use super::change::HistoryEntry;

/// If nobody takes the touched scopes, this many are replaced by [`HistoryScope::All`].
const TOUCHED_MAX: usize = 4_096;

/// The changes that a reader of the history follows.
#[doc(hidden)]
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
#[non_exhaustive]
pub enum HistoryScope {
    /// All changes.
    All,
    /// The changes of the members.
    Members,
    /// The changes of one table.
    Table(TableId),
}

/// The entries of the ring once more for each table and for the members, and where each of these scopes begins.
#[derive(Clone, Default)]
pub(super) struct Scopes {
    /// Oldest first; no list is empty.
    entries: LiteMap<HistoryScope, VecDeque<Arc<HistoryEntry>>>,
    /// Scopes of which only the changes from this log index on are known: an earlier change was removed, or not recorded.
    pub(super) begins: LiteMap<HistoryScope, u64>,
    /// The scopes whose readers have something new to read, perhaps with repetitions.
    pub(super) touched: Vec<HistoryScope>,
}

impl Scopes {
    pub(super) fn add(&mut self, entry: &Arc<HistoryEntry>) {
        for scope in scopes_of(entry) {
            let entries = self.entries.entry(scope).or_default();
            if entries.back().is_none_or(|last| !Arc::ptr_eq(last, entry)) {
                entries.push_back(Arc::clone(entry));
                self.touch(scope);
            }
        }
    }

    /// Removes the oldest entry of the ring.
    pub(super) fn remove(&mut self, entry: &Arc<HistoryEntry>) {
        for scope in scopes_of(entry) {
            let Some(entries) = self.entries.get_mut(&scope) else { continue };
            if entries.front().is_some_and(|first| Arc::ptr_eq(first, entry)) {
                entries.pop_front();
                if entries.is_empty() {
                    self.entries.remove(&scope);
                }
                self.begin_at(scope, entry.position.index + 1);
            }
        }
    }

    pub(super) fn begin_at(&mut self, scope: HistoryScope, index: u64) {
        let begin = self.begins.entry(scope).or_default();
        *begin = index.max(*begin);
    }

    pub(super) fn touch(&mut self, scope: HistoryScope) {
        if self.touched.len() >= TOUCHED_MAX {
            self.touched.clear();
            self.touched.push(HistoryScope::All);
        }
        if self.touched.last() != Some(&scope) {
            self.touched.push(scope);
        }
    }

    /// The entries with changes of a table or of the members, from the log index `first` on.
    pub(super) fn entries_from(
        &self,
        scope: HistoryScope,
        first: u64,
    ) -> impl Iterator<Item = &Arc<HistoryEntry>> {
        self.entries.get(&scope).into_iter().flat_map(move |entries| {
            entries.range(entries.partition_point(|entry| entry.position.index < first)..)
        })
    }
}

/// The scope of each run of changes; a scope may come again.
fn scopes_of(entry: &HistoryEntry) -> impl Iterator<Item = HistoryScope> {
    let runs = entry.changes.chunk_by(|one, next| one.table() == next.table());
    runs.filter_map(<[_]>::first)
        .map(|change| change.table().map_or(HistoryScope::Members, HistoryScope::Table))
}
