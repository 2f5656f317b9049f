//! The untyped writes that the `store-admin` of release 0.1.2 calls, so that its source keeps compiling.

use bytes::Bytes;
use tabularaft::remote::raw::{Edit, UntypedTable as _, Writes};
use tabularaft::{RemoteError, TransactionError, WriteError};

use crate::parts::Parts;

impl Parts {
    /// Deletes all records under these keys, and returns how many there were.
    ///
    /// # Cancel safety
    /// A write whose future is dropped may or may not happen, but never twice.
    pub async fn delete(&self, keys: &[Bytes]) -> Result<u64, WriteError> {
        self.write(Writes::Delete(keys.to_vec())).await
    }

    /// Inserts records of one shape. Other edits are refused.
    ///
    /// # Cancel safety
    /// A write whose future is dropped may or may not happen, but never twice.
    pub async fn edit(&self, edits: &[Edit]) -> Result<(), TransactionError> {
        let Some(Edit::Put(first) | Edit::Delete(first)) = edits.first() else { return Ok(()) };
        let mut records = Vec::new();
        for edit in edits {
            match edit {
                Edit::Put(row) if row.shape.layout.encodes_as(&first.shape.layout) => {
                    records.push(row.record.clone())
                }
                _ => {
                    let why = "only insertions of one shape can be made together; use `write`".to_owned();
                    return Err(TransactionError::Write(RemoteError::Invalid(why).into()));
                }
            }
        }

        let written = self.write(Writes::Put(first.shape.clone(), records)).await;
        written.map(drop).map_err(TransactionError::Write)
    }
}
