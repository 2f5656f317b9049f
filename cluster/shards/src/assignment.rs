//! Gives slots without a holder to a shard.
//!
//! The shard holds the slots only at the end. Until then no client reads or writes them, so they can be filled first.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use tabularaft::internal::raw::{SLOTS, Slotted, UntypedTable as _};
use tabularaft::schema::__private::LeanSort;

use crate::catalog_change::{Edited, Needs};
use crate::error::{ShardError, refused};
use crate::inventory::Inventory;
use crate::missing_parts::{create_missing_parts, differing_parts};
use crate::records::Catalog;
use crate::routing::{Known, Shard};
use crate::shards::Shards;
use crate::survey::Survey;
use crate::target_check::{Footprint, TargetCheck};

/// An assignment that has begun. A later one, a reconciliation, or a move to its shard makes its fence fail.
pub(crate) struct Assignment {
    pub(crate) shard: Arc<Shard>,
    pub(crate) known: Arc<Known>,
    /// Sorted.
    pub(crate) slots: Vec<u16>,
    /// How many fields the partition key of each table has.
    pub(crate) tables: BTreeMap<String, u32>,
    /// Where the shard defines a table otherwise than the other shards.
    pub(crate) differences: Vec<String>,
}

/// # Slots without a holder
impl Shards {
    /// The slots that no shard holds, as after a shard was given up. Their reads and writes fail.
    ///
    /// # Cancel safety
    /// Safe: dropping the future changes nothing.
    pub async fn unheld_slots(&self) -> Result<Vec<u16>, ShardError> {
        let catalog = self.idle_catalog().await?.record;
        let unheld = self.survey().await.all()?.unheld(&catalog);
        match self.catalog().await?.record.epoch == catalog.epoch {
            true => Ok(unheld),
            false => Err(ShardError::Busy("slots were moved meanwhile; try again".to_owned())),
        }
    }

    /// Gives slots without a holder to a shard, where they begin empty. Slots that this shard holds already are left out.
    ///
    /// # Cancel safety
    /// If the future is dropped, a part may be done; the same call completes it.
    pub async fn assign(&self, slots: &[u16], to: &str) -> Result<(), ShardError> {
        self.idle_catalog().await?;
        let known = self.router.shard(to)?.read().await?;
        let lacking: Vec<_> = slots.iter().copied().filter(|slot| known.holding.epoch(*slot) == 0).collect();
        if lacking.is_empty() {
            return Ok(());
        }

        let assignment = self.begin_assignment(&lacking, to).await?;
        for (table, fields) in &assignment.tables {
            let strays =
                assignment.shard.count(table, Some(Slotted::new(*fields as usize, lacking.clone()))).await?;
            if strays > 0 {
                return refused(format!(
                    "shard {to} has {strays} leftover records of table {table} in these slots; `store-admin shards reconcile` \
                     exports and deletes them"
                ));
            }
        }

        // The slots begin empty, and each table needs room for their first record.
        let first_record = Footprint { records: 1, ..Footprint::default() };
        assignment
            .check_room(&assignment.tables.keys().map(|table| (table.clone(), first_record)).collect())
            .await?;
        assignment.finish().await
    }

    /// Needs every shard. It ends each earlier assignment, and creates the parts that the shard lacks.
    pub(crate) async fn begin_assignment(&self, slots: &[u16], to: &str) -> Result<Assignment, ShardError> {
        check_slots(slots)?;
        let slots = Vec::from_iter(BTreeSet::from_iter(slots.iter().copied()));
        let (Catalog { epoch, tables, .. }, survey) = self
            .change_catalog(Needs::Idle, &|catalog| Box::pin(self.with_assignment(catalog, &slots, to)))
            .await?;

        // Each shard is checked again behind the new epoch, when no earlier assignment can give it the slots any more.
        let mut target = None;
        for (name, route) in &survey.answered {
            let known = route.shard.change(|holding| holding.decided = holding.decided.max(epoch)).await?;
            if known.holding.decided != epoch {
                return Err(overtaken(name));
            }
            check_unheld(name, &known, &slots)?;
            if name == to {
                target = Some((Arc::clone(&route.shard), known));
            }
        }

        let (shard, known) = target.ok_or_else(|| overtaken(to))?;
        // If all slots were lost, only a shard without slots knows the tables.
        let mut models: Vec<_> = survey.answered.values().collect();
        models.lean_sort_by_key(|route| route.known.holding.held().next().is_none());
        let models: Vec<_> = models.into_iter().map(|route| Arc::clone(&route.shard)).collect();
        create_missing_parts(&shard, &models, &tables).await?;
        // After the parts exist, so that the operator can answer a refusal with `copy-table`.
        check_disks(&shard, &survey, &tables).await?;
        let differences = differing_parts(&shard, &models, &tables).await?;
        Ok(Assignment { shard, known, slots, tables, differences })
    }

    /// Takes an epoch above that of each shard, in which `to` may get the slots.
    async fn with_assignment(&self, mut catalog: Catalog, slots: &[u16], to: &str) -> Edited<Survey> {
        catalog.shard(to)?.is_draining = false;
        let survey = self.survey().await.all()?;

        let mut epoch = catalog.epoch;
        for (name, route) in &survey.answered {
            check_unheld(name, &route.known, slots)?;
            epoch = epoch.max(route.known.holding.decided);
            if catalog.possible_slots(name).is_none() {
                catalog.note_slots(name, route.known.holding.held());
            }
        }

        epoch += 1;
        catalog.raise_epoch(epoch);
        catalog.allow_slots(to, slots);
        catalog.may_lack_shards = false;
        Ok((catalog, survey))
    }
}

/// Compares the target with one of the shards that serve slots.
async fn check_disks(
    target: &Shard,
    survey: &Survey,
    tables: &BTreeMap<String, u32>,
) -> Result<(), ShardError> {
    let mut others = survey.answered.values().filter(|route| route.shard.name != target.name);
    let Some(model) = others.find(|route| route.known.holding.held().next().is_some()) else { return Ok(()) };

    let inventory = Inventory::of(target).await?;
    let of_model = Inventory::of(&model.shard).await?;
    let check = TargetCheck { name: &target.name, inventory: &inventory };
    for table in tables.keys() {
        if let Some(part) = model.shard.part(table).await? {
            check.check_disks(table, &part.shape(), &model.shard.name, &of_model)?;
        }
    }
    Ok(())
}

impl Assignment {
    /// Refuses unless the shard has room for these records of each table.
    pub(crate) async fn check_room(&self, sizes: &BTreeMap<String, Footprint>) -> Result<(), ShardError> {
        let inventory = Inventory::of(&self.shard).await?;
        let check = TargetCheck { name: &self.shard.name, inventory: &inventory };
        let mut needed_bytes = 0;
        for (table, size) in sizes {
            needed_bytes +=
                self.shard.part(table).await?.map_or(0, |part| check.needed_bytes(&part.shape(), *size));
        }
        check.check_room(needed_bytes, "divide the slots among other shards")
    }

    /// From now on the shard serves the slots, with the records that it has for them.
    pub(crate) async fn finish(self) -> Result<(), ShardError> {
        let epoch = self.known.holding.decided;
        let known = self.shard.change(|holding| {
            if *holding == self.known.holding {
                holding.set(&self.slots, epoch);
            }
        });
        let known = known.await?;
        match self.slots.iter().all(|slot| known.holding.epoch(*slot) == epoch) {
            true => Ok(()),
            false => Err(overtaken(&self.shard.name)),
        }
    }
}

pub(crate) fn check_slots(slots: &[u16]) -> Result<(), ShardError> {
    match slots.iter().find(|slot| **slot >= SLOTS) {
        Some(slot) => refused(format!("there is no slot {slot}: they are numbered from 0 to {}", SLOTS - 1)),
        None => Ok(()),
    }
}

fn check_unheld(shard: &str, known: &Known, slots: &[u16]) -> Result<(), ShardError> {
    match slots.iter().find(|slot| known.holding.epoch(**slot) > 0) {
        Some(slot) => refused(format!(
            "shard {shard} holds slot {slot}; name only slots without a holder, or use `store-admin shards move`"
        )),
        None => Ok(()),
    }
}

fn overtaken(shard: &str) -> ShardError {
    ShardError::Busy(format!(
        "a move or another command has changed shard {shard}, so no slot was assigned; try again"
    ))
}
