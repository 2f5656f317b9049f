//! Asking for moves, and ending them.

use std::collections::BTreeMap;
use std::future::ready;
use std::time::Duration;

use crate::assignment::check_slots;
use crate::catalog_change::{Edited, Needs};
use crate::error::{ShardError, refused};
use crate::plan::balanced;
use crate::records::{Catalog, Move, UNHELD_ADVICE};
use crate::shards::Shards;

/// # Moves
impl Shards {
    /// The moves after which all shards hold equally many slots, and those that drain none. It changes nothing.
    ///
    /// # Cancel safety
    /// Safe: dropping the future changes nothing.
    pub async fn plan(&self, drain: Option<&str>) -> Result<Vec<Move>, ShardError> {
        let (planned, ()) = self.planned(self.idle_catalog().await?.record, drain).await?;
        Ok(planned.moves)
    }

    /// Asks the [mover](crate::run_mover) for the moves of [`plan`](Self::plan), and returns them.
    ///
    /// # Cancel safety
    /// If the future is dropped, a part may be done; the same call completes it.
    pub async fn rebalance(&self) -> Result<Vec<Move>, ShardError> {
        let (saved, ()) =
            self.change_catalog(Needs::Idle, &|catalog| Box::pin(self.planned(catalog, None))).await?;
        Ok(saved.moves)
    }

    /// As [`rebalance`](Self::rebalance), but this shard gives up all its slots, and gets none later.
    ///
    /// # Cancel safety
    /// If the future is dropped, a part may be done; the same call completes it.
    pub async fn drain(&self, name: &str) -> Result<Vec<Move>, ShardError> {
        let (saved, ()) =
            self.change_catalog(Needs::Idle, &|catalog| Box::pin(self.planned(catalog, Some(name)))).await?;
        Ok(saved.moves)
    }

    /// Asks the mover to bring these slots to a shard.
    ///
    /// # Cancel safety
    /// If the future is dropped, a part may be done; the same call completes it.
    pub async fn move_slots(&self, slots: &[u16], to: &str) -> Result<Vec<Move>, ShardError> {
        check_slots(slots)?;
        let (saved, ()) = self
            .change_catalog(Needs::Idle, &|catalog| Box::pin(self.planned_for(catalog, slots, to)))
            .await?;
        Ok(saved.moves)
    }

    async fn planned_for(&self, mut catalog: Catalog, slots: &[u16], to: &str) -> Edited {
        catalog.shard(to)?.is_draining = false;
        let held = self.held(&catalog).await?;
        if let Some(slot) = slots.iter().find(|slot| held.values().all(|held| !held.contains(slot))) {
            return refused(format!("no shard holds slot {slot}; {UNHELD_ADVICE}"));
        }

        for (from, mut held) in held {
            held.retain(|slot| slots.contains(slot));
            if from != to && !held.is_empty() {
                catalog.moves.push(Move { from, to: to.to_owned(), slots: held });
            }
        }
        self.check_moves(&catalog).await?;
        Ok((catalog, ()))
    }

    /// Drops the moves that have not ended, and ends each drain. The mover undoes the one that runs, unless its slots have arrived.
    ///
    /// # Cancel safety
    /// If the future is dropped, a part may be done; the same call completes it.
    pub async fn cancel(&self) -> Result<(), ShardError> {
        let cancel = |mut catalog: Catalog| {
            catalog.moves.clear();
            catalog.shards.values_mut().for_each(|listed| listed.is_draining = false);
            Ok((catalog, ()))
        };
        self.change_catalog(Needs::Nothing, &|catalog| Box::pin(ready(cancel(catalog)))).await?;
        Ok(())
    }

    /// Waits, without a time limit, until no move is left.
    ///
    /// # Cancel safety
    /// Safe: dropping the future changes nothing.
    pub async fn moved(&self) -> Result<(), ShardError> {
        loop {
            match self.catalog().await.and_then(|catalog| catalog.record.check_idle()) {
                Err(error) if error.is_retryable() => tokio::time::sleep(Duration::from_millis(50)).await,
                idle => return idle,
            }
        }
    }

    /// The slots of each shard. A plan needs every shard, and one holder for each slot.
    async fn held(&self, catalog: &Catalog) -> Result<BTreeMap<String, Vec<u16>>, ShardError> {
        let survey = self.survey().await.all()?;
        let is_unchanged = self.catalog().await?.record.epoch == catalog.epoch;
        if !is_unchanged || !survey.answered.keys().eq(catalog.shards.keys()) {
            return Err(ShardError::Busy("the shards were changed meanwhile; try again".to_owned()));
        }

        match survey.doubled(catalog).first() {
            None => Ok(survey.held()),
            Some(slot) => refused(format!(
                "the shards {} hold slot {slot}; `store-admin shards reconcile` settles that",
                survey.holders(*slot).join(" and ")
            )),
        }
    }

    async fn planned(&self, mut catalog: Catalog, drain: Option<&str>) -> Edited {
        if let Some(name) = drain {
            catalog.shard(name)?.is_draining = true;
        }
        let shards = &catalog.shards;
        if shards.values().all(|listed| listed.is_draining) {
            return refused("no other shard could take the slots; `store-admin shards add` adds one");
        }
        catalog.moves = balanced(self.held(&catalog).await?, |name| {
            shards.get(name).is_some_and(|listed| listed.is_draining)
        });
        self.check_moves(&catalog).await?;
        Ok((catalog, ()))
    }
}
