//! Decides which records belong to a page, and when reading may stop.

use std::borrow::Cow;
use std::ops::ControlFlow;

use tabularaft_engine::error::ReadError;
use tabularaft_schema::TableId;
use tabularaft_store::IndexBounds;

use super::found_records::FoundRecords;
use super::resume::{DIGEST_BYTES, Resume, is_bag_in_rewrite, place_after, present_key};
use crate::data::table::{Cursor, Page, Placed};
use crate::data::transaction::{Hidden, Next, Passes, Reading};

/// The most records that a request examines, however few pass its filter: the page must arrive before its caller times out.
pub(super) const EXAMINED_MAX: usize = 200_000;
/// The same for the bytes of records that are read from a disk.
pub(super) const EXAMINED_BYTES_MAX: usize = 4 << 20;

/// Where a page ends.
#[derive(Debug, Clone, Copy)]
pub(crate) struct PageLimits {
    pub(crate) records: usize,
    /// The page ends after the record with which it reaches this size.
    bytes: usize,
    /// The page ends after this many records have been read, even if it is empty, unless they have to be sorted.
    pub(super) examined: usize,
    /// The same for the bytes of those records, if the copy is read from a disk.
    examined_bytes: usize,
    /// Whether one more record is read, to learn if there is another page. Otherwise every full page has a cursor.
    pub(crate) looks_ahead: bool,
}

impl PageLimits {
    /// For a program that reads its own node's copy.
    pub(crate) fn local(records: usize) -> Self {
        Self { examined: usize::MAX, examined_bytes: usize::MAX, ..Self::of_request(records, usize::MAX) }
    }

    /// For a page that travels.
    pub(crate) fn of_request(records: usize, bytes: usize) -> Self {
        Self {
            records: records.max(1),
            bytes,
            examined: EXAMINED_MAX,
            examined_bytes: EXAMINED_BYTES_MAX,
            looks_ahead: true,
        }
    }
}

/// The order in which an access path offers records to a [`Pager`].
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Arrival {
    /// By their values, and then by their storage keys.
    ByPlace,
    /// By the first bytes of their values only; the offered record has this many.
    ByLead {
        bytes: usize,
    },
    Unordered,
}

/// Computes the encoded value by which a record is ordered.
type ValueOf<'t> = &'t dyn Fn(&[u8]) -> Result<Vec<u8>, ReadError>;

/// Gathers one page from the records that are offered.
///
/// Records arrive in one *run*, or in several that are each in order, such as the entries of several values of an index.
pub(crate) struct Pager<'t> {
    /// Offers every stored record, so that hidden records count as examined too.
    pub(super) reading: Reading<'t>,
    showing: Reading<'t>,
    hidden: Hidden,
    pub(super) limits: PageLimits,
    pub(super) reverse: bool,
    resume: Option<Resume>,
    value_of: Option<ValueOf<'t>>,
    /// All pages come from one view, in which no record moves.
    is_view_held: bool,
    /// The places after the cursor.
    places: IndexBounds,
    found: FoundRecords<PagedRecord>,
    bytes: usize,
    /// The last place of the page, once it is known that the page is not the last one. No found record lies beyond.
    end: Option<Vec<u8>>,
    /// The nearest place beyond `end`, if that is known.
    following: Option<Vec<u8>>,
    run: Run,
}

#[derive(Default)]
struct Run {
    examined: usize,
    examined_bytes: usize,
    /// The last of the examined places.
    furthest: Vec<u8>,
    /// No later record of the run belongs to the page.
    is_over: bool,
}

pub(crate) struct PagedRecord {
    pub(crate) storage_key: Vec<u8>,
    /// In the table's present shape.
    pub(crate) record: Vec<u8>,
}

/// A page, before a protocol encodes it.
pub(crate) struct Paged {
    /// Each record after its place.
    pub(crate) records: Vec<(Vec<u8>, PagedRecord)>,
    /// What the cursor of the next page holds.
    pub(crate) next: Option<Vec<u8>>,
}

impl Paged {
    /// With a [`Cursor`]. `index` names the order.
    pub(crate) fn with_cursor(self, table: TableId, reversed: bool, index: Option<String>) -> Page<Placed> {
        Page {
            records: self.records.into_iter().map(|(place, found)| (place, found.record)).collect(),
            next: self.next.map(|key| Cursor { table, reversed, index, key, given: 0 }),
        }
    }
}

impl<'t> Pager<'t> {
    pub(crate) fn new(
        reading: Reading<'t>,
        limits: PageLimits,
        reverse: bool,
        resume: Option<Resume>,
    ) -> Self {
        Self {
            reading: reading.unfiltered(),
            showing: reading,
            hidden: Hidden::default(),
            limits,
            reverse,
            places: resume.as_ref().map_or(IndexBounds::ALL, Resume::places),
            resume,
            value_of: None,
            is_view_held: false,
            found: FoundRecords::new(reverse),
            bytes: 0,
            end: None,
            following: None,
            run: Run::default(),
        }
    }

    /// Orders the records by a value first.
    pub(crate) fn ordered_by(self, value_of: ValueOf<'t>) -> Self {
        Self { value_of: Some(value_of), ..self }
    }

    /// For a scan that reads all pages from one view. Its places are plain storage keys.
    pub(crate) fn in_held_view(self) -> Self {
        Self { is_view_held: true, ..self }
    }

    pub(crate) fn reading(&self) -> Reading<'t> {
        self.reading
    }

    pub(crate) fn resume(&self) -> Option<&Resume> {
        self.resume.as_ref()
    }

    /// What is left of the entries that have `prefix` before their storage keys.
    pub(crate) fn seek(&self, prefix: &[u8]) -> IndexBounds {
        self.resume.as_ref().map_or(IndexBounds::ALL, |resume| resume.seek(prefix))
    }

    /// The records that are offered from now on start again at the cursor.
    pub(crate) fn begin_run(&mut self) {
        self.run = Run::default();
    }

    pub(crate) fn is_run_over(&self) -> bool {
        self.run.is_over
    }

    /// Takes the record if it belongs to the page. `Break`: no later record of this run does.
    pub(crate) fn offer(
        &mut self,
        arrival: Arrival,
        storage_key: &[u8],
        record: &[u8],
        passes: Passes<'_>,
    ) -> Next {
        let value = self.value_of.map_or(Ok(Vec::new()), |value_of| value_of(record))?;
        self.offer_under(arrival, &value, storage_key, record, passes)
    }

    /// As [`offer`](Self::offer), with the value by which the record is ordered.
    pub(super) fn offer_under(
        &mut self,
        arrival: Arrival,
        value: &[u8],
        storage_key: &[u8],
        record: &[u8],
        passes: Passes<'_>,
    ) -> Next {
        let is_moving = !self.is_view_held && is_bag_in_rewrite(self.reading.copy);
        let place: Cow<'_, [u8]> = match value {
            _ if is_moving => [value, &present_key(self.reading.copy, storage_key, record)].concat().into(),
            [] => storage_key.into(),
            _ => [value, storage_key].concat().into(),
        };
        if !self.places.contain(&place) {
            return Ok(ControlFlow::Continue(()));
        }

        // The beginning of the place by which records arrive. Those that share it come in any order.
        let (lead, _) = place.split_at(match arrival {
            Arrival::ByPlace if is_moving => place.len() - DIGEST_BYTES,
            Arrival::ByPlace => place.len(),
            Arrival::ByLead { bytes } => bytes,
            Arrival::Unordered => 0,
        });
        if self.has_examined_enough() && !self.run.furthest.starts_with(lead) {
            self.end_at_furthest();
        }

        if let Some(end) = self.end.as_ref().filter(|end| self.is_beyond(&place, end)) {
            self.run.is_over = !end.starts_with(lead);
            if self.following.as_ref().is_some_and(|following| self.is_beyond(following, &place)) {
                self.following = Some(place.into_owned());
            }
        } else {
            self.note_examined(&place, record);
            if self.showing.shows(&mut self.hidden, storage_key, record)? && passes(storage_key, record)? {
                self.keep(&place, storage_key, record);
            }
            // Stopping here spares a transaction the read of one more record.
            self.run.is_over = lead.len() == place.len()
                && self.end.as_ref().is_some_and(|end| !self.is_beyond(end, &place));
            if self.run.is_over && self.end.as_deref() == Some(&place) {
                // The unread next record of this run may come before the one that an earlier run has left.
                self.following = None;
            }
        }
        Ok(if self.run.is_over { ControlFlow::Break(()) } else { ControlFlow::Continue(()) })
    }

    pub(crate) fn finish(self) -> Paged {
        let records = self.found.into_vec();
        let next = match self.end {
            Some(end) if !self.is_view_held => {
                Some(place_after(self.reading.copy.def(), &end, self.following.as_deref(), self.reverse))
            }
            end => end,
        };
        Paged { records, next }
    }

    fn has_examined_enough(&self) -> bool {
        self.run.examined >= self.limits.examined
            || (self.run.examined_bytes >= self.limits.examined_bytes
                && self.reading.copy.is_read_from_disk())
    }

    fn note_examined(&mut self, place: &[u8], record: &[u8]) {
        if self.run.examined == 0 || self.is_beyond(place, &self.run.furthest) {
            place.clone_into(&mut self.run.furthest);
        }
        self.run.examined += 1;
        self.run.examined_bytes += record.len();
    }

    fn keep(&mut self, place: &[u8], storage_key: &[u8], record: &[u8]) {
        // A record may have several entries in an index, and two records of a bag may have become equal.
        if self.found.has(place) {
            return;
        }
        self.bytes += place.len() + record.len();
        self.found.insert(
            place.to_vec(),
            PagedRecord { storage_key: storage_key.to_vec(), record: record.to_vec() },
        );

        while self.is_overfull() {
            self.following = self.drop_last();
            self.end = self.found.last().map(|(place, _)| place.clone());
        }
        if !self.limits.looks_ahead && self.found.len() == self.limits.records {
            self.following = None;
            self.end = self.found.last().map(|(place, _)| place.clone());
        }
    }

    fn is_overfull(&self) -> bool {
        let last_bytes = self.found.last().map_or(0, |(place, last)| place.len() + last.record.len());
        self.found.len() > self.limits.records || self.bytes - last_bytes >= self.limits.bytes
    }

    /// Ends the page where this run has got to. Every record of the run up to that place has been offered.
    fn end_at_furthest(&mut self) {
        let furthest = self.run.furthest.clone();
        if self.end.as_ref().is_some_and(|end| !self.is_beyond(end, &furthest)) {
            return;
        }

        // An earlier run may have got further.
        while self.found.last().is_some_and(|(last, _)| self.is_beyond(last, &furthest)) {
            self.drop_last();
        }
        self.end = Some(furthest);
        self.following = None;
    }

    fn drop_last(&mut self) -> Option<Vec<u8>> {
        let (place, dropped) = self.found.pop_last()?;
        self.bytes -= place.len() + dropped.record.len();
        Some(place)
    }

    /// Whether `place` comes after `other` in the direction of reading.
    fn is_beyond(&self, place: &[u8], other: &[u8]) -> bool {
        if self.reverse { place < other } else { place > other }
    }
}
