//! Writes in a transaction that depend on the stored record. The record counts as read, so the leader confirms each refusal.

use bytes::Bytes;
use tabularaft_engine::write::Rejection;
use tabularaft_schema::{Key, KeyFor, Record};

use super::error::TxError;
use super::write_table::TxTable;
use crate::data::table::requests::{Encoded, bytes, check_one_per_key, check_version, replaced};
use crate::node::example::example;

/// # Writing on a condition
///
/// These methods refuse a bag, where a key names no single record. When the closure returns their error, none of the
/// transaction's writes happen.
impl<R: Record> TxTable<'_, R> {
    /// Changes one record with a closure. Returns the changed record, or `None` if there is none. The record is read as by
    /// [`get_for_update`](Self::get_for_update), and `change` must leave the key as it is.
    ///
    #[doc = example!(
        "let changed = node.transaction(|tx| tx.open(&users)?.modify(1, |user| user.visits += 1)).await?;"
        "assert_eq!(changed.unwrap().visits, 1);"
    )]
    ///
    /// # Errors
    ///
    /// As [`TxTable::get_for_update`] and [`TxTable::insert`].
    pub fn modify(
        &self,
        key: impl KeyFor<R::Key>,
        change: impl FnOnce(&mut R),
    ) -> Result<Option<R>, TxError> {
        let key = bytes(key.to_key());
        let Some(mut record) = self.single_for_update(&key)? else { return Ok(None) };
        change(&mut record);

        self.check_key(&key, &record)?;
        self.writing().insert(record.key(), record.encode()?, true)?;
        Ok(Some(record))
    }

    /// Deletes the record under the key, and returns the record. It is read as by [`get_for_update`](Self::get_for_update).
    ///
    /// # Errors
    ///
    /// As [`TxTable::get_for_update`] and [`TxTable::delete`].
    pub fn take(&self, key: impl KeyFor<R::Key>) -> Result<Option<R>, TxError> {
        let taken = self.single_for_update(&bytes(key.to_key()))?;
        if taken.is_some() {
            self.delete(key)?;
        }
        Ok(taken)
    }

    /// Replaces the record that has the same key.
    ///
    /// # Errors
    ///
    /// [`Rejection::NoSuchRecord`] if the key is free; else as [`TxTable::insert`].
    pub fn insert_existing(&self, record: &R) -> Result<(), TxError> {
        check_one_per_key(self.copy().def())?;
        if !self.contains(Encoded(record.key()))? {
            return Err(Rejection::NoSuchRecord { table: self.copy().def().name.to_string() }.into());
        }
        self.insert(record)
    }

    /// Replaces exactly the record `expected` by another record with the same key.
    ///
    /// # Errors
    ///
    /// [`Rejection::ValueDiffers`] if the stored record differs, or there is none; else as [`TxTable::insert`].
    pub fn replace(&self, expected: &R, record: &R) -> Result<(), TxError> {
        let encoded = replaced::<R, TxError>(expected, record)?;
        if !self.stored_as(expected, &encoded)?.is_empty() {
            return self.insert(record);
        }

        let version = self.read.reading.stored(&record.key(), |_, version| version)?.unwrap_or(0);
        Err(Rejection::ValueDiffers { table: self.copy().def().name.to_string(), version }.into())
    }

    /// Replaces the record if its version is still `expected` (0: if there is none).
    ///
    /// # Errors
    ///
    /// [`Rejection::VersionDiffers`] with the version found; else as
    /// [`get_versioned`](super::ReadTable::get_versioned) and [`TxTable::insert`].
    pub fn compare_and_swap(&self, expected: u64, record: &R) -> Result<(), TxError> {
        self.require_version(expected, record.key())?;
        self.insert(record)
    }

    /// Deletes the record under the key if its version is still `expected`.
    ///
    /// # Errors
    ///
    /// As [`TxTable::compare_and_swap`].
    pub fn compare_and_delete(&self, expected: u64, key: impl KeyFor<R::Key>) -> Result<(), TxError> {
        self.require_version(expected, key.to_key())?;
        self.delete(key)
    }

    fn single_for_update(&self, key: &Bytes) -> Result<Option<R>, TxError> {
        check_one_per_key(self.copy().def())?;
        self.stored_for_update(key)
    }

    fn require_version(&self, expected: u64, key: Key) -> Result<(), TxError> {
        let def = self.copy().def();
        check_one_per_key(def)?;
        Ok(check_version(def, expected, self.get_versioned(Encoded(key))?)?)
    }
}
