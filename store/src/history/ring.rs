//! A ring of entries, bounded in bytes.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;

use tabularaft_schema::TableId;

use super::change::HistoryEntry;
use super::names::NameChanges;
use super::recorder::Staged;
use crate::entry::position::Position;

/// The history knows the beginnings of at most this many terms, and is cut to these terms: each election adds one,
/// even if nothing is written.
const TERMS_MAX: usize = 1024;

/// What the history holds. Cloning shares the entries.
#[derive(Clone, Default)]
pub(super) struct Ring {
    /// Entries with changes, oldest first.
    pub(super) entries: VecDeque<(Arc<HistoryEntry>, usize)>,
    /// Of `entries` together. Invariant: `bytes <= bytes_max`.
    pub(super) bytes: usize,
    /// Every change of the entries from `begin` on and before `end` is in `entries`. Invariant: `begin <= end`.
    pub(super) begin: u64,
    pub(super) end: u64,
    /// Where each term began, oldest first: the term of every entry from the one before `begin` on is known.
    pub(super) terms: VecDeque<Position>,
    /// Tables of which only the changes from this log index on are known. Invariant: greater than `begin`.
    pub(super) table_begins: BTreeMap<TableId, u64>,
    /// The changes of names in `entries`.
    pub(super) names: NameChanges,
}

impl Ring {
    pub(super) fn after(applied: Option<Position>) -> Self {
        let next = applied.map_or(0, |applied| applied.index.saturating_add(1));
        Self { begin: next, end: next, terms: applied.into_iter().collect(), ..Self::default() }
    }

    /// Appends the changes of the entries before `end`. [`trim`](Self::trim) restores the invariants.
    pub(super) fn append(&mut self, staged: Staged, end: u64) {
        for (entry, bytes) in staged.entries {
            self.bytes += bytes;
            self.entries.push_back((Arc::new(entry), bytes));
        }
        self.end = self.end.max(end);
        self.names.extend(staged.names);

        for began in staged.terms {
            if self.terms.back().is_none_or(|last| last.term != began.term) {
                self.terms.push_back(began);
            }
        }
        for (table, begin) in staged.begins.into_iter().filter(|(_, begin)| *begin > self.begin) {
            let known = self.table_begins.entry(table).or_default();
            *known = begin.max(*known);
        }
    }

    /// The entry at this log index, if it is published and of a term that is known.
    pub(super) fn position_at(&self, index: u64) -> Option<Position> {
        let later = self.terms.partition_point(|began| began.index <= index);
        let began = later.checked_sub(1).and_then(|at| self.terms.get(at))?;
        (index < self.end).then_some(Position { index, ..*began })
    }

    /// Removes what is over the limits, oldest first.
    pub(super) fn trim(&mut self, bytes_max: usize) -> Vec<Arc<HistoryEntry>> {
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
        if !dropped.is_empty() {
            self.table_begins.retain(|_, table_begin| *table_begin > self.begin);
            self.names.forget_before(self.begin);
        }
        dropped
    }

    pub(super) fn begin_of(&self, table: Option<TableId>) -> u64 {
        let of_table = table.and_then(|table| self.table_begins.get(&table));
        of_table.map_or(self.begin, |begin| (*begin).max(self.begin))
    }
}
