//! The three methods that every user of a table needs first.

use tabularaft_engine::error::{ReadError, WriteError};
use tabularaft_schema::{KeyFor, Record};

use super::write::{count, version};
use super::{Table, requests};
use crate::node::example::example;

/// # Get, insert and delete
impl<R: Record> Table<R> {
    /// The record under the key; of a bag, the first one.
    ///
    #[doc = example!(
        r#"assert_eq!(users.get(1)?.map(|user| user.name).as_deref(), Some("ann"));"#
        "assert_eq!(users.get(2)?, None);"
    )]
    ///
    /// # Errors
    ///
    /// When this node holds no loaded copy, or the stored record is not of this type.
    pub fn get(&self, key: impl KeyFor<R::Key>) -> Result<Option<R>, ReadError> {
        Ok(self.first_record(&key.to_key(), false)?.map(|found| found.record))
    }

    /// Inserts the record, replacing the one under its key; a bag keeps one copy of each distinct record per key.
    /// Returns the record's version.
    ///
    #[doc = example!(
        r#"users.insert(&User { id: 2, name: "bob".into(), visits: 0 }).await?;"#
        "assert_eq!(users.count()?, 2);"
    )]
    ///
    /// # Errors
    ///
    /// [`WriteError::Unknown`] when it may have happened, any other when it did not.
    ///
    /// # Cancel safety
    ///
    /// A write whose future is dropped may or may not happen, but never twice.
    #[doc(alias = "put")]
    pub async fn insert(&self, record: &R) -> Result<u64, WriteError> {
        self.write(requests::insert(record)).await.map(version)
    }

    /// Deletes the record (of a bag: all records) under the key. Returns how many there were.
    ///
    #[doc = example!(
        "assert_eq!(users.delete(1).await?, 1);"
        "assert_eq!(users.delete(1).await?, 0);"
    )]
    ///
    /// # Errors
    ///
    /// As [`Table::insert`].
    ///
    /// # Cancel safety
    ///
    /// A write whose future is dropped may or may not happen, but never twice.
    #[doc(alias = "remove")]
    pub async fn delete(&self, key: impl KeyFor<R::Key>) -> Result<u64, WriteError> {
        self.write(Ok(requests::delete(key.to_key()))).await.map(count)
    }
}
