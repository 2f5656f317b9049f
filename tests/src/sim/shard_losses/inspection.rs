//! Reads the shards' own records straight from a node's store, and past all code of the shards.

use std::collections::BTreeSet;

use serde::Deserialize;
use serde::de::{DeserializeOwned, IgnoredAny};
use tabularaft::internal::store::View;
use tabularaft::schema::CopyMode;

use super::ledger::Table;
use super::ownership::Holding;
use super::records::part_name;
use crate::sim::restores::history::Rules;

#[derive(Deserialize)]
struct StoredHolding {
    epochs: Vec<u64>,
    sealed: BTreeSet<u16>,
    is_importing: bool,
    decided: u64,
}

#[derive(Default, Deserialize)]
pub(super) struct StoredCatalog {
    shards: std::collections::BTreeMap<String, StoredShard>,
    pub(super) epoch: u64,
    attempt: Option<IgnoredAny>,
    moves: Vec<IgnoredAny>,
}

#[derive(Deserialize)]
struct StoredShard {
    cluster: String,
}

impl StoredCatalog {
    pub(super) fn cluster_ids(&self) -> impl Iterator<Item = u128> {
        self.shards.values().filter_map(|shard| u128::from_str_radix(&shard.cluster, 16).ok())
    }

    pub(super) fn has_attempt(&self) -> bool {
        self.attempt.is_some()
    }

    pub(super) fn is_idle(&self) -> bool {
        self.attempt.is_none() && self.moves.is_empty()
    }
}

/// Follows one cluster, and returns each state of its records once.
#[derive(Default)]
pub(super) struct Inspector {
    /// A follower, or a node that replays its log, shows states that have been returned before.
    applied_index: u64,
    holding_version: u64,
    catalog_version: u64,
}

impl Inspector {
    /// Whether the view is newer than all earlier views.
    pub(super) fn advance(&mut self, view: &View) -> bool {
        let index = view.applied_index().0;
        let is_newer = index > self.applied_index;
        self.applied_index = self.applied_index.max(index);
        is_newer
    }

    pub(super) fn changed_holding(&mut self, view: &View) -> Option<Holding> {
        let stored: StoredHolding = changed_record(view, "shards.holding", &mut self.holding_version)?;
        Some(Holding {
            cluster_id: view.system().cluster.as_ref()?.id,
            held: (0..).zip(stored.epochs).filter(|(_, epoch)| *epoch > 0).map(|(slot, _)| slot).collect(),
            sealed: stored.sealed,
            is_importing: stored.is_importing,
            decided: stored.decided,
        })
    }

    pub(super) fn changed_catalog(&mut self, view: &View) -> Option<StoredCatalog> {
        changed_record(view, "shards.catalog", &mut self.catalog_version)
    }
}

/// The only record of a table, unless it still has this version.
fn changed_record<T: DeserializeOwned>(view: &View, table: &str, version: &mut u64) -> Option<T> {
    let copy = view.table(view.schema().table(table)?.id)?;
    let stored = copy.rows_after(None).next()?.ok()?;
    if std::mem::replace(version, stored.version()) == stored.version() {
        return None;
    }

    let record = copy.record_bytes(&stored).expect("the simulated disk damages nothing");
    let json = copy.layout().to_json(&record).expect("a record has the shape of its table");
    Some(serde_json::from_value(json).expect("the fields of stored records stay"))
}

/// The tables in a shard's copy of the catalog.
#[cfg(test)]
pub(super) fn tables_in_directory(view: &View) -> Vec<String> {
    #[derive(Deserialize)]
    struct StoredDirectory {
        tables: std::collections::BTreeMap<String, u32>,
    }

    let stored: Option<StoredDirectory> = changed_record(view, "shards.directory", &mut 0);
    stored.map(|directory| directory.tables.into_keys().collect()).unwrap_or_default()
}

/// The rules of a shard's part of a table. `None` if the shard has no such part.
pub(super) fn rules_of(view: &View, table: Table) -> Option<Rules> {
    let part = view.schema().table(part_name(table).as_str())?;
    Some(Rules {
        ttl_ms: part.def.options.ttl_ms,
        by_field: view.schema().layout(part).expires().is_some(),
        records_max: part.def.options.records_max,
        is_ram: part.def.copy == CopyMode::Ram,
    })
}
