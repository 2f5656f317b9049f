//! The untyped writes that the `store-admin` of release 0.1.2 calls, so that its source keeps compiling.

use bytes::Bytes;
use tabularaft::remote::raw::{Edit, UntypedTable as _, Writes};
use tabularaft::{TransactionError, WriteError};

use crate::parts::Parts;

impl Parts {
    /// Deletes all records under these keys, and returns how many there were.
    ///
    /// # Cancel safety
    /// A write whose future is dropped may or may not happen, but never twice.
    pub async fn delete(&self, keys: &[Bytes]) -> Result<u64, WriteError> {
        self.write(Writes::Delete(keys.to_vec())).await
    }

    /// Makes the edits, those of each shard atomically. After an error, the other shards may have made their edits.
    ///
    /// # Cancel safety
    /// A write whose future is dropped may or may not happen, but never twice.
    pub async fn edit(&self, edits: &[Edit]) -> Result<(), TransactionError> {
        let slots = edits.iter().map(|edit| self.slot(place_of(edit))).collect();
        let edited = self.run_on_each_shard(slots, |table, route, share| async move {
            let own: Vec<_> =
                edits.iter().filter(|edit| share.has(&self.shape.def, place_of(edit))).cloned().collect();
            route.shard.client.transaction(|tx| std::future::ready(table.edit(&tx, &own))).await
        });
        edited.await.map(drop).map_err(|stopped| stopped.cause)
    }
}

fn place_of(edit: &Edit) -> &[u8] {
    let (Edit::Put(row) | Edit::Delete(row)) = edit;
    &row.place
}
