//! Gives a shard the tables that were created while it had no slots, or since its backup.
//!
//! A part that exists is never changed. Another shard's definition does not say how that shard got there: a new record
//! version may stand for an added field, a dropped field or a migration.

use std::collections::BTreeMap;
use std::sync::Arc;

use tabularaft::internal::raw::{RawTable, UntypedTable as _};

use crate::definitions::{disagreement, open_or_create};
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
    if serves_slots { Ok(Vec::new()) } else { complete_parts(shard, models, tables).await }
}

/// As [`create_missing_parts`], also for a shard that serves slots.
pub(crate) async fn complete_parts(
    shard: &Shard,
    models: &[Arc<Shard>],
    tables: &BTreeMap<String, u32>,
) -> Result<Vec<String>, ShardError> {
    let name = &shard.name;
    let mut notes = Vec::new();
    for table in tables.keys() {
        if shard.part(table).await?.is_none()
            && let Some((_, model)) = first_part(shard, models, table).await?
        {
            open_or_create(shard, &model.shape()).await.map_err(|error| error.at(name))?;
            notes.push(format!("shard {name} lacked table {table}, which begins empty there"));
        }
    }
    Ok(notes)
}

/// Where the shard's parts differ from those of the `models`, with the way out.
pub(crate) async fn differing_parts(
    shard: &Shard,
    models: &[Arc<Shard>],
    tables: &BTreeMap<String, u32>,
) -> Result<Vec<String>, ShardError> {
    let mut notes = Vec::new();
    for table in tables.keys() {
        if let Some(own) = shard.part(table).await?
            && let Some((other, model)) = first_part(shard, models, table).await?
        {
            notes.extend(disagreement(table, (&shard.name, &own.shape()), (&other, &model.shape())));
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
) -> Result<Option<(String, RawTable)>, ShardError> {
    for model in models {
        if model.name != shard.name
            && let Some(part) = model.part(table).await?
        {
            return Ok(Some((model.name.clone(), part)));
        }
    }
    Ok(None)
}
