//! A ring of entries, bounded in bytes.

use std::collections::VecDeque;
use std::sync::Arc;

use super::change::HistoryEntry;
use super::names::NameChanges;
use super::recorder::Staged;
use super::scopes::{HistoryScope, Scopes};
use crate::entry::position::Position;

/// The history knows the beginnings of at most this many terms, and is cut to these terms: each election adds one,
/// even if nothing is written.
const TERMS_MAX: usize = 1024;
/// How many changes of names are kept after their entries were removed.
const FORMER_NAMES_MAX: usize = 1024;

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
    /// A table, or the members, may have had no change for longer than `entries` reach back. Every change of such a scope from
    /// this log index on is in `entries`, unless `scopes` has a later begin for it. Invariant: `scopes_begin <= begin`.
    pub(super) scopes_begin: u64,
    /// Where each term began, oldest first: the term of every entry from the one before `scopes_begin` on is known.
    pub(super) terms: VecDeque<Position>,
    pub(super) scopes: Scopes,
    /// The changes of names from `scopes_begin` on.
    pub(super) names: NameChanges,
}

impl Ring {
    pub(super) fn after(applied: Option<Position>) -> Self {
        let next = applied.map_or(0, |applied| applied.index.saturating_add(1));
        let mut ring = Self {
            begin: next,
            scopes_begin: next,
            end: next,
            terms: applied.into_iter().collect(),
            ..Self::default()
        };
        // Readers of the ring before this one find out that it has ended.
        ring.scopes.touch(HistoryScope::All);
        ring
    }

    /// Appends the changes of the entries before `end`. [`trim`](Self::trim) restores the invariants.
    pub(super) fn append(&mut self, staged: Staged, end: u64) {
        for (entry, bytes) in staged.entries {
            self.bytes += bytes;
            self.push(entry, bytes);
        }
        self.end = self.end.max(end);

        // Only new names and terms raise `scopes_begin`. Readers that wait move on now, so it never overtakes them.
        if !staged.names.is_empty() || !staged.terms.is_empty() {
            self.scopes.touch(HistoryScope::All);
        }
        self.names.extend(staged.names);
        for began in staged.terms {
            if self.terms.back().is_none_or(|last| last.term != began.term) {
                self.terms.push_back(began);
            }
        }

        for (table, begin) in staged.begins.into_iter().filter(|(_, begin)| *begin > self.scopes_begin) {
            self.scopes.begin_at(HistoryScope::Table(table), begin);
            self.scopes.touch(HistoryScope::Table(table));
        }
    }

    /// Adds the newest entry. The caller counts its bytes.
    pub(super) fn push(&mut self, entry: HistoryEntry, bytes: usize) {
        let entry = Arc::new(entry);
        self.scopes.add(&entry);
        self.entries.push_back((entry, bytes));
    }

    /// The entry at this log index, if it is published and of a term that is known.
    pub(super) fn position_at(&self, index: u64) -> Option<Position> {
        let later = self.terms.partition_point(|began| began.index <= index);
        let began = later.checked_sub(1).and_then(|at| self.terms.get(at))?;
        (index < self.end).then_some(Position { index, ..*began })
    }

    /// Removes what is over the limits, oldest first.
    pub(super) fn trim(&mut self, bytes_max: usize) -> Vec<Arc<HistoryEntry>> {
        let surplus = self.terms.len().saturating_sub(TERMS_MAX);
        let begin_by_terms =
            self.terms.get(surplus).filter(|_| surplus > 0).map_or(0, |oldest| oldest.index + 1);
        self.begin = self.begin.max(begin_by_terms);

        let mut dropped = Vec::new();
        let begin = self.begin;
        let is_over = |bytes: usize, entry: &HistoryEntry| bytes > bytes_max || entry.position.index < begin;
        while self.entries.front().is_some_and(|(entry, _)| is_over(self.bytes, entry))
            && let Some((entry, bytes)) = self.entries.pop_front()
        {
            self.bytes -= bytes;
            self.begin = self.begin.max(entry.position.index + 1);
            self.scopes.remove(&entry);
            dropped.push(entry);
        }

        self.forget_before(begin_by_terms.max(self.names.first_of_last(FORMER_NAMES_MAX, self.begin)));
        dropped
    }

    /// Raises `scopes_begin`.
    fn forget_before(&mut self, index: u64) {
        if index > self.scopes_begin {
            self.scopes_begin = index;
            self.scopes.begins.retain(|_, begin| *begin > index);
            self.names.forget_before(index);
        }
        while self.terms.get(1).is_some_and(|next| next.index < self.scopes_begin) {
            self.terms.pop_front();
        }
    }

    /// The log index from which on every change of the scope is in the ring.
    pub(super) fn begin_of(&self, scope: HistoryScope) -> u64 {
        match scope {
            HistoryScope::All => self.begin,
            _ => self
                .scopes
                .begins
                .get(&scope)
                .map_or(self.scopes_begin, |begin| (*begin).max(self.scopes_begin)),
        }
    }

    /// At most `entries_max` entries with changes of the scope, from the log index `first` on.
    pub(super) fn entries_from(
        &self,
        scope: HistoryScope,
        first: u64,
        entries_max: usize,
    ) -> Vec<Arc<HistoryEntry>> {
        if scope != HistoryScope::All {
            return self.scopes.entries_from(scope, first).take(entries_max).cloned().collect();
        }
        let start = self.entries.partition_point(|(entry, _)| entry.position.index < first);
        self.entries.range(start..).take(entries_max).map(|(entry, _)| Arc::clone(entry)).collect()
    }
}
