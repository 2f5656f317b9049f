//! Writes the records that a shard's part lacks.

use bytes::Bytes;
use futures::TryFutureExt as _;
use tabularaft_engine::error::WriteError;
use tabularaft_engine::write::absent::Insertions;
use tabularaft_engine::write::{Op, Request};
use tabularaft_schema::TableKind;

use super::{RawTable, Shape, key_of};

impl RawTable {
    /// Overwrites no record. A bag is sent all records, since a write to a bag
    /// replaces no other record. The client must have read linearizably, or a deleted record may look present.
    ///
    /// # Cancel safety
    /// If the future is dropped, a part may be done; the same call completes it.
    pub async fn put_absent(&self, shape: Shape, records: Vec<Bytes>) -> Result<Insertions, WriteError> {
        if shape.def.kind == TableKind::Bag {
            return Insertions::of(records, |batch| self.put(shape.clone(), batch, true).map_ok(drop)).await;
        }

        let absent = self.absent_of(&shape, records).await?;
        Insertions::of(absent, |batch| self.insert_new(&shape, batch)).await
    }

    async fn insert_new(&self, shape: &Shape, batch: Vec<(Bytes, Bytes)>) -> Result<(), WriteError> {
        self.0
            .write(Some(&shape.declaration()), &|table| {
                let ops = batch.iter().cloned().map(|(key, value)| Op::InsertNew { table, key, value });
                Request { is_copy: true, ..Request::transaction(Vec::new(), ops.collect(), None) }
            })
            .await?;
        Ok(())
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
