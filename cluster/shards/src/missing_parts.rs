//! Gives a shard the tables that were created or expanded while it had no slots, or since its backup.

use std::collections::BTreeMap;
use std::sync::Arc;

use tabularaft::remote::raw::{RawTable, UntypedTable as _};

use crate::definitions::adopt;
use crate::error::ShardError;
use crate::routing::Shard;

/// Each table is defined as in the first of the `models` that has it. Returns what the operator should know.
///
/// A shard that serves slots gets no empty part: that would hide the loss of its records.
pub(crate) async fn create_missing_parts(
    shard: &Shard,
    models: &[Arc<Shard>],
    tables: &BTreeMap<String, u32>,
) -> Result<Vec<String>, ShardError> {
    let known = shard.read().await?;
    let serves_slots = known.holding.held().count() > known.holding.sealed.len();
    complete_parts(shard, models, tables, !serves_slots).await
}

/// As [`create_missing_parts`]. Without `may_create` it only expands the parts that the shard has.
pub(crate) async fn complete_parts(
    shard: &Shard,
    models: &[Arc<Shard>],
    tables: &BTreeMap<String, u32>,
    may_create: bool,
) -> Result<Vec<String>, ShardError> {
    let name = &shard.name;
    let mut notes = Vec::new();
    for table in tables.keys() {
        let Some(model) = first_part(shard, models, table).await? else { continue };
        let model = model.shape();
        let own = shard.part(table).await?.map(|part| part.shape());
        let is_newer = own.as_ref().is_some_and(|own| own.layout.version() > model.layout.version());
        if is_newer || (own.is_none() && !may_create) {
            continue;
        }

        match (adopt(shard, &model).await, own) {
            (Ok(_), None) => notes.push(format!("shard {name} lacked table {table}, which begins empty there")),
            (Ok(_), Some(_)) => {}
            // The other tables must not wait for a migration of this one.
            (Err(error), Some(_)) if !error.is_retryable() => notes.push(format!(
                "shard {name} defines table {table} in another way: {error}; `store-admin shards verify` lists the differences"
            )),
            (Err(error), _) => return Err(error.at(name)),
        }
    }
    Ok(notes)
}

pub(crate) async fn lacks_a_part(shard: &Shard, tables: &BTreeMap<String, u32>) -> Result<bool, ShardError> {
    for table in tables.keys() {
        if shard.part(table).await?.is_none() {
            return Ok(true);
        }
    }
    Ok(false)
}

async fn first_part(
    shard: &Shard,
    models: &[Arc<Shard>],
    table: &str,
) -> Result<Option<RawTable>, ShardError> {
    for model in models {
        if model.name != shard.name
            && let Some(part) = model.part(table).await?
        {
            return Ok(Some(part));
        }
    }
    Ok(None)
}
