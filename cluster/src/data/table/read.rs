//! Reads of a typed table.

use std::ops::{Bound, RangeBounds};
use std::pin::pin;
use std::sync::Arc;

use tabularaft_engine::base::runtime;
use tabularaft_engine::error::ReadError;
use tabularaft_engine::replica::readable::lend;
use tabularaft_engine::write::due::Due;
use tabularaft_schema::{Key, KeyFor, KeyPrefix, Record, RecordRef, TableKind};
use tabularaft_store::{IndexBounds, LogIndex, TableView, View};

use super::bounds::key_bounds;
use super::{Table, Versioned};

use crate::data::table::record_iter::Records;
use crate::data::transaction::{Reading, Tx, open};
use crate::node::call_span::CallSpan;
use crate::node::example::example;

/// # Reading
impl<R: Record> Table<R> {
    /// As [`Table::get`], with the record's version for [`Table::compare_and_swap`].
    ///
    /// # Errors
    ///
    /// As [`Table::get`].
    pub fn get_versioned(&self, key: impl KeyFor<R::Key>) -> Result<Option<Versioned<R>>, ReadError> {
        self.first_record(&key.to_key(), true)
    }

    pub(super) fn first_record(
        &self,
        key: &[u8],
        with_version: bool,
    ) -> Result<Option<Versioned<R>>, ReadError> {
        self.read(|reading| reading.first_record(key, with_version))
    }

    /// As [`Table::get`] for each key, in their order and from one view. For a large set in memory this takes about half as
    /// long, because the lookups wait for memory together.
    ///
    #[doc = example!(
        "let found = users.get_many([2, 1])?;"
        "assert!(found[0].is_none() && found[1].is_some());"
    )]
    ///
    /// # Errors
    ///
    /// As [`Table::get`].
    pub fn get_many<K: KeyFor<R::Key>>(
        &self,
        keys: impl IntoIterator<Item = K>,
    ) -> Result<Vec<Option<R>>, ReadError> {
        let keys: Vec<Key> = keys.into_iter().map(|key| key.to_key()).collect();
        self.read(|reading| {
            let mut found = Vec::with_capacity(keys.len());
            for key in reading.copy.staged(&keys) {
                found.push(reading.first_record(key, false)?.map(|found| found.record));
            }
            Ok(found)
        })
    }

    /// As [`Table::get`], but lends the stored record to `read` instead of decoding it. A record in memory is not copied,
    /// unless it was written with another version of its type.
    ///
    #[doc = example!(
        "let name = <User as tabularaft::Record>::fields().name;"
        "let length = users.get_with(1, |user| Ok(user.borrow(name)?.len()))?;"
        "assert_eq!(length, Some(3));"
    )]
    ///
    /// # Errors
    ///
    /// As [`Table::get`], or the error of `read`.
    pub fn get_with<T>(
        &self,
        key: impl KeyFor<R::Key>,
        read: impl FnOnce(RecordRef<'_, R>) -> Result<T, ReadError>,
    ) -> Result<Option<T>, ReadError> {
        let key = key.to_key();
        self.read(|reading| reading.first_row(&key, false, |row| lend(reading.copy, row, read)))
    }

    /// As [`Table::get_all`], but lends each record as [`Table::get_with`] does. For a range, see [`Records::collect_with`].
    ///
    /// # Errors
    ///
    /// As [`Table::get`], or the first error of `read`.
    pub fn get_all_with<T>(
        &self,
        key: impl KeyFor<R::Key>,
        mut read: impl FnMut(RecordRef<'_, R>) -> Result<T, ReadError>,
    ) -> Result<Vec<T>, ReadError> {
        let key = key.to_key();
        self.read(|reading| reading.all_rows(&key, |row| lend(reading.copy, row, &mut read)))
    }

    /// All records under the key: of a bag any number, otherwise one or none.
    ///
    #[doc = example!("assert_eq!(users.get_all(1)?.len(), 1);")]
    ///
    /// # Errors
    ///
    /// As [`Table::get`].
    pub fn get_all(&self, key: impl KeyFor<R::Key>) -> Result<Vec<R>, ReadError> {
        self.get_all_with(key, |record| Ok(record.to_record()?))
    }

    /// Whether there is a record under the key.
    ///
    /// # Errors
    ///
    /// As [`Table::get`].
    pub fn contains(&self, key: impl KeyFor<R::Key>) -> Result<bool, ReadError> {
        let key = key.to_key();
        self.read(|reading| reading.contains(&key))
    }

    /// How many records this node's copy holds.
    ///
    /// # Errors
    ///
    /// As [`Table::get`].
    pub fn count(&self) -> Result<u64, ReadError> {
        self.read(|reading| reading.count())
    }

    /// How many bytes of keys and records this node's copy holds, as the option `bytes_max` counts them: with the expired
    /// records that are not deleted yet. It reads no record, except in a transaction.
    ///
    /// # Errors
    ///
    /// As [`Table::get`].
    pub fn bytes(&self) -> Result<u64, ReadError> {
        self.read(|reading| {
            Ok(if reading.is_in_transaction() { reading.size()?.1 } else { reading.copy.payload_bytes() })
        })
    }

    /// Every record of one view: in key order, except for sets held in memory.
    ///
    #[doc = example!(
        "for user in users.iter()? {"
        r#"    println!("{}", user?.name);"#
        "}"
    )]
    ///
    /// # Errors
    ///
    /// As [`Table::get`].
    pub fn iter(&self) -> Result<Records<R>, ReadError> {
        self.records(IndexBounds::ALL)
    }

    /// The records whose keys lie in the range, in key order. For a set in memory the whole table is scanned.
    ///
    #[doc = example!(
        "let first_hundred: Vec<User> = users.range(..=100)?.collect::<Result<_, _>>()?;"
        "assert_eq!(first_hundred.len(), 1);"
    )]
    ///
    /// # Errors
    ///
    /// As [`Table::get`].
    pub fn range<K: KeyFor<R::Key>>(&self, range: impl RangeBounds<K>) -> Result<Records<R>, ReadError> {
        self.records(key_bounds::<R::Key, K>(&range))
    }

    /// The records whose first key field, a string, starts with `prefix`, in key order. For a compound key a JSON
    /// array of its first values, as in `["kitchen"]`, selects all keys that begin with these values; any other
    /// text, such as `[::1]`, is text. So is the empty array `[]` if the first key field is a string; the prefix `""` selects
    /// all keys then. For a set in memory the whole table is scanned.
    ///
    /// # Errors
    ///
    /// As [`Table::get`]; also if the first key field is not a string.
    pub fn prefix(&self, prefix: &str) -> Result<Records<R>, ReadError> {
        self.records(IndexBounds::prefix(&self.own.layout.key_prefix(&self.own.def, prefix)?))
    }

    /// As [`Table::prefix`], for text that is never read as JSON. Use it for a prefix that a user has typed.
    ///
    /// # Errors
    ///
    /// As [`Table::prefix`].
    pub fn text_prefix(&self, prefix: &str) -> Result<Records<R>, ReadError> {
        self.records(IndexBounds::prefix(&self.own.layout.text_prefix(&self.own.def, prefix)?))
    }

    /// The records whose first key fields are exactly these, in key order: `("kitchen",)` selects one room of the key
    /// `(room, number)`. For a set in memory the whole table is scanned.
    ///
    /// # Errors
    ///
    /// As [`Table::get`].
    pub fn under(&self, fields: impl KeyPrefix<R::Key>) -> Result<Records<R>, ReadError> {
        self.records(IndexBounds::prefix(&fields.to_prefix()))
    }

    /// The records under one key.
    pub(crate) fn of_key(&self, key: Key) -> Result<Records<R>, ReadError> {
        self.records(match self.own.def.kind {
            TableKind::Bag => IndexBounds::prefix(&key),
            _ => IndexBounds { low: Bound::Included(key.to_vec()), high: Bound::Included(key.into_bytes()) },
        })
    }

    /// Waits until this node has applied everything that was acknowledged anywhere before the call, so that the reads
    /// after it are linearizable. See [`Node::linearize`](crate::Node::linearize).
    ///
    #[doc = example!(
        "users.linearize().await?;"
        r#"assert!(users.contains(1)?, "it sees every write that any node has acknowledged");"#
    )]
    ///
    /// # Errors
    ///
    /// [`ReadError::NoLeader`] when no leader with a majority answers in time.
    ///
    /// # Cancel safety
    ///
    /// Safe: dropping the future changes nothing.
    pub async fn linearize(&self) -> Result<LogIndex, ReadError> {
        CallSpan::linearize(Some(self.name())).around(pin!(self.node.linearize(self.timeout))).await
    }

    fn records(&self, bounds: IndexBounds) -> Result<Records<R>, ReadError> {
        if let Some(tx) = open::joined_by::<Tx>(&self.own.def)? {
            let copy = tx.reading_of(self.lookup(), &self.guards)?.copy;
            return Ok(Records::in_transaction(&tx, copy, bounds));
        }
        let view = self.node.newest_view()?;
        let copy = Arc::clone(self.copy_in(&view)?);
        Ok(Records::new(view, &copy, bounds, Due::of(&copy, || self.node.time())))
    }

    /// Each read of a handle comes here or to [`records`](Self::records).
    pub(crate) fn read<T>(
        &self,
        read: impl FnOnce(Reading<'_>) -> Result<T, ReadError>,
    ) -> Result<T, ReadError> {
        let replica = self.node.replica_guard();
        let tx = open::joined_by::<Tx>(&self.own.def)?;
        let current;
        let former;
        let reading = if let Some(tx) = &tx {
            tx.reading_of(self.lookup(), &self.guards)?
        } else if let Some(replica) = replica.as_ref() {
            current = replica.store.read();
            Reading::at(self.copy_in(&current)?, || replica.clocks.corrected())
        } else {
            former = self.newest_copy()?;
            Reading::at(&former, runtime::unix_time)
        };
        read(reading.read_by(&self.own.layout))
    }

    /// The newest state of the copy, to be kept as long as needed.
    pub(crate) fn newest_copy(&self) -> Result<Arc<TableView>, ReadError> {
        self.lookup().newest_copy()
    }

    /// This node's copy of the table in this view, to be read.
    pub(crate) fn copy_in<'v>(&self, view: &'v View) -> Result<&'v Arc<TableView>, ReadError> {
        self.lookup().copy_in(view)
    }
}
