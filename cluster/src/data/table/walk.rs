//! Reads a typed table in key order: its ends, neighbours, and pages.

use std::ops::{Bound, ControlFlow};

use tabularaft_engine::error::ReadError;
use tabularaft_engine::replica::readable::{decode, decoded};
use tabularaft_schema::{KeyFor, Record};
use tabularaft_store::{ALL_KEYS, IndexBounds, KeyBounds};

use super::Table;
use super::bounds::end_of;
use super::cursor::{Cursor, Page};
use crate::data::transaction::Span;

/// # Stepping and paging
///
/// The cost of these calls depends on how the records are held. Ordered sets, bags and everything on disk find a
/// position in the time of a `get`. A set in memory has no order: each call scans all of its records and selects
/// the few that are wanted.
impl<R: Record> Table<R> {
    /// The record with the lowest key; of a bag, the first one under it.
    ///
    /// # Errors
    ///
    /// As [`Table::get`].
    pub fn first(&self) -> Result<Option<R>, ReadError> {
        self.nearest(ALL_KEYS, false)
    }

    /// The record with the highest key; of a bag, the last one under it.
    ///
    /// # Errors
    ///
    /// As [`Table::get`].
    pub fn last(&self) -> Result<Option<R>, ReadError> {
        self.nearest(ALL_KEYS, true)
    }

    /// The record with the lowest key above this one, which need not exist; of a bag, the first one under it.
    ///
    /// # Errors
    ///
    /// As [`Table::get`].
    pub fn next(&self, key: impl KeyFor<R::Key>) -> Result<Option<R>, ReadError> {
        // Nothing follows the highest possible key.
        let Some(end) = end_of(key.to_key()) else { return Ok(None) };
        self.nearest((Bound::Included(&end), Bound::Unbounded), false)
    }

    /// The record with the highest key below this one, which need not exist; of a bag, the last one under it.
    ///
    /// # Errors
    ///
    /// As [`Table::get`].
    pub fn prev(&self, key: impl KeyFor<R::Key>) -> Result<Option<R>, ReadError> {
        self.nearest((Bound::Unbounded, Bound::Excluded(key.to_key().as_bytes())), true)
    }

    /// Up to `limit` records in key order, starting after `cursor` or with the first, and the cursor of the next
    /// page. Each page reads this node's newest view: a record that exists all the time is returned exactly once,
    /// one that is inserted or deleted meanwhile may or may not be returned.
    ///
    /// For pages of a range or a prefix, or in reverse order, see [`Records::page`](crate::Records::page).
    ///
    /// ```
    /// # tokio::runtime::Runtime::new().unwrap().block_on(async {
    /// use serde::{Deserialize, Serialize};
    /// use tabularaft::{Cursor, Node, Record};
    ///
    /// #[derive(Record, Serialize, Deserialize)]
    /// #[record(table = "job", kind = "ordered-set", copy = "ram", crate = "tabularaft::schema")]
    /// struct Job { #[key] number: u64 }
    ///
    /// # let node = Node::builder("n1@localhost").diskless().listen("127.0.0.1:0").start().await?;
    /// node.create_table::<Job>().await?;
    /// let jobs = node.table::<Job>()?;
    /// for number in 0..25 {
    ///     jobs.insert(&Job { number }).await?;
    /// }
    /// let (mut cursor, mut pages) = (None::<Cursor>, 0);
    /// loop {
    ///     let page = jobs.page(cursor.as_ref(), 10)?;
    ///     pages += 1;
    ///     // Text, so that it can travel to a browser and back.
    ///     let Some(text) = page.next.map(|next| next.to_string()) else { break };
    ///     cursor = Some(text.parse().expect("it was a cursor"));
    /// }
    /// assert_eq!(pages, 3);
    ///
    /// // The neighbours of a key, and a range from its end.
    /// assert_eq!(jobs.prev(10)?.map(|job| job.number), Some(9));
    /// assert_eq!(jobs.next(24)?.map(|job| job.number), None);
    /// let newest: Result<Vec<_>, _> = jobs.range(5..)?.rev().take(2).map(|job| Ok(job?.number)).collect();
    /// assert_eq!(newest, Ok::<_, tabularaft::ReadError>(vec![24, 23]));
    /// # node.shutdown().await;
    /// # Ok::<(), tabularaft::Error>(()) }).unwrap();
    /// ```
    ///
    /// # Errors
    ///
    /// As [`Table::get`]; [`ReadError::Cursor`] for a cursor of another table.
    pub fn page(&self, cursor: Option<&Cursor>, limit: usize) -> Result<Page<R>, ReadError> {
        let records = self.iter()?;
        let records = match cursor {
            Some(cursor) => records.after(cursor)?,
            None => records,
        };
        records.page(limit)
    }

    /// The first record within the bounds on storage keys.
    fn nearest(&self, bounds: KeyBounds<'_>, reverse: bool) -> Result<Option<R>, ReadError> {
        self.read(|reading| {
            let copy = reading.copy;
            if reading.is_plain() {
                return copy
                    .in_key_order(bounds, reverse, Some(1))
                    .next()
                    .map(|stored| decoded(copy, stored))
                    .transpose();
            }
            let bounds =
                IndexBounds { low: bounds.0.map(<[u8]>::to_vec), high: bounds.1.map(<[u8]>::to_vec) };
            let mut first = None;
            reading.with_twins().scan(&Span { bounds, reverse }, &mut |_, record| {
                first = Some(decode(copy, record)?);
                Ok(ControlFlow::Break(()))
            })?;
            Ok(first)
        })
    }
}
