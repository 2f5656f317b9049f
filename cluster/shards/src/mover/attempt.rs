//! One attempt to move some slots. The shards check its epoch at each change, so a second mover, or a late request of a dead
//! mover, does no harm.

use std::collections::BTreeMap;
use std::sync::Arc;

use parking_lot::Mutex;
use tabularaft::internal::raw::{self, Slotted};

use super::checks::check_holders;
use super::copy::SlotCopy;
use super::importer::Importer;
use crate::error::ShardError;
use crate::purge::purge_table;
use crate::records::{Holding, Report};
use crate::routing::{Known, Shard};

pub(super) struct Attempt<'a> {
    pub(super) epoch: u64,
    pub(super) source: Arc<Shard>,
    pub(super) target: Arc<Shard>,
    /// Sorted.
    pub(super) slots: &'a [u16],
    pub(super) tables: &'a BTreeMap<String, u32>,
    pub(super) report: &'a Mutex<Report>,
}

impl Attempt<'_> {
    /// Up to the moment at which the target holds the slots.
    pub(super) async fn make(&self) -> Result<(), ShardError> {
        self.report.lock().records = 0;
        let source = self.source.read().await?;
        let importing = self.change_if_open(&self.target, |holding| holding.is_importing = true).await?;
        // On the very record that fences the purge and the import.
        check_holders(&source.holding, &importing.holding, self.slots)?;

        let importer = Importer::new(Arc::clone(&self.target), self.epoch, Arc::clone(&importing)).await?;
        let mut copy = SlotCopy::begin(&self.source, importer, self.slots, self.tables, self.report).await?;
        copy.copy_tables().await?;
        // Before the seal, so that no write waits for these scans.
        copy.prove().await?;
        copy.approach_source().await?;

        self.say("copying the last changes");
        self.change_if_open(&self.source, |holding| holding.sealed = self.slots.to_vec()).await?;
        if !raw::owns_early() {
            copy.catch_up().await?;
        }
        copy.into_importer().hand_over(self.slots).await
    }

    /// Makes the target refuse the slots from now on, and returns whether it has them already.
    pub(super) async fn decide(&self) -> Result<bool, ShardError> {
        self.say("finishing or undoing the attempt, which needs both shards");
        let target = self.decide_unless_sealed(&self.target).await?;
        self.check_decided(&target.holding)?;
        Ok(self.slots.iter().all(|slot| target.holding.epoch(*slot) == self.epoch))
    }

    /// Finishes or undoes the attempt, as [`decide`](Self::decide) has found. Only then may the source unseal.
    pub(super) async fn settle(&self, has_moved: bool) -> Result<(), ShardError> {
        let give_up_or_unseal = |holding: &mut Holding| {
            if holding.decide(self.epoch) && has_moved {
                holding.set(self.slots, 0);
            }
        };
        let source = self.source.change(give_up_or_unseal).await?;
        self.check_decided(&source.holding)?;

        self.say("deleting the records that were left behind");
        self.purge(if has_moved { &self.source } else { &self.target }).await
    }

    /// Undoes the attempt without the target. The target gets the slots only after a seal, and a source that has decided
    /// the epoch never seals. So this is safe exactly if the source has not sealed.
    pub(super) async fn undo_at_source(&self, target_failure: ShardError) -> Result<(), ShardError> {
        let source = self.decide_unless_sealed(&self.source).await?;
        let has_all_slots = self.slots.iter().all(|slot| source.holding.epoch(*slot) > 0);
        if source.holding.sealed.is_empty() && has_all_slots {
            return self.check_decided(&source.holding);
        }

        Err(ShardError::Busy(format!(
            "{target_failure}; shard {0} may hold the slots already, so the move cannot be undone without {0}; if {0} is \
             lost for good, run `store-admin shards remove {0} --force`",
            self.target.name
        )))
    }

    fn say(&self, step: &str) {
        step.clone_into(&mut self.report.lock().step);
    }

    /// Changes a shard's record, unless the attempt has ended there.
    async fn change_if_open(
        &self,
        shard: &Shard,
        change: impl Fn(&mut Holding),
    ) -> Result<Arc<Known>, ShardError> {
        let changed = shard.change(|holding| {
            if holding.decided < self.epoch {
                // An earlier attempt may have been undone without this shard. Its mover must change nothing here any more.
                holding.decided = self.epoch - 1;
                change(holding);
            }
        });
        let known = changed.await?;
        if known.holding.decided < self.epoch {
            Ok(known)
        } else {
            Err(ShardError::Busy("another mover has ended the attempt".to_owned()))
        }
    }

    async fn decide_unless_sealed(&self, shard: &Shard) -> Result<Arc<Known>, ShardError> {
        let decide = |holding: &mut Holding| {
            if holding.sealed.is_empty() {
                holding.decide(self.epoch);
            }
        };
        shard.change(decide).await
    }

    /// After a later attempt or a reconciliation, a shard's slots no longer tell the outcome of this attempt.
    fn check_decided(&self, holding: &Holding) -> Result<(), ShardError> {
        if holding.decided == self.epoch {
            return Ok(());
        }
        Err(ShardError::Busy(format!(
            "shard {} has taken part in another move or in a reconciliation meanwhile; if this persists, run \
             `store-admin shards reconcile`",
            holding.name
        )))
    }

    /// Deletes the records of this attempt's slots, as far as the shard does not hold those slots. Other strays stay: they
    /// may be the last copy, which a reconciliation exports.
    async fn purge(&self, shard: &Shard) -> Result<(), ShardError> {
        let known = shard.read().await?;
        self.check_decided(&known.holding)?;
        if known.holding.is_importing {
            return Ok(());
        }

        for (table, fields) in self.tables {
            let unheld = self.slots.iter().copied().filter(|slot| known.holding.epoch(*slot) == 0);
            let unheld = Slotted::new(*fields as usize, unheld);
            purge_table(shard, &known, table, unheld).await?;
        }
        Ok(())
    }
}
