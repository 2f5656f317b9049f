//! Reads keys and indexes for a pager: from its cursor on, and until its page is complete.
//!
//! Consecutive calls continue one run, so they must name their records in the order of the page.

use std::ops::Bound;

use bytes::Bytes;
use tabularaft_engine::error::ReadError;
use tabularaft_store::maps::excludes_all;
use tabularaft_store::{IndexBounds, IndexView, KeyOrder};

use super::pager::{Arrival, Pager};
use crate::data::indexes::value_range::WantedEntries;
use crate::data::transaction::{Passes, Span, visit_records};

/// Each batch of a set in memory costs a look at all keys, so batches begin large and grow quickly.
const SORTED_BATCH_MIN: usize = 1_024;
const SORTED_BATCH_GROWTH: usize = 16;

impl Pager<'_> {
    /// The records whose storage keys lie within the bounds.
    pub(crate) fn read_keys(&mut self, bounds: IndexBounds, passes: Passes<'_>) -> Result<(), ReadError> {
        let reading = self.reading;
        let bounds = bounds.and(self.seek(&[]));
        if self.is_run_over() {
            return Ok(());
        }
        if !reading.copy.is_ordered() && !reading.is_in_transaction() {
            return self.read_unordered_keys(bounds, passes);
        }

        let span = Span { bounds, reverse: self.reverse };
        reading.scan(&span, &mut |key, record| self.offer(Arrival::ByPlace, key, record, passes))
    }

    /// A set in memory has no order, so its first keys are selected batch by batch.
    fn read_unordered_keys(&mut self, mut bounds: IndexBounds, passes: Passes<'_>) -> Result<(), ReadError> {
        let copy = self.reading.copy;
        let mut batch = self.limits.records.saturating_add(1).max(SORTED_BATCH_MIN);
        while !excludes_all(bounds.as_bytes()) {
            let mut count = 0;
            let mut last = None;
            for stored in copy.in_key_order(bounds.as_bytes(), self.reverse, Some(batch)) {
                let stored = stored?;
                if self
                    .offer(Arrival::ByPlace, stored.key(), &copy.record_bytes(&stored)?, passes)?
                    .is_break()
                {
                    return Ok(());
                }
                count += 1;
                last = Some(stored);
            }

            let Some(last) = last.filter(|_| count == batch) else { break };
            bounds = bounds.after(last.key(), self.reverse);
            batch = batch.saturating_mul(SORTED_BATCH_GROWTH);
        }
        Ok(())
    }

    /// As [`read_keys`](Self::read_keys), for a set in memory whose order was made from this very view.
    pub(crate) fn read_in_order(
        &mut self,
        order: &KeyOrder,
        bounds: IndexBounds,
        passes: Passes<'_>,
    ) -> Result<(), ReadError> {
        let (copy, reverse) = (self.reading.copy, self.reverse);
        let bounds = bounds.and(self.seek(&[]));
        let offer = |key: &[u8], record: &[u8]| self.offer(Arrival::ByPlace, key, record, passes);
        visit_records(copy, offer, |each| copy.visit_in_order(order, bounds.as_bytes(), reverse, each))
    }

    /// The records under those of the ascending storage keys that lie within the bounds.
    pub(crate) fn read_listed(
        &mut self,
        keys: &[Vec<u8>],
        bounds: IndexBounds,
        passes: Passes<'_>,
    ) -> Result<(), ReadError> {
        let IndexBounds { low, high } = bounds.and(self.seek(&[]));
        let from_low = IndexBounds { low, high: Bound::Unbounded };
        let up_to_high = IndexBounds { low: Bound::Unbounded, high };
        let first = keys.partition_point(|key| !from_low.contain(key));
        let end = keys.partition_point(|key| up_to_high.contain(key));

        for key in directed(keys.get(first..end).unwrap_or_default(), self.reverse) {
            let Some(record) = self.reading.record(&Bytes::copy_from_slice(key), <[u8]>::to_vec)? else {
                continue;
            };
            if self.offer(Arrival::ByPlace, key, &record, passes)?.is_break() {
                break;
            }
        }
        self.reading.check_size()
    }

    /// The wanted entries within the bounds, for a page in the order of the index.
    pub(crate) fn read_index(
        &mut self,
        index: &IndexView,
        bounds: IndexBounds,
        wanted: &WantedEntries,
        passes: Passes<'_>,
    ) -> Result<(), ReadError> {
        let reading = self.reading;
        let span = Span { bounds: bounds.and(self.seek_entries()), reverse: self.reverse };
        if excludes_all(span.bounds.as_bytes()) {
            return Ok(());
        }
        reading.scan_index(index, &span, self.limits.records, &mut |entry, record| {
            let passes = |key: &[u8], record: &[u8]| {
                Ok(wanted.has(index.keys(), entry.value()) && passes(key, record)?)
            };
            self.offer_under(Arrival::ByPlace, entry.value(), entry.storage_key(), record, &passes)
        })
    }

    /// What is left of the index whose order the page has.
    pub(crate) fn seek_entries(&self) -> IndexBounds {
        self.resume().map_or(IndexBounds::ALL, |resume| resume.seek(resume.value()))
    }

    /// The records of the entries within the bounds, for a page that has an order of its own. The caller seeks.
    pub(crate) fn read_through_index(
        &mut self,
        index: &IndexView,
        bounds: IndexBounds,
        arrival: Arrival,
        passes: Passes<'_>,
    ) -> Result<(), ReadError> {
        if self.is_run_over() || excludes_all(bounds.as_bytes()) {
            return Ok(());
        }
        let reading = self.reading;
        let span = Span { bounds, reverse: self.reverse };
        reading.scan_index(index, &span, self.limits.records, &mut |entry, record| {
            self.offer(arrival, entry.storage_key(), record, passes)
        })
    }
}

/// The items from the first to the last, or in reverse.
pub(crate) fn directed<T>(all: &[T], reverse: bool) -> impl Iterator<Item = &T> {
    let (forward, backward) = if reverse { (None, Some(all.iter().rev())) } else { (Some(all.iter()), None) };
    forward.into_iter().flatten().chain(backward.into_iter().flatten())
}
