//! Writes to the target of a move: each batch exactly once, and none after the target has lost a batch.

use std::cmp::Ordering;
use std::sync::Arc;

use tabularaft::internal::raw::{Edit, RawTable};
use tabularaft::remote::{RemoteTable, RemoteTx};
use tabularaft::schema::TableId;
use tabularaft::{Durability, TransactionError, TxError, WriteError};

use crate::batches::Batches;
use crate::error::ShardError;
use crate::records::{Import, ONLY};
use crate::routing::{Known, Shard};

pub(super) struct Importer {
    pub(super) target: Arc<Shard>,
    /// The target's record during the import. Its version fences each batch.
    pub(super) importing: Arc<Known>,
    epoch: u64,
    imports: RemoteTable<Import>,
    batches: u64,
    /// The target's parts, each with the id that it had before the import.
    parts: Vec<(RawTable, TableId)>,
}

impl Importer {
    pub(super) async fn new(
        target: Arc<Shard>,
        epoch: u64,
        importing: Arc<Known>,
    ) -> Result<Self, ShardError> {
        let imports =
            target.client.table().await.map_err(|error| ShardError::from(error).at(&target.name))?;
        Ok(Self { target, importing, epoch, imports, batches: 0, parts: Vec::new() })
    }

    /// Fences a part of the target for the import.
    pub(super) fn enlist(&mut self, part: RawTable) -> RawTable {
        let part = part.fenced(self.importing.fence.clone());
        self.parts.push((part.clone(), part.id()));
        part
    }

    pub(super) async fn write(&mut self, part: &RawTable, edits: Vec<Edit>) -> Result<(), ShardError> {
        let mut batches = Batches::new(&edits);
        while let Some(batch) = batches.current() {
            let outcome = self.write_batch(part, batch).await;
            batches.advance(outcome).map_err(|error| ShardError::from(error).at(&self.target.name))?;
        }
        Ok(())
    }

    /// Gives the target the slots, if it still has its record of the import, its parts and every batch. This decides the move.
    pub(super) async fn hand_over(&self, slots: &[u16]) -> Result<(), ShardError> {
        let before = &self.importing.holding;
        let mut after = before.clone();
        after.decide(self.epoch);
        after.set(slots, self.epoch);
        let after = &after;

        let holdings = self.target.holdings().await?;
        let handed_over = self.target.client.transaction(|tx| async move {
            for (part, id) in &self.parts {
                // Without any edit, this makes the commit depend on the part.
                part.edit(&tx, &[])?;
                if part.id() != *id {
                    return tx.abort("one of its tables was replaced during the move");
                }
            }

            let holdings = tx.open(holdings)?;
            if self.stored_batches(&tx).await? != self.batches
                || holdings.get(ONLY).await?.as_ref() != Some(before)
            {
                return tx.abort("it has lost imported records, or another mover has ended the attempt");
            }
            holdings.insert(after).await
        });
        handed_over.await.map_err(|error| ShardError::from(error).at(&self.target.name))
    }

    async fn write_batch(&mut self, part: &RawTable, batch: &[Edit]) -> Result<(), TransactionError> {
        loop {
            match self.target.client.transaction(|tx| self.add(tx, part, batch)).await {
                Ok(()) => break,
                Err(TransactionError::Write(WriteError::Unknown { .. })) => {}
                Err(error) => return Err(error),
            }
        }
        self.batches += 1;
        Ok(())
    }

    async fn add(&self, tx: RemoteTx, part: &RawTable, batch: &[Edit]) -> Result<(), TxError> {
        match self.stored_batches(&tx).await?.cmp(&self.batches) {
            Ordering::Less => tx.abort("it has lost imported records"),
            // A request with an unknown outcome has written the batch.
            Ordering::Greater => Ok(()),
            Ordering::Equal => {
                // The hand-over is synced, and with it every batch before it. It also finds out if a batch was lost.
                tx.set_durability(Durability::Written);
                part.edit(&tx, batch)?;
                let import = Import { key: ONLY, epoch: self.epoch, batches: self.batches + 1 };
                tx.open(&self.imports)?.insert(&import).await
            }
        }
    }

    /// How many batches of this attempt the target has.
    async fn stored_batches(&self, tx: &RemoteTx) -> Result<u64, TxError> {
        let import = tx.open(&self.imports)?.get(ONLY).await?;
        Ok(import.filter(|import| import.epoch == self.epoch).map_or(0, |import| import.batches))
    }
}
