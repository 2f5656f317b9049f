//! Runs one mover in the home cluster.

use std::collections::BTreeMap;
use std::future::ready;
use std::time::Duration;

use parking_lot::Mutex;
use tabularaft::internal::{Backoff, raw};
use tabularaft::singletons::SingletonContext;

use super::attempt::Attempt;
use super::checks::{MoveEnd, MoveEnds};
use crate::catalog_change::{Edited, Needs};
use crate::error::ShardError;
use crate::inventory::Inventory;
use crate::plan::{StepSizes, in_steps};
use crate::records::{Catalog, Move, Report};
use crate::shards::Shards;

/// Persistent: the movers of all releases share this singleton.
pub(crate) const MOVER_SINGLETON: &str = "tabularaft-shards";

const REPORT_EVERY: Duration = Duration::from_millis(250);
const RETRY_MAX: Duration = Duration::from_secs(10);
/// Moving a record costs about as much as moving this many more bytes.
const RECORD_COST_BYTES: u64 = 512;
/// A smaller step is not worth its writes of the catalog and the holdings. It is about 25,000 small records.
const STEP_COST_MIN: u64 = 16 << 20;

/// The work of the singleton.
pub(crate) async fn work(context: SingletonContext) -> Result<(), Box<dyn std::error::Error + Send + Sync>> {
    let node = context.node();
    let shards = Shards::of(&node.client()).await?;
    let reports = node.remote_table::<Report>().await?;
    let report = Mutex::new(Report::default());

    // Apart from the move, so that sealed slots never wait for the home cluster.
    let reporting = async {
        let mut written = None;
        loop {
            let now = report.lock().clone();
            if written.as_ref() != Some(&now) {
                written = reports.insert(&now).await.ok().map(|_| now);
            }
            tokio::time::sleep(REPORT_EVERY).await;
        }
    };
    // The loops never end. The next mover finishes or undoes an attempt that is dropped.
    tokio::select! {
        biased;
        () = context.stopping() => Ok(()),
        never = shards.keep_moving(&report) => never,
        never = reporting => never,
        never = shards.upkeep() => never,
    }
}

impl Shards {
    /// One attempt of a mover beside the singleton, for tests.
    ///
    /// # Cancel safety
    /// If the future is dropped, a part may be done; the same call completes it.
    #[doc(hidden)]
    pub async fn interfere(&self) -> Result<(), ShardError> {
        self.attempt(&Mutex::default()).await
    }

    /// Refuses planned moves that the mover would refuse, or for which together a target has no room.
    pub(crate) async fn check_moves(&self, catalog: &Catalog) -> Result<(), ShardError> {
        let mut promised_bytes = BTreeMap::<&str, u64>::new();
        let mut last_sources = BTreeMap::<&str, MoveEnd>::new();
        for wanted in &catalog.moves {
            let ends = MoveEnds::checked(&self.router, wanted, &catalog.tables).await?;
            if let Some(earlier) = last_sources.get(wanted.to.as_str()) {
                ends.check_after(earlier, &catalog.tables).await?;
            }

            let promised = promised_bytes.entry(&wanted.to).or_default();
            *promised += ends.check_space(&wanted.slots, &catalog.tables, *promised).await?;
            last_sources.insert(&wanted.to, ends.source);
        }
        Ok(())
    }

    async fn keep_moving<T>(&self, report: &Mutex<Report>) -> T {
        let mut backoff = Backoff::new(REPORT_EVERY, RETRY_MAX);
        loop {
            if self.catalog_shows(|catalog| catalog.check_idle().is_err()).await {
                let Err(error) = self.attempt(report).await else { continue };
                tracing::warn!(%error, "slots were not moved, it is tried again");
                report.lock().problem = Some(error.to_string());
                if tokio::time::timeout(backoff.pause(), self.catalog_changed()).await.is_ok() {
                    report.lock().problem = None;
                }
            } else {
                *report.lock() = Report::default();
                backoff = Backoff::new(REPORT_EVERY, RETRY_MAX);
                tokio::time::sleep(REPORT_EVERY).await;
            }
        }
    }

    /// Ends the attempt that an earlier mover has left, or makes a new one.
    async fn attempt(&self, report: &Mutex<Report>) -> Result<(), ShardError> {
        let (catalog, is_new) =
            self.change_catalog(Needs::Current, &|catalog| Box::pin(self.with_attempt(catalog))).await?;
        let Catalog { attempt: Some(step), epoch, tables, .. } = &catalog else { return Ok(()) };

        let epoch = *epoch;
        let source = self.router.shard(&step.from)?;
        let target = self.router.shard(&step.to)?;
        let attempt = Attempt { epoch, source, target, slots: &step.slots, tables, report };
        // The attempt may be dropped at any point, as if its mover had died. A reconciliation settles what it takes over.
        tokio::select! {
            biased;
            ended = Box::pin(self.carry_out(&attempt, step, is_new)) => ended,
            () = self.until_catalog_shows(|now| now.epoch > epoch) => Ok(()),
        }
    }

    /// Divides the first move into steps, and enters the first step as the attempt. False if there is no move, or an
    /// attempt already.
    ///
    /// Each step is a move of its own in the catalog, so another mover can continue with the others.
    async fn with_attempt(&self, mut catalog: Catalog) -> Edited<bool> {
        let Some(wanted) = catalog.moves.first().filter(|_| catalog.attempt.is_none()) else {
            return Ok((catalog, false));
        };
        let ends = MoveEnds::checked(&self.router, wanted, &catalog.tables).await?;
        let sizes = StepSizes {
            source_slots: ends.source.holding.held().count(),
            target_slots: ends.target.holding.held().count(),
            source: cost_of(&ends.source.inventory),
            step_min: if raw::is_simulated() { 8 * RECORD_COST_BYTES } else { STEP_COST_MIN },
        };
        let steps = in_steps(wanted, &sizes);
        let first = steps.first().unwrap_or(wanted).clone();
        ends.check_space(&first.slots, &catalog.tables, 0).await?;

        catalog.moves.splice(..1, steps);
        catalog.begin_attempt(first, ends.source.holding.decided.max(ends.target.holding.decided))?;
        Ok((catalog, true))
    }

    async fn carry_out(&self, attempt: &Attempt<'_>, step: &Move, is_new: bool) -> Result<(), ShardError> {
        let made = tokio::select! {
            biased;
            made = attempt.make(), if is_new => made,
            () = self.until_catalog_shows(is_cancelled), if is_new => Ok(()),
            else => Ok(()),
        };
        let has_moved = self.conclude(attempt).await?;

        let end = |mut catalog: Catalog| {
            if catalog.epoch == attempt.epoch && catalog.end_attempt(has_moved).is_some() && has_moved {
                catalog.moves.retain(|other| other != step);
            }
            Ok((catalog, ()))
        };
        self.change_catalog(Needs::Nothing, &|catalog| Box::pin(ready(end(catalog)))).await?;
        if has_moved {
            *attempt.report.lock() = Report::default();
            return Ok(());
        }
        made
    }

    /// Finishes the attempt if the target holds the slots, and undoes it otherwise. Returns which.
    async fn conclude(&self, attempt: &Attempt<'_>) -> Result<bool, ShardError> {
        let failure = match attempt.decide().await {
            Ok(has_moved) => return attempt.settle(has_moved).await.map(|()| has_moved),
            Err(failure) => failure,
        };

        // A move that is still wanted has to wait for its target anyway, and can then delete what it has imported.
        if !self.catalog_shows(is_cancelled).await {
            return Err(failure);
        }
        attempt.undo_at_source(failure).await?;
        raw::mark_move_undone_at_source();
        tracing::warn!(
            shard = attempt.target.name,
            "a move was undone without its target; if that shard returns, run `store-admin shards reconcile`"
        );
        Ok(false)
    }

    /// False also if the catalog cannot be read.
    async fn catalog_shows(&self, holds: impl Fn(&Catalog) -> bool) -> bool {
        self.router.catalog().await.is_ok_and(|catalog| holds(&catalog.record))
    }

    async fn until_catalog_shows(&self, holds: impl Fn(&Catalog) -> bool) {
        while !self.catalog_shows(&holds).await {
            tokio::time::sleep(REPORT_EVERY).await;
        }
    }

    /// Waits until the catalog changes.
    async fn catalog_changed(&self) {
        let version = || async { self.router.catalog().await.ok().map(|catalog| catalog.version) };
        let before = version().await;
        while version().await == before {
            tokio::time::sleep(REPORT_EVERY).await;
        }
    }
}

fn is_cancelled(catalog: &Catalog) -> bool {
    catalog.moves.is_empty()
}

/// What it costs to move all records of a shard, in bytes.
fn cost_of(inventory: &Inventory) -> u64 {
    inventory.parts().map(|part| part.bytes + part.records * RECORD_COST_BYTES).sum()
}
