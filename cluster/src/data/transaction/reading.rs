//! Reads one table of a view, as encoded records, with a transaction's own writes.

use std::borrow::Cow;
use std::cell::RefCell;
use std::collections::BTreeSet;
use std::iter::Peekable;
use std::ops::{Bound, ControlFlow};

use bytes::Bytes;
use tabularaft_engine::error::ReadError;
use tabularaft_engine::write::Space;
use tabularaft_engine::write::due::Due;
use tabularaft_schema::{Layout, TableKind};
use tabularaft_store::maps::excludes_all;
use tabularaft_store::{
    IndexBounds, RowRef, StoredRecord, TableRange, TableView, bag_storage_key, key_of_storage_key,
};

use super::lent_records::{Next, visit_records};
use super::open;
use super::reads::Range;
use super::state::TxState;
use super::writes::Own;

/// If a scan stops within a key of a bag, it guards up to this many records of the key one by one, or else the whole key.
const GUARDED_RECORDS_MAX: usize = 16;

/// One table as a caller sees it. `sight.rs` has the constructors, of which each says what the reading hides.
#[derive(Clone, Copy)]
pub(crate) struct Reading<'t> {
    pub(crate) copy: &'t TableView,
    /// Present in a transaction, which records its reads and sees its own writes.
    pub(super) state: Option<&'t RefCell<TxState>>,
    pub(crate) sight: Sight<'t>,
}

/// What a reading hides.
#[derive(Clone, Copy)]
pub(crate) struct Sight<'t> {
    pub(crate) due: Option<Due>,
    /// The reader's layout, if the table may have twins for that reader.
    pub(super) twins_of: Option<&'t Layout>,
}

/// Storage keys or entries of an index between two bounds, and the order in which they are wanted.
#[derive(Debug, Clone)]
pub(crate) struct Span {
    pub(crate) bounds: IndexBounds,
    pub(crate) reverse: bool,
}

impl Span {
    pub(super) const ALL: Self = Self { bounds: IndexBounds::ALL, reverse: false };

    pub(crate) fn under(prefix: &[u8]) -> Self {
        Self { bounds: IndexBounds::prefix(prefix), reverse: false }
    }
}

/// The storage key or the entry at which the visitor stopped a scan; `None` if the scan came to its end.
pub(super) type Reached = Result<Option<Vec<u8>>, ReadError>;

/// Whether the record under a storage key is wanted.
pub(crate) type Passes<'p> = &'p dyn Fn(&[u8], &[u8]) -> Result<bool, ReadError>;

impl<'t> Reading<'t> {
    /// A transaction reads due records too, since the leader deletes them before it checks the reads.
    pub(super) fn in_transaction(copy: &'t TableView, state: &'t RefCell<TxState>) -> Self {
        Self { state: Some(state), ..Self::as_stored(copy) }
    }

    pub(crate) fn is_in_transaction(&self) -> bool {
        self.state.is_some()
    }

    /// The caller reads a table that it has opened earlier. If that was in a view, no transaction may be open.
    #[inline]
    pub(crate) fn note_use(&self) {
        if !self.is_in_transaction() {
            open::note_read_of_view(self.copy.def());
        }
    }

    /// The record under the key of a table that is no bag.
    pub(crate) fn record<T>(
        &self,
        key: &Bytes,
        read: impl FnOnce(&[u8]) -> T,
    ) -> Result<Option<T>, ReadError> {
        let Some(state) = self.state else {
            return self
                .stored(key, |record, _| (!self.is_due(record)).then(|| read(record)))
                .map(Option::flatten);
        };
        let state = &mut *state.borrow_mut();
        match state.writes.own(self.copy.id(), key).cloned() {
            Some(Own::Record(record)) => Ok(Some(read(&record))),
            Some(Own::Gone) => Ok(None),
            Some(own) => Ok(self.changed(state, key, &own)?.map(|record| read(&record))),
            None => self.base(state, key, read),
        }
    }

    /// Visits the record under a key, or the records under a key of a bag.
    pub(super) fn records_of_key(
        &self,
        key: &Bytes,
        visit: &mut dyn FnMut(&[u8]) -> Next,
    ) -> Result<(), ReadError> {
        if self.copy.def().kind != TableKind::Bag {
            return self.record(key, visit)?.transpose().map(drop);
        }
        if !self.is_plain() {
            return self.scan(&Span::under(key), &mut |_, record| visit(record));
        }

        let mut outcome = Ok(());
        self.copy.visit_bag(key, |row| {
            let next = self.copy.record_of(row).map_err(ReadError::from).and_then(|record| visit(&record));
            next.unwrap_or_else(|error| {
                outcome = Err(error);
                ControlFlow::Break(())
            })
        })?;
        outcome
    }

    /// The record as the transaction's own writes leave it. If they are based on the view, that is a read.
    pub(super) fn changed(
        &self,
        state: &mut TxState,
        key: &Bytes,
        own: &Own,
    ) -> Result<Option<Bytes>, ReadError> {
        let before =
            if own.is_based_on_view() { self.base(state, key, Bytes::copy_from_slice)? } else { None };
        state.writes.after(self.copy.def(), self.copy.layout(), own, before)
    }

    /// The record as the view has it or, if the transaction has a lease on it, as the holders before it leave it.
    /// The transaction records that it was read.
    pub(super) fn base<T>(
        &self,
        state: &mut TxState,
        key: &Bytes,
        read: impl FnOnce(&[u8]) -> T,
    ) -> Result<Option<T>, ReadError> {
        let table = self.copy.id();
        if let Some(record) = state.leased.get(&(table, key.clone())) {
            state.reads.content(table, key, record.clone());
            return Ok(record.as_deref().map(read));
        }
        let found = self.stored(key, |record, version| (read(record), version))?;
        let (record, version) = found.map_or((None, 0), |(record, version)| (Some(record), version));
        state.reads.record(table, key, version);
        Ok(record)
    }

    /// Passes the record that the view has under the storage key, and its version, to `read`.
    pub(super) fn stored<T>(
        &self,
        key: &[u8],
        read: impl FnOnce(&[u8], u64) -> T,
    ) -> Result<Option<T>, ReadError> {
        let read = |row: RowRef<'_>| self.copy.record_of(row).map(|record| read(&record, row.version()));
        self.copy.get_with(key, read).and_then(Option::transpose).map_err(ReadError::from)
    }

    /// Whether the transaction has written or deleted the record under a storage key.
    pub(super) fn has_written(&self, key: &Bytes) -> bool {
        let Some(state) = self.state else { return false };
        state.borrow().writes.shadow(self.copy.id()).is_some_and(|shadow| shadow.own(key).is_some())
    }

    /// The transaction depends on this version of the record, also if it has a lease on the record.
    pub(super) fn note_version(&self, key: &Bytes, version: u64) -> Result<(), ReadError> {
        self.state.inspect(|state| state.borrow_mut().reads.record(self.copy.id(), key, version));
        self.check_size()
    }

    pub(crate) fn check_size(&self) -> Result<(), ReadError> {
        self.state.map_or(Ok(()), |state| state.borrow().check_size().map_err(ReadError::TooLarge))
    }

    /// Passes the records of the span to `visit` in key order, until it returns `Break`. Records that `visit`
    /// writes are not among them.
    pub(crate) fn scan(
        &self,
        span: &Span,
        visit: &mut dyn FnMut(&[u8], &[u8]) -> Next,
    ) -> Result<(), ReadError> {
        if excludes_all(span.bounds.as_bytes()) {
            return Ok(());
        }
        self.filtered(visit, |visit| match self.state {
            None => self.visit_committed(span, visit),
            Some(_) => self.end_scan(Space::Primary, span, self.visit_all(span, visit)),
        })
    }

    /// A view has no writes to merge and no reads to record, which are most of the work of a short scan.
    fn visit_committed(
        &self,
        span: &Span,
        visit: &mut dyn FnMut(&[u8], &[u8]) -> Next,
    ) -> Result<(), ReadError> {
        if self.copy.is_read_from_disk() && !span.reverse {
            return visit_records(self.copy, visit, |each| {
                self.copy.visit_rows(span.bounds.as_bytes(), each)
            });
        }

        for stored in &mut self.copy.in_key_order(span.bounds.as_bytes(), span.reverse, None) {
            let stored = stored?;
            if visit(stored.key(), &self.copy.record_of(stored.row())?)?.is_break() {
                break;
            }
        }
        Ok(())
    }

    pub(super) fn visit_all(&self, span: &Span, visit: &mut dyn FnMut(&[u8], &[u8]) -> Next) -> Reached {
        let mut merged = self.merge(span);
        while let Some(found) = merged.take()? {
            let (key, record) = match &found {
                ScannedRecord::Stored(stored) => (stored.key(), self.copy.record_bytes(stored)?),
                ScannedRecord::Own(key, record) => (&key[..], Cow::Borrowed(&record[..])),
            };
            if visit(key, &record)?.is_break() {
                return Ok(Some(key.to_vec()));
            }
        }
        Ok(None)
    }

    /// Records that the span was read, up to where the visitor stopped. A scan that failed counts as a read of all
    /// of it.
    pub(super) fn end_scan(&self, space: Space, span: &Span, reached: Reached) -> Result<(), ReadError> {
        let IndexBounds { mut low, mut high } = span.bounds.clone();
        if let Ok(Some(reached)) = &reached {
            let last = self.guarded_at_stop(&space, span, reached);
            if span.reverse {
                low = last.low;
            } else {
                high = last.high;
            }
        }
        if let Some(state) = self.state {
            let (low, high) = (low.map(Bytes::from), high.map(Bytes::from));
            state.borrow_mut().reads.range(Range {
                table: self.copy.id(),
                space,
                low,
                high,
                reverse: span.reverse,
            });
        }
        reached?;
        self.check_size()
    }

    /// What a scan guards at the storage key or entry where it has stopped.
    ///
    /// A rewrite moves the records of a bag within their key, which is no change of a range. A record that was read could
    /// thus leave the range, and be deleted unnoticed. The struct may also change after the read. Guarding the whole key
    /// of every bag would let each insert under the key of a queue conflict with its workers.
    fn guarded_at_stop(&self, space: &Space, span: &Span, reached: &[u8]) -> IndexBounds {
        let only = Bound::Included(reached.to_vec());
        let only = IndexBounds { low: only.clone(), high: only };
        if self.copy.def().kind != TableKind::Bag {
            return only;
        }

        // An entry of an index ends with the storage key, so this takes the digest off both.
        let whole_key = IndexBounds::prefix(key_of_storage_key(self.copy.def(), reached));
        if self.is_bag_with_former_records() {
            return whole_key;
        }
        // A scan of an index guards each record that it visits.
        if *space != Space::Primary {
            return only;
        }

        let mut visited = whole_key.clone().and(span.bounds.clone());
        if span.reverse {
            visited.low = only.low.clone();
        } else {
            visited.high = only.high.clone();
        }
        if self.guard_each(&visited) { only } else { whole_key }
    }

    /// Records the versions of the stored records between the bounds. `false` if they are too many, or unreadable.
    fn guard_each(&self, bounds: &IndexBounds) -> bool {
        let Some(state) = self.state else { return true };
        let mut versions = Vec::new();
        for stored in self.copy.in_key_order(bounds.as_bytes(), false, None) {
            match stored {
                Ok(stored) if versions.len() < GUARDED_RECORDS_MAX => {
                    versions.push((Bytes::copy_from_slice(stored.key()), stored.version()));
                }
                _ => return false,
            }
        }

        for (key, version) in versions {
            state.borrow_mut().reads.record(self.copy.id(), &key, version);
        }
        true
    }

    fn merge(&self, span: &Span) -> Visits<'_> {
        let (own, wiped) = self.own(span);
        let is_by_content = !own.is_empty() && self.is_bag_with_former_records();
        Visits {
            copy: self.copy,
            replaced: is_by_content.then(|| own.iter().map(|(key, _)| key.clone()).collect()),
            stored: self.copy.in_key_order(span.bounds.as_bytes(), span.reverse, None).peekable(),
            own: own.into_iter().peekable(),
            state: self.state,
            wiped,
            reverse: span.reverse,
        }
    }

    /// Whether a record may lie under another storage key than a write of it has, and another record under that one.
    pub(super) fn is_bag_with_former_records(&self) -> bool {
        self.copy.def().kind == TableKind::Bag && self.copy.upgrade().is_some()
    }

    /// What the transaction has done within the span so far, in the span's order, and the keys of a bag that it
    /// has emptied.
    pub(super) fn own(&self, span: &Span) -> (Vec<(Bytes, Own)>, BTreeSet<Bytes>) {
        let Some(state) = self.state else { return Default::default() };
        let state = state.borrow();
        let Some(shadow) = state.writes.shadow(self.copy.id()) else { return Default::default() };
        let own = shadow.between(span.bounds.as_bytes());
        let mut own: Vec<_> = own.map(|(key, own)| (key.clone(), own.clone())).collect();
        if span.reverse {
            own.reverse();
        }
        (own, shadow.wiped().clone())
    }
}

/// The storage key by which a transaction's writes name a stored record of a bag. `record` is in the present shape.
pub(super) fn written_key(copy: &TableView, storage_key: &[u8], record: &[u8]) -> Bytes {
    bag_storage_key(key_of_storage_key(copy.def(), storage_key), record)
}

/// A record that a scan finds.
enum ScannedRecord<'v> {
    Stored(StoredRecord<'v>),
    Own(Bytes, Bytes),
}

/// The records of the view, merged in order with the transaction's own changes.
struct Visits<'v> {
    copy: &'v TableView,
    stored: Peekable<TableRange<'v>>,
    own: Peekable<std::vec::IntoIter<(Bytes, Own)>>,
    state: Option<&'v RefCell<TxState>>,
    wiped: BTreeSet<Bytes>,
    /// The keys of `own`, in a bag with records of former versions: there they hide stored records by their content.
    replaced: Option<BTreeSet<Bytes>>,
    reverse: bool,
}

impl<'v> Visits<'v> {
    fn is_replaced(&self, stored: &StoredRecord<'_>) -> Result<bool, ReadError> {
        let Some(replaced) = &self.replaced else { return Ok(false) };
        Ok(replaced.contains(&written_key(self.copy, stored.key(), &self.copy.record_bytes(stored)?)))
    }

    fn take(&mut self) -> Result<Option<ScannedRecord<'v>>, ReadError> {
        loop {
            let order = match (self.stored.peek(), self.own.peek()) {
                (None, None) => return Ok(None),
                (Some(Ok(stored)), Some((key, _))) if self.reverse => key[..].cmp(stored.key()),
                (Some(Ok(stored)), Some((key, _))) => stored.key().cmp(&key[..]),
                (Some(_), _) => std::cmp::Ordering::Less,
                (None, Some(_)) => std::cmp::Ordering::Greater,
            };
            let stored = if order.is_le() { self.stored.next().transpose()? } else { None };
            let stored = stored.filter(|stored| !self.wiped.contains(self.copy.record_key(stored)));
            if order.is_lt() || (order.is_eq() && self.replaced.is_some()) {
                match stored {
                    Some(stored) if !self.is_replaced(&stored)? => {
                        return Ok(Some(ScannedRecord::Stored(stored)));
                    }
                    _ => continue,
                }
            }
            let Some((key, own)) = self.own.next() else { continue };
            let before =
                |stored| self.copy.record_bytes(&stored).map(|record| Bytes::copy_from_slice(&record));
            let before = stored.map(before).transpose()?;
            let Some(state) = self.state else { continue };
            if let Some(record) =
                state.borrow().writes.after(self.copy.def(), self.copy.layout(), &own, before)?
            {
                return Ok(Some(ScannedRecord::Own(key, record)));
            }
        }
    }
}
