//! What rules a move out. The plan checks this for the operator, and the mover checks it again before each step.

use std::collections::BTreeMap;
use std::sync::Arc;

use futures::future::try_join;

use tabularaft::internal::raw::{self, RawTable, UntypedTable as _};

use crate::definitions::{disagreement, lacks};
use crate::error::{ShardError, refused};
use crate::inventory::Inventory;
use crate::records::{Holding, Move};
use crate::routing::{Router, Shard};
use crate::target_check::TargetCheck;

/// One of the two shards of a move, as it was when it was asked.
pub(super) struct MoveEnd {
    pub(super) shard: Arc<Shard>,
    pub(super) holding: Holding,
    pub(super) inventory: Inventory,
}

/// Both shards of a move.
pub(super) struct MoveEnds {
    pub(super) source: MoveEnd,
    pub(super) target: MoveEnd,
}

impl MoveEnd {
    async fn read(shard: Arc<Shard>) -> Result<Self, ShardError> {
        let holding = shard.read().await?.holding.clone();
        let inventory = Inventory::of(&shard).await?;
        Ok(Self { shard, holding, inventory })
    }
}

impl MoveEnds {
    /// Asks both shards, and refuses a move that would lose or hide records.
    pub(super) async fn checked(
        router: &Router,
        wanted: &Move,
        tables: &BTreeMap<String, u32>,
    ) -> Result<Self, ShardError> {
        let source = MoveEnd::read(router.shard(&wanted.from)?);
        let target = MoveEnd::read(router.shard(&wanted.to)?);
        let (source, target) = try_join(source, target).await?;
        let ends = Self { source, target };

        check_holders(&ends.source.holding, &ends.target.holding, &wanted.slots)?;
        ends.check_all_tables_known(tables)?;
        for table in tables.keys() {
            ends.check_table(table).await?;
        }
        Ok(ends)
    }

    /// A target without parts gets those of its first source, so each later source must define its tables as that source does.
    pub(super) async fn check_after(
        &self,
        earlier_source: &MoveEnd,
        tables: &BTreeMap<String, u32>,
    ) -> Result<(), ShardError> {
        for table in tables.keys() {
            alike_parts(&self.source.shard, &earlier_source.shard, &earlier_source.holding, table).await?;
        }
        Ok(())
    }

    /// The source says which tables there are. A home that has forgotten a table would leave its records behind.
    fn check_all_tables_known(&self, tables: &BTreeMap<String, u32>) -> Result<(), ShardError> {
        let mut parts = self.source.inventory.parts();
        let Some(part) = parts.find(|part| part.records > 0 && !tables.contains_key(part.table)) else {
            return Ok(());
        };
        refused(format!(
            "shard {} has records in {1}.part, but the home cluster knows no sharded table {1}, so a move would leave them \
             behind; run `store-admin shards reconcile`, or rename or drop {1}.part at that shard",
            self.source.shard.name, part.table
        ))
    }

    async fn check_table(&self, table: &str) -> Result<(), ShardError> {
        let Self { source, target } = self;
        let (from, _) = alike_parts(&source.shard, &target.shard, &target.holding, table).await?;
        self.target_check().check_disks(table, &from.shape(), &source.shard.name, &source.inventory)
    }

    pub(super) fn target_check(&self) -> TargetCheck<'_> {
        TargetCheck { name: &self.target.shard.name, inventory: &self.target.inventory }
    }
}

/// Exactly the source must hold the slots, and no earlier move may be open at either shard.
pub(super) fn check_holders(source: &Holding, target: &Holding, slots: &[u16]) -> Result<(), ShardError> {
    if slots.iter().any(|slot| source.epoch(*slot) == 0) {
        return refused(format!(
            "shard {} does not hold these slots; `store-admin shards cancel` drops the move",
            source.name
        ));
    }
    if let Some(slot) = slots.iter().find(|slot| target.epoch(**slot) > 0 && !raw::trusts_target()) {
        return refused(format!(
            "the shards {} and {} both hold slot {slot}, and a move would overwrite the records of {1}; run \
             `store-admin shards reconcile`",
            source.name, target.name
        ));
    }
    if let Some(sealing) = [source, target].into_iter().find(|holding| !holding.sealed.is_empty()) {
        return refused(format!(
            "shard {} has sealed slots that belong to no move; run `store-admin shards reconcile`",
            sealing.name
        ));
    }
    Ok(())
}

/// The source's and the target's part of a table, if they are alike and can be written. Only a target without slots may
/// have no part.
pub(super) async fn alike_parts(
    source: &Shard,
    target: &Shard,
    target_holding: &Holding,
    table: &str,
) -> Result<(RawTable, Option<RawTable>), ShardError> {
    let Some(from) = source.part(table).await? else { return refused(lacks(source, table)) };
    let to = target.part(table).await?;
    if raw::trusts_target() {
        return Ok((from, to));
    }

    let here = from.shape();
    let there = match &to {
        Some(to) => to.shape(),
        None if target_holding.held().next().is_some() => return refused(lacks(target, table)),
        None => from.shape(),
    };
    if here.def.options.read_only || there.def.options.read_only {
        return refused(format!(
            "no slot moves from {} to {} while table {table} is read-only there; change that with `store-admin table set`",
            source.name, target.name
        ));
    }
    match disagreement(table, (&source.name, &here), (&target.name, &there)) {
        Some(why) => refused(why),
        None => Ok((from, to)),
    }
}
