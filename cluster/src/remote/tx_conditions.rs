//! Writes in a remote transaction that depend on the stored record.

use tabularaft_engine::error::ReadError;
use tabularaft_engine::write::{Rejection, not_applicable};
use tabularaft_schema::{Key, KeyFor, Record, TableDef};

use super::tx_table::RemoteTxTable;
use crate::data::table::Versioned;
use crate::data::table::requests::{Encoded, bytes, check_one_per_key, check_version, replaced};
use crate::data::transaction::TxError;

/// # Writing on a condition
///
/// These methods have the rules and the errors of the methods of [`TxTable`](crate::TxTable) with the same names.
impl<R: Record> RemoteTxTable<R> {
    /// The record under the key, with its version. A key that the transaction has written is refused. In a transaction
    /// of a sharded table, this is the shard's own version, which no longer holds once the slot has moved.
    ///
    /// # Cancel safety
    /// Safe: dropping the future changes nothing.
    pub async fn get_versioned(&self, key: impl KeyFor<R::Key>) -> Result<Option<Versioned<R>>, ReadError> {
        self.versioned(bytes(key.to_key())).await
    }

    /// Changes one record with a closure, which must leave the key as it is. Returns the changed record, or `None` if
    /// there is none.
    ///
    /// # Cancel safety
    /// Safe: if the future is dropped, the transaction does not have the write.
    pub async fn modify(
        &self,
        key: impl KeyFor<R::Key>,
        change: impl FnOnce(&mut R),
    ) -> Result<Option<R>, TxError> {
        let key = key.to_key();
        check_one_per_key(self.def())?;
        let Some(mut record) = self.get(Encoded(key.clone())).await? else { return Ok(None) };
        change(&mut record);

        if record.key() != key {
            return Err(not_applicable(self.def(), "an update must not change the key").into());
        }
        self.store(&record, true).await?;
        Ok(Some(record))
    }

    /// Deletes the record under the key, and returns the record.
    ///
    /// # Cancel safety
    /// Safe: if the future is dropped, the transaction does not have the write.
    pub async fn take(&self, key: impl KeyFor<R::Key>) -> Result<Option<R>, TxError> {
        let key = key.to_key();
        check_one_per_key(self.def())?;
        let taken = self.get(Encoded(key.clone())).await?;
        if taken.is_some() {
            self.delete(Encoded(key)).await?;
        }
        Ok(taken)
    }

    /// Replaces the record that has the same key. A free key fails with [`Rejection::NoSuchRecord`].
    ///
    /// # Cancel safety
    /// Safe: if the future is dropped, the transaction does not have the write.
    pub async fn insert_existing(&self, record: &R) -> Result<(), TxError> {
        check_one_per_key(self.def())?;
        if !self.contains(Encoded(record.key())).await? {
            return Err(Rejection::NoSuchRecord { table: self.def().name.to_string() }.into());
        }
        self.insert(record).await
    }

    /// Replaces exactly the record `expected` by another record with the same key, or fails with
    /// [`Rejection::ValueDiffers`].
    ///
    /// # Cancel safety
    /// Safe: if the future is dropped, the transaction does not have the write.
    pub async fn replace(&self, expected: &R, record: &R) -> Result<(), TxError> {
        let encoded = replaced::<R, TxError>(expected, record)?;
        let key = bytes(record.key());
        if !self.stored_as(&key, &encoded).await?.is_empty() {
            return self.insert(record).await;
        }

        let version = self.row(&key).await?.map_or(0, |(_, version)| version);
        Err(Rejection::ValueDiffers { table: self.def().name.to_string(), version }.into())
    }

    /// Replaces the record if its version is still `expected` (0: if there is none), or fails with
    /// [`Rejection::VersionDiffers`].
    ///
    /// # Cancel safety
    /// Safe: if the future is dropped, the transaction does not have the write.
    pub async fn compare_and_swap(&self, expected: u64, record: &R) -> Result<(), TxError> {
        self.require_version(expected, record.key()).await?;
        self.insert(record).await
    }

    /// Deletes the record under the key if its version is still `expected`, or fails with [`Rejection::VersionDiffers`].
    ///
    /// # Cancel safety
    /// Safe: if the future is dropped, the transaction does not have the write.
    pub async fn compare_and_delete(&self, expected: u64, key: impl KeyFor<R::Key>) -> Result<(), TxError> {
        let key = key.to_key();
        self.require_version(expected, key.clone()).await?;
        self.delete(Encoded(key)).await
    }

    async fn require_version(&self, expected: u64, key: Key) -> Result<(), TxError> {
        check_one_per_key(self.def())?;
        Ok(check_version(self.def(), expected, self.get_versioned(Encoded(key)).await?)?)
    }

    fn def(&self) -> &TableDef {
        &self.table.shape.def
    }
}
