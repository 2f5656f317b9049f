//! A typed table in a transaction or a view.

use std::marker::PhantomData;
use std::ops::{Bound, ControlFlow, RangeBounds};

use bytes::Bytes;
use tabularaft_engine::base::debug::impl_debug;
use tabularaft_engine::error::ReadError;
use tabularaft_engine::replica::readable::{decode, lend};
use tabularaft_schema::{IndexHandle, Key, KeyFor, KeyPrefix, Layout, Record, RecordRef, TableId, TableKind};

use super::reading::Reading;
use super::scan::Scan;
use crate::data::indexes::IndexScan;

use crate::data::table::{Cursor, Page, TypedIndex, Versioned};

/// The records of one table, as a transaction or a view sees them: all at one moment, in a transaction with its own
/// writes.
pub struct ReadTable<'t, R> {
    pub(crate) reading: Reading<'t>,
    record: PhantomData<fn() -> R>,
}

impl_debug!(ReadTable<'t, R>);

impl<'t, R: Record> ReadTable<'t, R> {
    pub(super) fn new(reading: Reading<'t>) -> Self {
        Self { reading: reading.read_by(Layout::of::<R>()), record: PhantomData }
    }

    /// For each read of the caller.
    pub(crate) fn to_read(&self) -> Reading<'t> {
        self.reading.note_use();
        self.reading
    }

    /// The table's id. A table that has taken over the name, as in a restore, has another id.
    pub fn id(&self) -> TableId {
        self.reading.copy.id()
    }

    pub(super) fn is_bag(&self) -> bool {
        self.reading.copy.def().kind == TableKind::Bag
    }

    /// The record under the key; of a bag, the first one.
    ///
    /// # Errors
    ///
    /// When the stored record is not of this type, or the transaction has read too much.
    pub fn get(&self, key: impl KeyFor<R::Key>) -> Result<Option<R>, ReadError> {
        let mut first = None;
        self.to_read().with_twins().records_of_key(&key.to_key().into_bytes().into(), &mut |record| {
            first = Some(decode(self.reading.copy, record)?);
            Ok(ControlFlow::Break(()))
        })?;

        self.reading.check_size()?;
        Ok(first)
    }

    /// As [`get`](Self::get), with the record's version.
    ///
    /// # Errors
    ///
    /// As [`ReadTable::get`]; also for a record that the transaction has written, which gets its version at the commit.
    pub fn get_versioned(&self, key: impl KeyFor<R::Key>) -> Result<Option<Versioned<R>>, ReadError> {
        self.to_read().first_record(&key.to_key(), true)
    }

    /// As [`get`](Self::get) for each key, in their order.
    ///
    /// # Errors
    ///
    /// As [`ReadTable::get`].
    pub fn get_many<K: KeyFor<R::Key>>(
        &self,
        keys: impl IntoIterator<Item = K>,
    ) -> Result<Vec<Option<R>>, ReadError> {
        keys.into_iter().map(|key| self.get(key)).collect()
    }

    /// As [`Table::get_with`](crate::Table::get_with). A transaction copies the record first.
    ///
    /// # Errors
    ///
    /// As [`ReadTable::get`], or the error of `read`.
    pub fn get_with<T>(
        &self,
        key: impl KeyFor<R::Key>,
        read: impl FnOnce(RecordRef<'_, R>) -> Result<T, ReadError>,
    ) -> Result<Option<T>, ReadError> {
        self.to_read().first_row(&key.to_key(), false, |row| lend(self.reading.copy, row, read))
    }

    /// As [`Table::get_all_with`](crate::Table::get_all_with). A transaction copies the records first.
    ///
    /// # Errors
    ///
    /// As [`ReadTable::get`], or the first error of `read`.
    pub fn get_all_with<T>(
        &self,
        key: impl KeyFor<R::Key>,
        mut read: impl FnMut(RecordRef<'_, R>) -> Result<T, ReadError>,
    ) -> Result<Vec<T>, ReadError> {
        self.to_read().all_rows(&key.to_key(), |row| lend(self.reading.copy, row, &mut read))
    }

    /// The storage key of the first record under a key. The lookup counts as a read.
    pub(super) fn first_storage_key(&self, key: Key) -> Result<Option<Bytes>, ReadError> {
        self.reading.first_storage_key(key.into_bytes().into())
    }

    /// The record under a storage key.
    pub(crate) fn stored(&self, key: &Bytes) -> Result<Option<R>, ReadError> {
        let record = self.reading.record(key, |record| decode(self.reading.copy, record))?.transpose()?;
        self.reading.check_size()?;
        Ok(record)
    }

    /// All records under the key: of a bag any number, otherwise one or none.
    ///
    /// # Errors
    ///
    /// As [`ReadTable::get`].
    pub fn get_all(&self, key: impl KeyFor<R::Key>) -> Result<Vec<R>, ReadError> {
        self.get_all_with(key, |record| Ok(record.to_record()?))
    }

    /// Whether there is a record under the key.
    ///
    /// # Errors
    ///
    /// As [`ReadTable::get`].
    pub fn contains(&self, key: impl KeyFor<R::Key>) -> Result<bool, ReadError> {
        self.to_read().contains(&key.to_key())
    }

    /// Begins a scan of the table.
    pub fn scan(&self) -> Scan<'t, R> {
        Scan::new(self.to_read())
    }

    /// Begins a scan through a secondary index. A transaction is checked for what the scan has read: for changes
    /// of these records, and for other records that get one of its values.
    ///
    /// ```
    /// # tokio::runtime::Runtime::new().unwrap().block_on(async {
    /// # use serde::{Deserialize, Serialize};
    /// # use tabularaft::{Node, Record};
    /// # #[derive(Record, Serialize, Deserialize, Debug, PartialEq)]
    /// # #[record(table = "seat", copy = "ram", crate = "tabularaft::schema")]
    /// # struct Seat { #[key] number: u64, #[index] guest: Option<String> }
    /// # let node = Node::builder("n1@localhost").diskless().listen("127.0.0.1:0").start().await?;
    /// # node.create_table::<Seat>().await?;
    /// # node.table::<Seat>()?.insert(&Seat { number: 7, guest: None }).await?;
    /// // Two guests never get one seat, and nobody waits for a guest of another name.
    /// let seat = node.transaction(|tx| {
    ///     let seats = tx.table::<Seat>()?;
    ///     if let Some(seat) = seats.index("guest").value("ann").first()? {
    ///         return Ok(Some(seat.number));
    ///     }
    ///     let Some(seat) = seats.index("guest").value(None::<String>).first()? else { return Ok(None) };
    ///     seats.insert(&Seat { guest: Some("ann".into()), ..seat })?;
    ///     Ok(Some(seat.number))
    /// }).await?;
    /// # let seat: Option<u64> = seat;
    /// assert_eq!(seat, Some(7));
    /// # node.shutdown().await; Ok::<(), tabularaft::Error>(()) }).unwrap();
    /// ```
    pub fn index(&self, index: &str) -> IndexScan<'t, R> {
        IndexScan::in_reading(self.to_read(), index)
    }

    /// A secondary index that the record type declares, read as by [`ReadTable::index`].
    pub fn by<V>(&self, index: IndexHandle<R, V> /* from `R::indexes()` */) -> TypedIndex<'t, R, V> {
        TypedIndex::new(self.index(index.name()))
    }

    /// The records whose keys lie in the range, in key order.
    ///
    /// # Errors
    ///
    /// As [`Scan::records`].
    pub fn range<K: KeyFor<R::Key>>(&self, range: impl RangeBounds<K>) -> Result<Vec<R>, ReadError> {
        self.scan().range(range).records()
    }

    /// The records whose first key field, a string, starts with `prefix`, in key order.
    ///
    /// # Errors
    ///
    /// As [`Scan::records`].
    pub fn prefix(&self, prefix: &str) -> Result<Vec<R>, ReadError> {
        self.scan().prefix(prefix).records()
    }

    /// The records whose first key fields are exactly these, in key order.
    ///
    /// # Errors
    ///
    /// As [`Scan::records`].
    pub fn under(&self, fields: impl KeyPrefix<R::Key>) -> Result<Vec<R>, ReadError> {
        self.scan().under(fields).records()
    }

    /// As [`all`](Self::all), in the form of [`Table::iter`](crate::Table::iter). All records are read at once. For a
    /// large table, use [`Scan::fold`] or [`page`](Self::page).
    ///
    /// # Errors
    ///
    /// As [`Scan::records`].
    pub fn iter(&self) -> Result<impl DoubleEndedIterator<Item = Result<R, ReadError>> + use<R>, ReadError> {
        Ok(self.all()?.into_iter().map(Ok))
    }

    /// Up to `limit` records in key order after `cursor`, and the cursor of the next page.
    ///
    /// # Errors
    ///
    /// As [`Scan::records`]; [`ReadError::Cursor`] for a cursor of another table or another order.
    pub fn page(&self, cursor: Option<&Cursor>, limit: usize) -> Result<Page<R>, ReadError> {
        self.query().page(cursor, limit)
    }

    /// Every record, in key order.
    ///
    /// # Errors
    ///
    /// As [`Scan::records`].
    pub fn all(&self) -> Result<Vec<R>, ReadError> {
        self.scan().records()
    }

    /// How many records there are. In a transaction, every insertion or deletion by another writer is then a
    /// conflict.
    ///
    /// # Errors
    ///
    /// As [`Scan::records`].
    pub fn count(&self) -> Result<u64, ReadError> {
        self.to_read().count()
    }

    /// The record with the lowest key.
    ///
    /// # Errors
    ///
    /// As [`Scan::records`].
    pub fn first(&self) -> Result<Option<R>, ReadError> {
        self.scan().first()
    }

    /// The record with the highest key.
    ///
    /// # Errors
    ///
    /// As [`Scan::records`].
    pub fn last(&self) -> Result<Option<R>, ReadError> {
        self.scan().reverse().first()
    }

    /// The first record after the key, whether or not the key has a record.
    ///
    /// # Errors
    ///
    /// As [`Scan::records`].
    pub fn next<K: KeyFor<R::Key>>(&self, key: K) -> Result<Option<R>, ReadError> {
        self.scan().range((Bound::Excluded(key), Bound::Unbounded)).first()
    }

    /// The last record before the key, whether or not the key has a record.
    ///
    /// # Errors
    ///
    /// As [`Scan::records`].
    pub fn prev<K: KeyFor<R::Key>>(&self, key: K) -> Result<Option<R>, ReadError> {
        self.scan().range((Bound::Unbounded, Bound::Excluded(key))).reverse().first()
    }
}
