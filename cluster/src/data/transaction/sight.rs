//! Which stored records a read shows. It hides records whose `#[expires]` time has come, and all but one of the *twins* in a
//! bag: records under one key that a change of the struct has made equal for the reader.

use std::collections::{BTreeSet, HashSet};
use std::ops::ControlFlow;
use std::time::Duration;

use tabularaft_engine::error::ReadError;
use tabularaft_engine::write::due::Due;
use tabularaft_schema::{Layout, TableKind};
use tabularaft_store::{TableView, key_of_storage_key};
use xxhash_rust::xxh3::xxh3_128;

use super::lent_records::Next;
use super::reading::{Reading, Sight, Span};

/// After this many records, a scan asks the table's index whether any record is.
const TESTS_BEFORE_INDEX: u32 = 64;
/// The twins under a key with more records are searched only once in a read, however often an index returns to the key.
const SMALL_KEY_RECORDS: usize = 16;

/// What one read has learned about the records that it hides.
#[derive(Default)]
pub(crate) struct Hidden {
    due_tests: u32,
    has_none_due: bool,
    /// The keys whose twins are known.
    last_key: Option<Vec<u8>>,
    large_keys: BTreeSet<Vec<u8>>,
    /// By their storage keys.
    twins: BTreeSet<Vec<u8>>,
}

impl<'t> Reading<'t> {
    /// For a caller's read at this time since 1970.
    #[inline]
    pub(crate) fn at(copy: &'t TableView, now: impl FnOnce() -> Duration) -> Self {
        Self::without(copy, Due::of(copy, now))
    }

    /// With the due records, for whatever copies a table or follows its changes.
    pub(crate) fn as_stored(copy: &'t TableView) -> Self {
        Self::without(copy, None)
    }

    #[inline]
    pub(crate) fn without(copy: &'t TableView, due: Option<Due>) -> Self {
        let is_rewritten = copy.def().kind == TableKind::Bag && copy.upgrade().is_some();
        Self::with_sight(copy, Sight { due, twins_of: is_rewritten.then(|| &**copy.layout()) })
    }

    #[inline]
    pub(crate) fn with_sight(copy: &'t TableView, sight: Sight<'t>) -> Self {
        Self { copy, state: None, sight }
    }

    /// For a program whose records have this layout.
    #[inline]
    pub(crate) fn read_by(mut self, layout: &'t Layout) -> Self {
        if self.copy.def().kind == TableKind::Bag && !self.copy.layout().encodes_as(layout) {
            self.sight.twins_of = Some(layout);
        }
        self
    }

    /// For a change, which has to reach each twin, and for a read of only the first record of a key.
    #[inline]
    pub(crate) fn with_twins(mut self) -> Self {
        self.sight.twins_of = None;
        self
    }

    /// For a caller that asks [`shows`](Self::shows) itself.
    pub(crate) fn unfiltered(self) -> Self {
        Self { sight: Sight { due: None, twins_of: None }, ..self }
    }

    #[inline]
    pub(crate) fn hides_nothing(&self) -> bool {
        self.sight.due.is_none() && self.sight.twins_of.is_none()
    }

    /// Whether the store's own answers are those of this reading.
    #[inline]
    pub(crate) fn is_plain(&self) -> bool {
        self.hides_nothing() && !self.is_in_transaction()
    }

    pub(super) fn may_have_twins(&self) -> bool {
        self.sight.twins_of.is_some()
    }

    pub(super) fn is_due(&self, record: &[u8]) -> bool {
        self.sight.due.is_some_and(|due| due.has(self.copy, record))
    }

    /// Gives `visit` the shown records of a walk over stored records.
    pub(crate) fn filtered(
        &self,
        visit: &mut dyn FnMut(&[u8], &[u8]) -> Next,
        walk: impl FnOnce(&mut dyn FnMut(&[u8], &[u8]) -> Next) -> Result<(), ReadError>,
    ) -> Result<(), ReadError> {
        if self.hides_nothing() {
            return walk(visit);
        }
        let mut hidden = Hidden::default();
        walk(&mut |key, record| match self.shows(&mut hidden, key, record)? {
            true => visit(key, record),
            false => Ok(ControlFlow::Continue(())),
        })
    }

    /// `record` is in the table's present shape.
    #[inline]
    pub(crate) fn shows(
        &self,
        hidden: &mut Hidden,
        storage_key: &[u8],
        record: &[u8],
    ) -> Result<bool, ReadError> {
        Ok(self.hides_nothing()
            || !(self.hides_as_due(hidden, record) || self.hides_as_twin(hidden, storage_key)?))
    }

    fn hides_as_due(&self, hidden: &mut Hidden, record: &[u8]) -> bool {
        let Some(due) = self.sight.due.filter(|_| !hidden.has_none_due) else { return false };
        hidden.due_tests = hidden.due_tests.saturating_add(1);
        if hidden.due_tests == TESTS_BEFORE_INDEX {
            hidden.has_none_due = due.entries(self.copy).is_some_and(|mut entries| entries.next().is_none());
        }
        due.has(self.copy, record)
    }

    /// The twin with the lowest storage key is shown, so all pages and all access paths agree.
    fn hides_as_twin(&self, hidden: &mut Hidden, storage_key: &[u8]) -> Result<bool, ReadError> {
        let Some(reader) = self.sight.twins_of else { return Ok(false) };
        let key = key_of_storage_key(self.copy.def(), storage_key);
        if hidden.last_key.as_deref() != Some(key) && !hidden.large_keys.contains(key) {
            hidden.last_key = Some(key.to_vec());
            if self.find_twins(reader, key, &mut hidden.twins)? > SMALL_KEY_RECORDS {
                hidden.large_keys.insert(key.to_vec());
            }
        }
        Ok(hidden.twins.contains(storage_key))
    }

    /// Returns how many records the key has. A record that cannot be read is no twin: the reader gets its error.
    fn find_twins(
        &self,
        reader: &Layout,
        key: &[u8],
        twins: &mut BTreeSet<Vec<u8>>,
    ) -> Result<usize, ReadError> {
        let (mut count, mut seen) = (0, HashSet::new());
        let searched = self.visit_all(&Span::under(key), &mut |storage_key, record| {
            count += 1;
            let read = reader.convert(record, self.copy.layout()).ok().filter(|_| !self.is_due(record));
            if read.is_some_and(|read| !seen.insert(xxh3_128(&read))) {
                twins.insert(storage_key.to_vec());
            }
            Ok(ControlFlow::Continue(()))
        });
        searched.map(|_| count)
    }
}
