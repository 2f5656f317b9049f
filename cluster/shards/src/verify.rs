//! Checks the slots, the records and the definitions of all shards against each other.

use tabularaft::internal::raw::Slotted;

use crate::definitions::Definitions;
use crate::error::ShardError;
use crate::faults::wrong_holders;
use crate::records::{Catalog, PART_SUFFIX};
use crate::routing::{Route, Shard};
use crate::shards::Shards;

/// # Verification
impl Shards {
    /// Checks that exactly one shard serves each slot, that no shard has records of other slots or of a table that the home
    /// cluster does not list, and that all shards define each table alike. Returns what is wrong, and the way out.
    ///
    /// # Cancel safety
    /// Safe: dropping the future changes nothing.
    pub async fn verify(&self) -> Result<Vec<String>, ShardError> {
        let catalog = self.idle_catalog().await?.record;
        let survey = self.survey().await.all()?;

        let mut faults = Vec::new();
        let mut definitions = Definitions::default();
        for route in survey.answered.values() {
            faults.extend(shard_faults(route, &catalog, &mut definitions).await?);
            faults.extend(forgotten_tables(&route.shard, &catalog).await?);
        }
        faults.extend(wrong_holders(&survey, &survey.unheld(&catalog), &survey.doubled(&catalog)));

        let after = self.catalog().await?.record;
        if after.epoch != catalog.epoch || after.tables != catalog.tables {
            return Err(ShardError::Busy(
                "slots were moved or tables changed meanwhile; try again".to_owned(),
            ));
        }
        Ok(faults)
    }
}

async fn shard_faults(
    route: &Route,
    catalog: &Catalog,
    definitions: &mut Definitions,
) -> Result<Vec<String>, ShardError> {
    let shard = &route.shard;
    let name = &shard.name;
    let holding = &route.known.holding;
    let holds_slots = holding.held().next().is_some();

    let mut faults = Vec::new();
    if !holding.sealed.is_empty() || holding.is_importing {
        faults.push(format!(
            "shard {name} is in a move that the home cluster does not know; `store-admin shards reconcile` ends that move"
        ));
    }
    for (table, fields) in &catalog.tables {
        let fields = *fields as usize;
        let strays = shard.count(table, Some(Slotted::new(fields, holding.others()))).await?;
        if strays > 0 {
            faults.push(format!(
                "shard {name} has {strays} records of table {table} in slots that it does not hold; \
                 `store-admin shards reconcile` exports and deletes them"
            ));
        }
        faults.extend(definitions.fault(shard, holds_slots, table, fields).await?);
    }
    Ok(faults)
}

/// An empty part is no fault: an interrupted `create_table` leaves such parts.
async fn forgotten_tables(shard: &Shard, catalog: &Catalog) -> Result<Vec<String>, ShardError> {
    let mut faults = Vec::new();
    for table in shard.part_names().await? {
        if catalog.tables.contains_key(&table) {
            continue;
        }
        let records = shard.count(&table, None).await?;
        if records > 0 {
            faults.push(format!(
                "shard {} has {records} records of table {table}, which the home cluster does not list; run \
                 `store-admin shards reconcile --partition-key {table}=FIELDS`, or rename {table}{PART_SUFFIX} at that shard",
                shard.name
            ));
        }
    }
    Ok(faults)
}
