//! The steps of an attempt. The shards check its epoch at each, so a second mover, or a late request of a dead one, does no harm.

use std::sync::Arc;

use tabularaft::remote::raw::{self, Edit, Selection, Slotted, UntypedTable as _};
use tabularaft::store::IndexBounds;

use super::attempt::Attempt;
use super::copy::{BATCH_RECORDS, SlotCopy, failed_page};
use crate::error::{ShardError, refused};
use crate::records::Holding;
use crate::routing::{Known, Shard};

impl Attempt<'_> {
    /// Up to the moment at which the target holds the slots.
    pub(super) async fn make(&self) -> Result<(), ShardError> {
        self.report.lock().records = 0;
        let source = self.source.read().await?;
        if self.slots.iter().any(|slot| source.holding.epoch(*slot) == 0) {
            return refused(format!(
                "shard {} does not hold these slots; `store-admin shards cancel` drops the move",
                self.source.name
            ));
        }

        let importing = self.step(&self.target, |holding| holding.is_importing = true).await?;
        let mut copy = SlotCopy::begin(self, &importing).await?;
        copy.all().await?;
        self.say("copying the last changes");
        self.step(&self.source, |holding| holding.sealed = self.slots.to_vec()).await?;
        if !raw::owns_early() {
            copy.catch_up().await?;
        }
        let mut holding = importing.holding.clone();
        holding.decide(self.epoch);
        holding.set(self.slots, self.epoch);
        copy.finish(&importing.holding, &holding).await
    }

    async fn step(&self, shard: &Shard, change: impl Fn(&mut Holding)) -> Result<Arc<Known>, ShardError> {
        let known = shard
            .change(|holding| {
                if holding.decided < self.epoch {
                    change(holding);
                }
            })
            .await?;
        if known.holding.decided < self.epoch {
            Ok(known)
        } else {
            Err(ShardError::Busy("another mover has ended the attempt".to_owned()))
        }
    }

    /// Finishes the attempt if the target holds the slots, and undoes it otherwise. Returns which.
    pub(super) async fn settle(&self) -> Result<bool, ShardError> {
        self.say("finishing or undoing the attempt, which needs both shards");
        // The target first: the source may unseal only when the target can no longer take the slots.
        let target = self
            .target
            .change(|holding| {
                holding.decide(self.epoch);
            })
            .await?;
        let has_moved = self.slots.iter().all(|slot| target.holding.epoch(*slot) == self.epoch);
        self.source
            .change(|holding| {
                if holding.decide(self.epoch) && has_moved {
                    holding.set(self.slots, 0);
                }
            })
            .await?;
        self.say("deleting the records that were left behind");
        self.purge(if has_moved { &self.source } else { &self.target }).await?;
        Ok(has_moved)
    }

    /// Deletes the records of the slots that a shard does not hold. The fence keeps it from those of a later import.
    async fn purge(&self, shard: &Shard) -> Result<(), ShardError> {
        let known = shard.read().await?;
        if known.holding.is_importing {
            return Ok(());
        }
        for (name, fields) in self.tables {
            let purged =
                purge_table(shard, &known, name, Slotted::new(*fields as usize, known.holding.others()))
                    .await;
            purged.map_err(|error| error.at(&shard.name))?;
        }
        Ok(())
    }
}

async fn purge_table(shard: &Shard, known: &Known, name: &str, slots: Slotted) -> Result<(), ShardError> {
    let Some(part) = shard.part(name).await? else { return Ok(()) };
    let table = part.fenced(known.fence.clone());
    let mut strays = Selection::of_keys(table.shape(), IndexBounds::ALL);
    strays.slots = Some(slots);
    strays.limit = BATCH_RECORDS;
    let mut after = None;
    loop {
        let page = table.page(strays.clone(), after).await.map_err(failed_page)?;
        let edits: Vec<_> = page.rows.into_iter().map(Edit::Delete).collect();
        shard.client.transaction(|tx| std::future::ready(table.edit(&tx, &edits))).await?;
        let Some(next) = page.next else { return Ok(()) };
        after = Some(next);
    }
}
