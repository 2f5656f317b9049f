//! Asking for moves, and ending them.

use std::collections::BTreeMap;
use std::time::Duration;

use futures::future::BoxFuture;
use tabularaft::Versioned;

use crate::assignment::check_slots;
use crate::error::{ShardError, refused};
use crate::plan::balanced;
use crate::records::{Catalog, Move, ONLY, UNHELD_ADVICE};
use crate::shards::Shards;

/// How often moves are planned if the catalog changes each time.
const PLANS_MAX: u32 = 3;

/// Reads the catalog, and adds moves to the catalog.
type Planning<'a> = BoxFuture<'a, Result<Versioned<Catalog>, ShardError>>;

/// # Moves
impl Shards {
    /// The moves after which all shards hold equally many slots, and those that drain none. It changes nothing.
    ///
    /// # Cancel safety
    /// Safe: dropping the future changes nothing.
    pub async fn plan(&self, drain: Option<&str>) -> Result<Vec<Move>, ShardError> {
        Ok(self.planned(drain).await?.record.moves)
    }

    /// Asks the [mover](crate::run_mover) for the moves of [`plan`](Self::plan), and returns them.
    ///
    /// # Cancel safety
    /// If the future is dropped, a part may be done; the same call completes it.
    pub async fn rebalance(&self) -> Result<Vec<Move>, ShardError> {
        self.begin(&|| Box::pin(self.planned(None))).await
    }

    /// As [`rebalance`](Self::rebalance), but this shard gives up all its slots, and gets none later.
    ///
    /// # Cancel safety
    /// If the future is dropped, a part may be done; the same call completes it.
    pub async fn drain(&self, name: &str) -> Result<Vec<Move>, ShardError> {
        self.begin(&|| Box::pin(self.planned(Some(name)))).await
    }

    /// Asks the mover to bring these slots to a shard.
    ///
    /// # Cancel safety
    /// If the future is dropped, a part may be done; the same call completes it.
    pub async fn move_slots(&self, slots: &[u16], to: &str) -> Result<Vec<Move>, ShardError> {
        check_slots(slots)?;
        self.begin(&|| Box::pin(self.planned_for(slots, to))).await
    }

    async fn planned_for(&self, slots: &[u16], to: &str) -> Result<Versioned<Catalog>, ShardError> {
        let mut catalog = self.idle_catalog().await?;
        catalog.record.shard(to)?.is_draining = false;
        let held = self.held(&catalog.record).await?;
        if let Some(slot) = slots.iter().find(|slot| held.values().all(|held| !held.contains(slot))) {
            return refused(format!("no shard holds slot {slot}; {UNHELD_ADVICE}"));
        }

        for (from, mut held) in held {
            held.retain(|slot| slots.contains(slot));
            if from != to && !held.is_empty() {
                catalog.record.moves.push(Move { from, to: to.to_owned(), slots: held });
            }
        }
        self.check_moves(&catalog.record).await?;
        Ok(catalog)
    }

    /// Drops the moves that have not ended, and ends each drain. The mover undoes the one that runs, unless its slots have arrived.
    ///
    /// # Cancel safety
    /// If the future is dropped, a part may be done; the same call completes it.
    pub async fn cancel(&self) -> Result<(), ShardError> {
        let cancel = |catalog: &mut Catalog| {
            catalog.moves.clear();
            catalog.shards.values_mut().for_each(|listed| listed.is_draining = false);
        };
        self.router.catalogs.modify(ONLY, cancel).await?;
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

    async fn planned(&self, drain: Option<&str>) -> Result<Versioned<Catalog>, ShardError> {
        let mut catalog = self.idle_catalog().await?;
        if let Some(name) = drain {
            catalog.record.shard(name)?.is_draining = true;
        }
        let shards = &catalog.record.shards;
        if shards.values().all(|listed| listed.is_draining) {
            return refused("no other shard could take the slots; `store-admin shards add` adds one");
        }
        catalog.record.moves = balanced(self.held(&catalog.record).await?, |name| {
            shards.get(name).is_some_and(|listed| listed.is_draining)
        });
        self.check_moves(&catalog.record).await?;
        Ok(catalog)
    }

    /// The home's upkeep may write the catalog at any time, for example new seeds. The moves are then planned again.
    async fn begin<'a>(&self, plan: &(dyn Fn() -> Planning<'a> + Sync)) -> Result<Vec<Move>, ShardError> {
        let mut plans = 0;
        loop {
            let catalog = plan().await?;
            plans += 1;

            match self.save(&catalog).await {
                Err(ShardError::Busy(_)) if plans < PLANS_MAX => {}
                saved => return saved.map(|()| catalog.record.moves),
            }
        }
    }
}
