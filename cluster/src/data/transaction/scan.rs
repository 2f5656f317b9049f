//! Reads many records of a table in key order.

use std::marker::PhantomData;
use std::ops::{ControlFlow, RangeBounds};

use tabularaft_engine::base::debug::impl_debug;
use tabularaft_engine::error::ReadError;
use tabularaft_engine::replica::readable::decode;
use tabularaft_schema::{CompoundKey, FieldType, Key, KeyFor, KeyPrefix, Record, Value};
use tabularaft_store::IndexBounds;

use super::reading::{Reading, Span};
use crate::data::table::key_bounds;

/// A scan of a table in a transaction or a view: all records in key order, unless narrowed. Several bounds intersect.
///
/// A transaction is checked for exactly what its scans have read: after `limit(10)` a change after the tenth
/// record is no conflict. A set in memory has no order, so a scan reads and sorts all of it.
///
/// ```
/// # tokio::runtime::Runtime::new().unwrap().block_on(async {
/// # use serde::{Deserialize, Serialize};
/// # use tabularaft::{Node, Record};
/// # #[derive(Record, Serialize, Deserialize, Debug, PartialEq)]
/// # #[record(table = "message", kind = "ordered-set", copy = "ram", crate = "tabularaft::schema")]
/// # struct Message { #[key] room: String, #[key] number: u64, text: String }
/// # let node = Node::builder("n1@localhost").diskless().listen("127.0.0.1:0").start().await?;
/// # node.create_table::<Message>().await?;
/// let messages = node.table::<Message>()?;
/// for number in 0..20 {
///     messages.insert(&Message { room: "kitchen".into(), number, text: "hello".into() }).await?;
/// }
/// let view = node.view()?;
/// let newest = view.table::<Message>()?.scan().under(("kitchen",)).reverse().limit(3).records()?;
/// assert_eq!(newest.iter().map(|m| m.number).collect::<Vec<_>>(), [19, 18, 17]);
/// # drop(view); node.shutdown().await; Ok::<(), tabularaft::Error>(()) }).unwrap();
/// ```
#[must_use]
pub struct Scan<'t, R> {
    reading: Reading<'t>,
    span: Span,
    limit: usize,
    /// What is wrong with a bound; returned when the scan begins.
    problem: Option<ReadError>,
    record: PhantomData<fn() -> R>,
}

impl_debug!(Scan<'t, R>);

impl<'t, R: Record> Scan<'t, R> {
    pub(super) fn new(reading: Reading<'t>) -> Self {
        Self { reading, span: Span::ALL, limit: usize::MAX, problem: None, record: PhantomData }
    }

    /// Only records whose keys lie in the range.
    pub fn range<K: KeyFor<R::Key>>(self, range: impl RangeBounds<K>) -> Self {
        self.between(key_bounds(&range))
    }

    /// Only the records whose first key field lies in the range, whatever their other key fields are.
    ///
    /// ```
    /// # tokio::runtime::Runtime::new().unwrap().block_on(async {
    /// # use serde::{Deserialize, Serialize};
    /// # use tabularaft::{Node, Record};
    /// #[derive(Record, Serialize, Deserialize)]
    /// #[record(table = "letter", kind = "ordered-set", copy = "ram")]
    /// struct Letter { #[key] to: String, #[key] number: u64, text: bytes::Bytes }
    ///
    /// # let node = Node::builder("n1@localhost").diskless().listen("127.0.0.1:0").start().await?;
    /// # node.create_table::<Letter>().await?;
    /// for (to, number) in [("an", 9), ("ann", 0), ("ann", 1), ("anna", 0)] {
    ///     node.table::<Letter>()?.insert(&Letter { to: to.into(), number, text: "hi".into() }).await?;
    /// }
    /// let view = node.view()?;
    /// let letters = view.table::<Letter>()?;
    /// assert_eq!(letters.scan().leading("ann"..="ann").size()?, (2, 16));
    /// assert_eq!(letters.scan().leading("ann "..).first()?.unwrap().to, "anna");
    /// assert_eq!(letters.scan().leading("an "..).first_leading()?.as_deref(), Some("ann"));
    /// assert_eq!(letters.scan().leading("b"..).first_leading()?, None);
    /// # node.shutdown().await; Ok::<(), tabularaft::Error>(()) }).unwrap();
    /// ```
    pub fn leading<T, K: KeyFor<T>>(self, range: impl RangeBounds<K>) -> Self
    where
        R::Key: CompoundKey<Leading = T>,
    {
        self.between(key_bounds(&range))
    }

    fn between(mut self, bounds: IndexBounds) -> Self {
        self.span.bounds = self.span.bounds.and(bounds);
        self
    }

    /// Only records whose first key fields are exactly these, such as `("kitchen",)` of the key `(room, number)`.
    pub fn under(self, fields: impl KeyPrefix<R::Key>) -> Self {
        self.of_key(fields.to_prefix())
    }

    /// Only records whose first key field, a string, starts with `prefix`: `kitchen` also finds `kitchen-private`.
    pub fn prefix(mut self, prefix: &str) -> Self {
        match self.reading.copy.layout().text_prefix(self.reading.copy.def(), prefix) {
            Ok(prefix) => self.of_key(prefix),
            Err(error) => {
                self.problem = Some(error.into());
                self
            }
        }
    }

    /// Only records whose keys start with these bytes.
    pub(super) fn of_key(self, prefix: Key) -> Self {
        self.between(IndexBounds::prefix(&prefix))
    }

    /// From the last record to the first.
    pub fn reverse(mut self) -> Self {
        self.span.reverse = true;
        self
    }

    /// At most this many records.
    pub fn limit(mut self, records: usize) -> Self {
        self.limit = records;
        self
    }

    /// The records.
    ///
    /// # Errors
    ///
    /// When a bound is not a key of the table, or a record cannot be read.
    pub fn records(self) -> Result<Vec<R>, ReadError> {
        self.fold(Vec::new(), |mut records, record| {
            records.push(record);
            records
        })
    }

    /// How many records there are.
    ///
    /// # Errors
    ///
    /// As [`Scan::records`].
    pub fn count(self) -> Result<u64, ReadError> {
        Ok(self.size()?.0)
    }

    /// How many records there are, and how many bytes they have when encoded. None is decoded.
    ///
    /// # Errors
    /// As [`Scan::records`].
    pub fn size(self) -> Result<(u64, u64), ReadError> {
        let (mut records, mut bytes) = (0, 0);
        self.visit(&mut |_, record| {
            records += 1;
            bytes += record.len() as u64;
            Ok(())
        })?;
        Ok((records, bytes))
    }

    /// Folds all records into one value.
    ///
    /// # Errors
    ///
    /// As [`Scan::records`].
    pub fn fold<A>(self, start: A, mut fold: impl FnMut(A, R) -> A) -> Result<A, ReadError> {
        let (copy, mut folded) = (self.reading.copy, Some(start));
        self.visit(&mut |_, record| {
            let record = decode(copy, record)?;
            folded = folded.take().map(|folded| fold(folded, record));
            Ok(())
        })?;
        Ok(folded.expect("it is put back after each record"))
    }

    /// The first record of the scan.
    ///
    /// # Errors
    /// As [`Scan::records`].
    pub fn first(self) -> Result<Option<R>, ReadError> {
        let limit = self.limit.min(1);
        self.limit(limit).fold(None, |_, record| Some(record))
    }

    /// The first key field of the first record, which is not decoded. It serves searches that skip through the
    /// keys; see [`Scan::leading`] for an example.
    ///
    /// # Errors
    /// As [`Scan::records`].
    pub fn first_leading(self) -> Result<Option<String>, ReadError>
    where
        R::Key: CompoundKey<Leading = String>,
    {
        let (limit, mut first) = (self.limit.min(1), None);
        self.limit(limit).visit(&mut |key, _| {
            let field = &FieldType::String;
            if let Some(Value::String(text)) =
                field.split_key(key).and_then(|(key, _)| field.value_of_key(key))
            {
                first = Some(text);
            }
            Ok(())
        })?;
        Ok(first)
    }

    /// `visit` gets the storage key and the encoded record.
    pub(super) fn visit(
        self,
        visit: &mut impl FnMut(&[u8], &[u8]) -> Result<(), ReadError>,
    ) -> Result<(), ReadError> {
        if let Some(problem) = self.problem {
            return Err(problem);
        }
        let mut left = self.limit;
        if left == 0 {
            return Ok(());
        }
        self.reading.scan(&self.span, &mut |key, record| {
            visit(key, record)?;
            left -= 1;
            Ok(if left == 0 { ControlFlow::Break(()) } else { ControlFlow::Continue(()) })
        })
    }
}
