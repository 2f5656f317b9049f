//! Iterates over the records of one view.

use std::ops::{Bound, ControlFlow};
use std::sync::Arc;

use tabularaft_engine::base::debug::impl_debug;
use tabularaft_engine::error::ReadError;
use tabularaft_engine::replica::readable::{decode, lend};
use tabularaft_engine::write::due::Due;
use tabularaft_schema::{Layout, Record, RecordRef, TableId};
use tabularaft_store::maps::excludes_all;
use tabularaft_store::{IndexBounds, StoreError, StoredRecord, TableView, View};

use crate::data::paging::{PageLimits, Pager, Resume};
use crate::data::table::{Cursor, Page};
use crate::data::transaction::{Hidden, Reading, Resumable, Span, Tx};
use crate::node::example::example;

/// How many records are decoded at first, before it is known how many are wanted.
const BATCH_RECORDS_MIN: usize = 16;
/// How many records are decoded at a time.
const BATCH_RECORDS_MAX: usize = 256;
/// Each batch of a set in memory in key order costs a scan of all of its records, so batches grow quickly.
const SORTED_BATCH_GROWTH: usize = 16;

/// Records of one view: writes that happen meanwhile are not seen, and nothing is locked. Holding it keeps the records
/// that are overwritten meanwhile in memory.
///
/// They come in key order, and from the other end with [`rev`](Iterator::rev); a limit is [`take`](Iterator::take).
/// A record that the type cannot hold is an error in its place, and the iteration continues.
/// Only a set in memory that is iterated as a whole has no order, and is then as fast as the other kinds.
///
/// ```
/// # tokio::runtime::Runtime::new().unwrap().block_on(async {
/// use serde::{Deserialize, Serialize};
/// use tabularaft::{Node, Record};
///
/// #[derive(Record, Serialize, Deserialize)]
/// #[record(table = "session", kind = "set", copy = "ram", crate = "tabularaft::schema")]
/// struct Session { #[key] client: String }
///
/// # let node = Node::builder("n1@localhost").diskless().listen("127.0.0.1:0").start().await?;
/// node.create_table::<Session>().await?;
/// let sessions = node.table::<Session>()?;
/// for client in ["alice", "bob", "amy", "carol"] {
///     sessions.insert(&Session { client: client.into() }).await?;
/// }
/// let page = sessions.prefix("a")?.reverse().page(1)?;
/// assert_eq!(page.records[0].client, "amy");
/// let next = page.next.expect("there is more");
/// let rest = sessions.prefix("a")?.after(&next)?.page(10)?;
/// assert_eq!(rest.records[0].client, "alice");
/// assert!(rest.next.is_none());
/// # node.shutdown().await;
/// # Ok::<(), tabularaft::Error>(()) }).unwrap();
/// ```
pub struct Records<R> {
    view: Arc<View>,
    table: TableId,
    due: Option<Due>,
    hidden: Hidden,
    /// Set if a transaction's closure has made the iterator.
    transaction: Option<Box<Resumable>>,
    /// The bounds of what has been decoded from neither end.
    bounds: IndexBounds,
    /// The cursor, if the bounds also take in records before it: see [`Resume::seek`].
    resume: Option<Resume>,
    /// The records come in the view's own order, which for sets in memory is none.
    any_order: bool,
    reversed: bool,
    /// Decoded records in reverse order: the next one is last.
    front: Vec<Result<R, ReadError>>,
    /// Decoded records from the other end, in reverse order too.
    back: Vec<Result<R, ReadError>>,
    batch: usize,
    /// There is nothing between the bounds any more.
    done: bool,
    /// A record has been taken, so the bounds lie beyond records that are decoded and not taken yet.
    has_begun: bool,
}

impl_debug!(Records<R>);

impl<R: Record> Records<R> {
    pub(crate) fn new(view: Arc<View>, copy: &TableView, bounds: IndexBounds, due: Option<Due>) -> Self {
        Self {
            view,
            table: copy.id(),
            due,
            hidden: Hidden::default(),
            transaction: None,
            any_order: bounds == IndexBounds::ALL && !copy.is_ordered(),
            bounds,
            resume: None,
            reversed: false,
            front: Vec::new(),
            back: Vec::new(),
            batch: BATCH_RECORDS_MIN,
            done: false,
            has_begun: false,
        }
    }

    /// The first batch is one record, because the transaction depends on all that it reads.
    pub(super) fn in_transaction(tx: &Tx, copy: &TableView, bounds: IndexBounds) -> Self {
        let (view, resumable) = tx.resumable(copy.id());
        Self {
            transaction: Some(Box::new(resumable)),
            any_order: false,
            batch: 1,
            ..Self::new(view, copy, bounds, None)
        }
    }

    /// With the due records, whose deletions a subscriber will get.
    pub(crate) fn with_due(self) -> Self {
        Self { due: None, ..self }
    }

    /// The same records from the last key to the first, as [`rev`](Iterator::rev) gives them; these can also be
    /// read in pages.
    #[must_use]
    pub fn reverse(mut self) -> Self {
        self.any_order = false;
        self.reversed = !self.reversed;
        self
    }

    /// The records after the cursor of a page, in the direction of that page.
    ///
    /// # Errors
    ///
    /// [`ReadError::Cursor`] if the cursor is of another table, or lies within a key of a bag whose struct has changed.
    /// [`ReadError::Query`] if a record has been taken already.
    pub fn after(mut self, cursor: &Cursor) -> Result<Self, ReadError> {
        self.check_untouched()?;
        if cursor.table != self.table || cursor.index.is_some() {
            return Err(ReadError::Cursor);
        }
        self.any_order = false;
        self.reversed = cursor.reversed;
        let Some(copy) = self.view.table(self.table) else { return Ok(self) };

        let resume = Resume::parse(copy, None, &cursor.key, cursor.reversed)?;
        let left = self.bounds.clone().and(resume.seek(&[]));
        if excludes_all(left.as_bytes()) {
            self.done = true;
        } else {
            self.bounds = left;
        }
        self.resume = Some(resume).filter(Resume::seeks_too_early);
        Ok(self)
    }

    /// Up to `limit` of the records, at least one if there is one, in key order, and the cursor of the next page.
    ///
    /// # Errors
    ///
    /// The first record that cannot be read; [`ReadError::Query`] if a record has been taken already.
    pub fn page(mut self, limit: usize) -> Result<Page<R>, ReadError> {
        self.check_untouched()?;
        let Some(copy) = self.view.table(self.table).filter(|_| !self.done) else {
            return Ok(Page { records: Vec::new(), next: None });
        };
        let read = |reading: Reading<'_>| {
            let mut pager = Pager::new(
                reading.read_by(Layout::of::<R>()),
                PageLimits::local(limit),
                self.reversed,
                self.resume,
            );
            pager.read_keys(self.bounds, &|_, _| Ok(true))?;
            Ok(pager.finish().with_cursor(self.table, self.reversed, None))
        };
        let Page { records, next } = match &mut self.transaction {
            Some(transaction) => transaction.read(copy, read),
            None => read(Self::reading(copy, self.due)),
        }?;
        let records = records.iter().map(|(_, record)| decode(copy, record));
        Ok(Page { records: records.collect::<Result<_, _>>()?, next })
    }

    /// Lends up to `limit` of the records to `read`, as [`Table::get_with`](crate::Table::get_with) does, and collects what it
    /// returns.
    ///
    #[doc = example!(
        "let name = <User as tabularaft::Record>::fields().name;"
        "let lengths = users.range(..=100)?.collect_with(10, |user| Ok(user.borrow(name)?.len()))?;"
        "assert_eq!(lengths, [3]);"
    )]
    ///
    /// # Errors
    ///
    /// The first record that cannot be read, or the first error of `read`.
    pub fn collect_with<T>(
        self,
        limit: usize,
        mut read: impl FnMut(RecordRef<'_, R>) -> Result<T, ReadError>,
    ) -> Result<Vec<T>, ReadError> {
        match self
            .view
            .table(self.table)
            .filter(|_| !self.done && self.front.is_empty() && self.back.is_empty())
            .filter(|copy| self.transaction.is_none() && Self::reading(copy, self.due).is_plain())
        {
            Some(copy) => self
                .left(copy, self.reversed, limit)
                .map(|stored| lend(copy, stored?.row(), &mut read))
                .collect(),
            // Some records were decoded already, or some may be hidden.
            None => self.take(limit).map(|record| read(RecordRef::of_encoded(&record?.encode()?))).collect(),
        }
    }

    /// Outside of a transaction.
    fn reading(copy: &TableView, due: Option<Due>) -> Reading<'_> {
        let reading = Reading::without(copy, due).read_by(Layout::of::<R>());
        reading.note_use();
        reading
    }

    fn check_untouched(&self) -> Result<(), ReadError> {
        if self.has_begun {
            let why = "records have been taken from this iterator, so it cannot be read in pages; call `after` and \
                       `page` before `next`, or go on with `take`";
            return Err(ReadError::Query(why.to_owned()));
        }
        Ok(())
    }

    /// The view, the table and the bounds of these records, if none has been taken yet.
    pub(crate) fn selection(&self) -> (&Arc<View>, TableId, &IndexBounds) {
        (&self.view, self.table, &self.bounds)
    }

    /// Some of the stored records that have not been decoded, from one end.
    fn left<'c>(
        &self,
        copy: &'c TableView,
        from_back: bool,
        limit: usize,
    ) -> impl Iterator<Item = Result<StoredRecord<'c>, StoreError>> + use<'c, R> {
        let resume = self.resume.clone();
        let stored = match (self.any_order, &self.bounds.low) {
            (true, Bound::Excluded(last)) => copy.rows_after(Some(last)),
            (true, _) => copy.rows_after(None),
            (false, _) => {
                copy.in_key_order(self.bounds.as_bytes(), from_back, resume.is_none().then_some(limit))
            }
        };
        stored
            .filter(move |stored| match (&resume, stored) {
                // A record that cannot be read stays, so that the reader gets its error.
                (Some(resume), Ok(stored)) => !copy
                    .record_bytes(stored)
                    .is_ok_and(|record| resume.has_passed(copy, stored.key(), &record)),
                _ => true,
            })
            .take(limit)
    }

    /// Decodes a batch from one end of what is left.
    fn fill(&mut self, from_back: bool) {
        let Some(copy) = self.view.table(self.table).cloned() else {
            self.done = true;
            return;
        };
        let limit = self.batch;
        let mut batch = Vec::with_capacity(limit.min(BATCH_RECORDS_MAX));
        let last = match self.transaction {
            Some(_) => self.read_in_transaction(&copy, from_back, &mut batch),
            None => self.read_in_view(&copy, from_back, &mut batch),
        };
        self.batch = match self.transaction.is_none() && (copy.is_ordered() || self.any_order) {
            true => limit.saturating_mul(2).min(BATCH_RECORDS_MAX),
            false => limit.saturating_mul(SORTED_BATCH_GROWTH),
        };
        self.done = last.is_none();
        batch.reverse();
        if let Some(last) = last {
            let end = if from_back { &mut self.bounds.high } else { &mut self.bounds.low };
            *end = Bound::Excluded(last);
        }
        *(if from_back { &mut self.back } else { &mut self.front }) = batch;
    }

    /// Returns the last storage key of a full batch, after which there may be more records.
    fn read_in_view(
        &mut self,
        copy: &TableView,
        from_back: bool,
        batch: &mut Vec<Result<R, ReadError>>,
    ) -> Option<Vec<u8>> {
        let reading = Self::reading(copy, self.due);
        let (mut count, mut last) = (0, None);
        for stored in self.left(copy, from_back, self.batch) {
            count += 1;
            let shown = stored.map_err(ReadError::from).and_then(|stored| {
                let stored = &*last.insert(stored);
                let record = copy.record_bytes(stored)?;
                reading
                    .shows(&mut self.hidden, stored.key(), &record)?
                    .then(|| decode(copy, &record))
                    .transpose()
            });
            batch.extend(shown.transpose());
        }
        last.filter(|_| count == self.batch).map(|stored| stored.key().to_vec())
    }

    /// As [`read_in_view`](Self::read_in_view).
    fn read_in_transaction(
        &mut self,
        copy: &TableView,
        from_back: bool,
        batch: &mut Vec<Result<R, ReadError>>,
    ) -> Option<Vec<u8>> {
        let span = Span { bounds: self.bounds.clone(), reverse: from_back };
        let mut last = None;
        let read = self.transaction.as_mut()?.read(copy, |reading| {
            reading.read_by(Layout::of::<R>()).scan(&span, &mut |key, record| {
                if !self.resume.as_ref().is_some_and(|resume| resume.has_passed(copy, key, record)) {
                    batch.push(decode(copy, record));
                }
                last = (batch.len() == self.batch).then(|| key.to_vec());
                Ok(if last.is_some() { ControlFlow::Break(()) } else { ControlFlow::Continue(()) })
            })
        });
        batch.extend(read.err().map(Err));
        last
    }

    fn give(&mut self, from_back: bool) -> Option<Result<R, ReadError>> {
        self.has_begun = true;

        // Without an order one end is as good as the other.
        let from_back = from_back && !self.any_order;
        // All records of a batch may be hidden.
        while if from_back { &self.back } else { &self.front }.is_empty() && !self.done {
            self.fill(from_back);
        }
        let (near, far) = match from_back {
            true => (&mut self.back, &mut self.front),
            false => (&mut self.front, &mut self.back),
        };
        if near.is_empty() && !far.is_empty() {
            // What is left was decoded from the other end.
            std::mem::swap(near, far);
            near.reverse();
        }
        let next = near.pop();
        if matches!(&next, Some(Err(error)) if !matches!(error, ReadError::Record(_))) {
            // After a failure of the store, what follows is not certain to be complete.
            self.front.clear();
            self.back.clear();
            self.done = true;
        }
        next
    }
}

impl<R: Record> Iterator for Records<R> {
    type Item = Result<R, ReadError>;

    fn next(&mut self) -> Option<Self::Item> {
        self.give(self.reversed)
    }
}

impl<R: Record> DoubleEndedIterator for Records<R> {
    fn next_back(&mut self) -> Option<Self::Item> {
        self.give(!self.reversed)
    }
}
