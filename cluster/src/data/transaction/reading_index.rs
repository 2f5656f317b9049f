//! Reads one table through a secondary index, with a transaction's own writes.

use std::collections::BTreeSet;
use std::ops::ControlFlow;

use bytes::Bytes;
use tabularaft_engine::error::ReadError;
use tabularaft_engine::write::Space;
use tabularaft_schema::IndexValues;
use tabularaft_store::{IndexEntry, IndexView, TableView, key_of_storage_key};

use super::lent_records::Next;
use super::reading::{Reached, Reading, Span, written_key};
use super::sight::Hidden;

/// A record that a transaction has written, and its entry in the index.
struct OwnEntry {
    value: Vec<u8>,
    key: Bytes,
    record: Bytes,
}

impl OwnEntry {
    fn entry(&self) -> IndexEntry<'_> {
        IndexEntry::of(&self.value, &self.key)
    }
}

/// Called for each entry, with its encoded value, the storage key and the record.
type Visit<'v> = &'v mut dyn FnMut(IndexEntry<'_>, &[u8]) -> Next;

impl Reading<'_> {
    /// Passes the records of the span to `visit` in the order of their values, until it returns `Break`. The
    /// first `expected` records are worth loading in advance.
    pub(crate) fn scan_index(
        &self,
        index: &IndexView,
        span: &Span,
        expected: usize,
        visit: Visit<'_>,
    ) -> Result<(), ReadError> {
        if !self.hides_nothing() {
            let mut hidden = Hidden::default();
            return self.unfiltered().scan_index(
                index,
                span,
                expected,
                &mut |entry, record| match self.shows(&mut hidden, entry.storage_key(), record)? {
                    true => visit(entry, record),
                    false => Ok(ControlFlow::Continue(())),
                },
            );
        }
        if self.state.is_none() && !self.copy.is_ordered() && !index.is_stored() {
            return self.visit_in_stages(index, span, expected, visit);
        }
        if self.state.is_none() {
            return self.visit_view(index, span, visit);
        }
        let own = self.own_entries(index, span)?;
        let reached = self.visit_both(index, span, own, visit);
        // The leader knows nothing of an index that was made by a scan, so any change of the table is a conflict.
        if !self.copy.indexes().iter().any(|known| std::ptr::eq(known, index)) {
            return self.end_scan(Space::Primary, &Span::ALL, reached.map(|_| None));
        }
        self.end_scan(Space::Index(index.def().name.as_str().into()), span, reached)
    }

    /// The records of a set lie scattered in memory, so several are loaded together.
    fn visit_in_stages(
        &self,
        index: &IndexView,
        span: &Span,
        expected: usize,
        visit: Visit<'_>,
    ) -> Result<(), ReadError> {
        let mut entries = index.entries(&span.bounds, span.reverse);
        let mut places = [IndexEntry::of(&[], &[]); TableView::STAGED_KEYS];
        let mut stage_len = expected.max(1);

        loop {
            let mut count = 0;
            for (place, entry) in places.iter_mut().take(stage_len).zip(&mut entries) {
                *place = entry;
                count += 1;
            }

            stage_len = stage_len.saturating_mul(2);

            if count == 0 || self.visit_stage(places.split_at(count).0, visit)?.is_break() {
                return Ok(());
            }
        }
    }

    fn visit_stage(&self, stage: &[IndexEntry<'_>], visit: Visit<'_>) -> Next {
        if let [only] = stage {
            return self.visit_entry(*only, visit);
        }

        let rows = self.copy.get_staged(stage.iter().map(IndexEntry::storage_key));
        let rows = rows.ok_or_else(|| ReadError::Loading(self.copy.def().name.clone()))?;
        for (entry, row) in stage.iter().zip(rows) {
            if let Some(row) = row
                && visit(*entry, &self.copy.record_of(row)?)?.is_break()
            {
                return Ok(ControlFlow::Break(()));
            }
        }
        Ok(ControlFlow::Continue(()))
    }

    #[inline]
    fn visit_entry(&self, entry: IndexEntry<'_>, visit: Visit<'_>) -> Next {
        let visited =
            self.copy.get_with(entry.storage_key(), |row| visit(entry, &self.copy.record_of(row)?))?;
        visited.unwrap_or(Ok(ControlFlow::Continue(())))
    }

    fn visit_view(&self, index: &IndexView, span: &Span, visit: Visit<'_>) -> Result<(), ReadError> {
        for entry in index.try_entries(&span.bounds, span.reverse) {
            if self.visit_entry(entry?.entry(), visit)?.is_break() {
                break;
            }
        }
        Ok(())
    }

    /// Visits the entries of the view, merged in order with the transaction's own changes.
    fn visit_both(&self, index: &IndexView, span: &Span, own: Vec<OwnEntry>, visit: Visit<'_>) -> Reached {
        let (changes, wiped) = self.own(&Span::ALL);
        let touched: BTreeSet<Bytes> = changes.into_iter().map(|(key, _)| key).collect();
        let is_own = |storage_key: &[u8]| {
            self.is_touched(&touched, storage_key)
                || wiped.contains(key_of_storage_key(self.copy.def(), storage_key))
        };
        let mut stored = index
            .try_entries(&span.bounds, span.reverse)
            .filter(|entry| !entry.as_ref().is_ok_and(|entry| is_own(entry.storage_key())))
            .peekable();
        let mut own = own.into_iter().peekable();
        loop {
            let own_is_first = match (stored.peek(), own.peek()) {
                (None, None) => return Ok(None),
                // An entry that cannot be read may come before every own entry.
                (Some(Err(_)), _) | (Some(_), None) => false,
                (None, Some(_)) => true,
                (Some(Ok(stored)), Some(own)) => {
                    own.entry().cmp_bytes(&stored.entry()).is_lt() != span.reverse
                }
            };
            let (entry, next) = if own_is_first {
                let Some(own) = own.next() else { continue };
                (own.entry().to_bytes(), visit(own.entry(), &own.record))
            } else {
                let Some(entry) = stored.next().transpose()? else { continue };
                let Some(next) = self.visit_stored(entry.entry(), visit)? else { continue };
                (entry.to_bytes(), next)
            };
            if next?.is_break() {
                return Ok(Some(entry));
            }
        }
    }

    /// Whether the record that the view has under a storage key is among those that the transaction has written.
    fn is_touched(&self, touched: &BTreeSet<Bytes>, storage_key: &[u8]) -> bool {
        if touched.is_empty() || !self.is_bag_with_former_records() {
            return touched.contains(storage_key);
        }
        // A record that cannot be read stays, so that the reader gets its error.
        let key = self.stored(storage_key, |record, _| written_key(self.copy, storage_key, record));
        key.ok().flatten().is_some_and(|key| touched.contains(&key))
    }

    /// Visits a record of the view; the transaction records that it was read.
    fn visit_stored(&self, entry: IndexEntry<'_>, visit: Visit<'_>) -> Result<Option<Next>, ReadError> {
        let visited = self.stored(entry.storage_key(), |record, version| (visit(entry, record), version))?;
        let Some((next, version)) = visited else { return Ok(None) };
        if let Some(state) = self.state {
            let key = Bytes::copy_from_slice(entry.storage_key());
            state.borrow_mut().reads.visit(self.copy.id(), key, version);
        }
        Ok(Some(next))
    }

    /// The index entries of the transaction's own records within the span, in its order.
    fn own_entries(&self, index: &IndexView, span: &Span) -> Result<Vec<OwnEntry>, ReadError> {
        let Some(state) = self.state else { return Ok(Vec::new()) };
        let mut entries = Vec::new();
        let mut values = IndexValues::default();
        let (changes, _) = self.own(&Span::ALL);
        for (key, own) in changes {
            let Some(record) = self.changed(&mut state.borrow_mut(), &key, &own)? else { continue };
            self.copy.index_values(index, &record, &mut values);
            for value in values.iter() {
                if span.bounds.contain(&IndexEntry::of(value, &key).to_bytes()) {
                    entries.push(OwnEntry {
                        value: value.to_vec(),
                        key: key.clone(),
                        record: record.clone(),
                    });
                }
            }
        }
        entries.sort_by(|a, b| a.entry().cmp_bytes(&b.entry()));
        if span.reverse {
            entries.reverse();
        }
        Ok(entries)
    }
}
