//! The parts of one table on all shards, for a change of their definition. Not public API.
//!
//! Such a change takes no lock, so an interrupted one leaves nothing to clean up. It begins only while no slots move, and no slots
//! begin to move between shards whose definitions differ. A move that begins all the same can create a part with the former
//! definition, or carry records past a `clear`. Each move takes an epoch, so the change finds that out at its end, and fails.
//!
//! # Invariants
//!
//! A change of a sharded table's definition begins only after all shards have been checked.

use std::collections::BTreeMap;
use std::sync::Arc;

use tabularaft::TableName;
use tabularaft::admin::AdminClient;
use tabularaft::internal::raw::{RawTable, Shape, UntypedTable as _};
use tabularaft::schema::TableDef;

use crate::definitions::{check, lacks};
use crate::error::{ShardError, refused};
use crate::records::{Catalog, stored_name};
use crate::routing::{Route, Shard};
use crate::shards::Shards;

/// A sharded table, as all its shards had it at one epoch.
pub struct AllParts {
    shards: Shards,
    catalog: Catalog,
    table: TableName,
    /// How many fields the partition key has.
    fields: usize,
    /// In the order of the shards' names. A shard that never held slots may have none.
    pub parts: Vec<ShardPart>,
    /// The shards that hold slots and have no part.
    lacking: Vec<Arc<Shard>>,
}

/// One shard's part of a table.
pub struct ShardPart {
    shard: Arc<Shard>,
    pub(crate) table: RawTable,
    /// Whether the shard holds a slot.
    pub holds_slots: bool,
}

/// The names in the catalog.
pub struct ShardListing {
    /// The shards.
    pub shards: Vec<String>,
    /// The sharded tables, each with the number of fields of its partition key.
    pub tables: BTreeMap<String, u32>,
}

impl Shards {
    /// The shards and their tables, as any node of the home cluster knows them.
    ///
    /// # Cancel safety
    /// Safe: dropping the future changes nothing.
    #[doc(hidden)]
    pub async fn listing(&self) -> Result<ShardListing, ShardError> {
        let (catalog, _) = self.router.stored_catalog().await?;
        let shards = catalog.record.shards.keys().cloned().collect();
        Ok(ShardListing { shards, tables: catalog.record.tables })
    }

    /// The parts of a table. It needs the quorum of the home cluster and of every shard.
    ///
    /// # Cancel safety
    /// Safe: dropping the future changes nothing.
    #[doc(hidden)]
    pub async fn all_parts(&self, name: &str) -> Result<AllParts, ShardError> {
        let catalog = self.catalog().await?.record;
        let fields = *catalog.tables.get(name).ok_or_else(|| no_table(name))? as usize;

        let mut parts = Vec::new();
        let mut lacking = Vec::new();
        for Route { shard, known } in self.survey().await.all()?.answered.into_values() {
            let holds_slots = known.holding.held().next().is_some();
            let part = shard.part(name).await?;
            match part {
                Some(table) => parts.push(ShardPart { shard, table, holds_slots }),
                None if holds_slots => lacking.push(shard),
                None => {}
            }
        }
        Ok(AllParts {
            shards: self.clone(),
            catalog,
            table: name.parse().or_else(refused)?,
            fields,
            parts,
            lacking,
        })
    }
}

impl AllParts {
    /// The name of the table in the shards.
    pub fn part_name(&self) -> Result<TableName, ShardError> {
        stored_name(self.table.as_str())
    }

    /// The partition key, as this definition of the table names its fields.
    pub(crate) fn partition_key<'d>(&self, def: &'d TableDef) -> Vec<&'d str> {
        def.key.iter().take(self.fields).map(String::as_str).collect()
    }

    /// Fails if a sharded table cannot have this definition.
    pub fn check_definition(&self, def: &TableDef) -> Result<(), ShardError> {
        check(&self.table, def, &self.partition_key(def))
    }

    /// Fails if a shard with slots has no part, as after an interrupted drop.
    pub fn check_complete(&self) -> Result<(), ShardError> {
        match self.lacking.first() {
            Some(shard) => refused(lacks(shard, self.table.as_str())),
            None if self.parts.is_empty() => refused(format!(
                "no shard has a part of table {0}; restore the table, or run `store-admin shards drop-table {0}`",
                self.table
            )),
            None => Ok(()),
        }
    }

    /// Comes right before the first change: fails if slots move, or have moved since the parts were found.
    ///
    /// # Cancel safety
    /// Safe: dropping the future changes nothing.
    pub async fn check_idle(&self) -> Result<(), ShardError> {
        let now = self.shards.idle_catalog().await?;
        match self.catalog.attempt.is_none() && self.is_unmoved(&now.record) {
            true => Ok(()),
            false => Err(ShardError::Busy("the shards were changed meanwhile; try again".to_owned())),
        }
    }

    /// Comes after the last change: fails if a shard may have missed the change.
    ///
    /// # Cancel safety
    /// Safe: dropping the future changes nothing.
    pub async fn check_unmoved(&self) -> Result<(), ShardError> {
        self.check_unmoved_in(&self.shards.catalog().await?.record)
    }

    pub(crate) fn check_unmoved_in(&self, now: &Catalog) -> Result<(), ShardError> {
        match self.is_unmoved(now) {
            true => Ok(()),
            false => Err(ShardError::Busy(format!(
                "the shards or their slots were changed meanwhile, so a shard may have missed the change of table {}; \
                 end the moves with `store-admin shards wait` or `shards cancel`",
                self.table
            ))),
        }
    }

    /// Moves that are only planned do not count: their first attempt will find the changed parts.
    fn is_unmoved(&self, now: &Catalog) -> bool {
        now.epoch == self.catalog.epoch && now.clusters() == self.catalog.clusters()
    }
}

impl ShardPart {
    /// The name of the shard.
    pub fn shard_name(&self) -> &str {
        &self.shard.name
    }

    pub(crate) fn shape(&self) -> Shape {
        self.table.shape()
    }

    /// A connection to the shard, which has checked the id of its cluster.
    ///
    /// # Cancel safety
    /// Safe: dropping the future changes nothing.
    pub async fn admin(&self) -> Result<AdminClient, ShardError> {
        self.shard.admin().await
    }

    pub(crate) fn failure(&self, error: impl Into<ShardError>) -> ShardError {
        error.into().at(&self.shard.name)
    }
}

pub(crate) fn no_table(name: &str) -> ShardError {
    ShardError::Refused(format!("there is no sharded table {name}; `store-admin shards status` lists them"))
}
