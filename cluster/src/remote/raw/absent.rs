//! Writes the records that a shard's part lacks.

use bytes::Bytes;
use tabularaft_schema::TableKind;

use super::{RawTable, Shape, key_of};
use crate::engine::error::WriteError;
use crate::engine::write::{Op, Rejection, Request};

impl RawTable {
    /// Overwrites no record, and returns how many records it has written. A bag is sent all records, since a write to a bag
    /// replaces no other record. The client must have read linearizably, or a deleted record may look present.
    ///
    /// # Cancel safety
    /// If the future is dropped, a part may be done; the same call completes it.
    pub async fn put_absent(&self, shape: Shape, records: Vec<Bytes>) -> Result<u64, WriteError> {
        if shape.def.kind == TableKind::Bag {
            return self.put(shape, records).await;
        }

        let absent = self.absent_of(&shape, records).await?;
        let own = shape.declaration();
        let mut written = 0;
        let mut batches = vec![absent.as_slice()];
        while let Some(batch @ [_, ..]) = batches.pop() {
            let outcome = self
                .0
                .write(Some(&own), &|table| {
                    let ops = batch.iter().cloned().map(|(key, value)| Op::InsertNew { table, key, value });
                    Request::transaction(Vec::new(), ops.collect(), None)
                })
                .await;

            match outcome.map_err(WriteError::from) {
                Ok(_) => written += batch.len() as u64,
                // A client has just written a key.
                Err(WriteError::Rejected(Rejection::KeyExists { .. })) if batch.len() > 1 => {
                    batches.extend(batch.chunks(batch.len().div_ceil(2)));
                }
                Err(WriteError::Rejected(Rejection::KeyExists { .. })) => {}
                Err(error) => return Err(error),
            }
        }
        Ok(written)
    }

    /// Each record after its key.
    async fn absent_of(&self, shape: &Shape, records: Vec<Bytes>) -> Result<Vec<(Bytes, Bytes)>, WriteError> {
        let mut keys = Vec::with_capacity(records.len());
        for record in &records {
            keys.push(Bytes::from(key_of(shape, record)?.into_bytes()));
        }

        let mut is_absent = Vec::with_capacity(keys.len());
        while let Some(unread @ [_, ..]) = keys.get(is_absent.len()..) {
            is_absent.extend(self.0.rows(unread).await?.found.iter().map(Option::is_none));
        }
        let pairs = keys.into_iter().zip(records).zip(is_absent);
        Ok(pairs.filter_map(|(pair, is_absent)| is_absent.then_some(pair)).collect())
    }
}
