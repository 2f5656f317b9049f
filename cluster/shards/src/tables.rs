//! Creating and opening sharded tables.

use std::future::ready;
use std::sync::Arc;

use futures::FutureExt as _;
use futures::future::select_ok;
use tabularaft::internal::raw::{RawTable, Shape, UntypedTable as _};
use tabularaft::schema::__private::Declaration;
use tabularaft::schema::{TableDef, TableKind};
use tabularaft::{Record, TableName, WriteError};

use crate::all_parts::{AllParts, no_table};
use crate::catalog_change::{Edited, Needs};
use crate::definitions::{check, lacks, open_or_create};
use crate::error::{ShardError, Steps, refused};
use crate::parts::Parts;
use crate::records::{Catalog, stored_name};
use crate::routing::{Route, Shard};
use crate::shards::Shards;
use crate::table::ShardedTable;

/// # Tables
impl Shards {
    /// Creates the table of a record type on every shard, or expands it for that type. The partition key is the first fields of
    /// the key. A new table has to wait until no slots are being moved. A type with a migration needs [`transform`](Self::transform).
    ///
    /// # Cancel safety
    /// If the future is dropped, a part may be done; the same call completes it.
    pub async fn create_table<R: Record>(&self, partition_key: &[&str]) -> Result<(), ShardError> {
        self.define(&R::declaration().def.name, Shape::of(R::declaration()), partition_key, false).await
    }

    /// The same for any shape. One that `is_stored` is that of a table, and not of a record type.
    ///
    /// # Cancel safety
    /// If the future is dropped, a part may be done; the same call completes it.
    #[doc(hidden)]
    pub async fn define(
        &self,
        name: &TableName,
        shape: Shape,
        partition_key: &[&str],
        is_stored: bool,
    ) -> Result<(), ShardError> {
        check(name, &shape.def, partition_key)?;
        let fields = partition_key.len() as u32;
        let kind = stored_kind(shape.def.kind);
        let shape = Shape {
            def: Arc::new(TableDef { name: stored_name(name.as_str())?, kind, ..(*shape.def).clone() }),
            ..shape
        };
        let steps = Steps::default();
        let defined = self
            .change_catalog(Needs::Current, &|catalog| {
                Box::pin(self.define_parts(catalog, name, &shape, fields, is_stored, &steps))
            })
            .await;
        steps.check(defined)?;
        // Also for a listed table: the call that has listed the table may have ended before this step.
        self.publish().await;
        Ok(())
    }

    /// Gives each shard its part, and lists the table.
    async fn define_parts(
        &self,
        mut catalog: Catalog,
        name: &TableName,
        shape: &Shape,
        fields: u32,
        is_stored: bool,
        steps: &Steps,
    ) -> Edited {
        let before = catalog.tables.insert(name.to_string(), fields);
        if let Some(former) =
            before.or(catalog.dropped.remove(name.as_str())).filter(|former| *former != fields)
        {
            return refused(format!(
                "the partition key of table {name} is the first {former} of its key fields, also after a drop; use another name"
            ));
        }
        if before.is_none() {
            // A mover copies the tables that it has found at its beginning.
            catalog.check_idle()?;
            self.check_unused(name.as_str()).await?;
        }
        let shards = self.survey().await.all()?.answered.into_values();
        let (holders, others): (Vec<_>, Vec<_>) =
            shards.partition(|route| route.known.holding.held().next().is_some());
        if before.is_some() {
            check_expandable(&holders, name, shape, is_stored).await?;
        }

        // A shard without slots gets the table from the mover, with the settings and the fields of all versions. It comes
        // last, in case the mover has just given it the table.
        let may_lack = before.is_some() && !(is_stored && holders.is_empty());
        for Route { shard, .. } in holders.iter().chain(&others) {
            if may_lack && shard.part(name.as_str()).await?.is_none() {
                continue;
            }
            let defined = match is_stored {
                true => create_like(shard, shape).await,
                false => shard.client.declare(&shape.def.name, shape.clone()).await.map_err(ShardError::from),
            };
            defined.map_err(|error| error.at(&shard.name))?;
            steps.note_one();
        }
        Ok((catalog, ()))
    }

    async fn check_unused(&self, table: &str) -> Result<(), ShardError> {
        for shard in self.router.shards() {
            // Another program may just have created the table, and written to it.
            if let Err(error) = shard.check_unused(table).await
                && !self.catalog().await?.record.tables.contains_key(table)
            {
                return Err(error);
            }
        }
        Ok(())
    }

    /// As [`Client::contract`](tabularaft::remote::Client::contract), on every shard. It has to wait until no slots are being moved.
    ///
    /// # Cancel safety
    /// If the future is dropped, a part may be done; the same call completes it.
    pub async fn contract<R: Record>(&self) -> Result<(), ShardError> {
        let all = self.all_parts(R::TABLE).await?;
        all.check_complete()?;
        self.table::<R>().await?.query().try_all().await?;

        let contract = |part: RawTable| async move { part.contract(Shape::of(R::declaration())).await };
        change_each_part(&all, contract).await?;
        all.check_unmoved().await.map_err(ShardError::after_earlier_steps)
    }

    /// Drops a sharded table with all its records. It has to wait until no slots are being moved.
    ///
    /// # Cancel safety
    /// If the future is dropped, a part may be done; the same call completes it.
    pub async fn drop_table(&self, name: &str) -> Result<(), ShardError> {
        let all = self.all_parts(name).await?;
        if all.parts.iter().any(|part| part.table.shape().def.options.read_only) {
            return refused(format!(
                "table {name} is read-only; run `store-admin table set {name}.sharded --read-only off` first"
            ));
        }

        // The parts first: no client may write to one that the mover does not know.
        change_each_part(&all, |part| async move { part.drop_table().await }).await?;
        self.unlist(&all, name).await.map_err(ShardError::after_earlier_steps)?;
        self.publish().await;
        Ok(())
    }

    /// Takes a table whose parts are dropped out of the catalog.
    async fn unlist(&self, all: &AllParts, name: &str) -> Result<(), ShardError> {
        let unlist = |mut catalog: Catalog| {
            all.check_unmoved_in(&catalog)?;
            if let Some(fields) = catalog.tables.remove(name) {
                catalog.dropped.insert(name.to_owned(), fields);
            }
            Ok((catalog, ()))
        };
        self.change_catalog(Needs::Current, &|catalog| Box::pin(ready(unlist(catalog)))).await.map(drop)
    }

    /// The sharded table of a record type.
    ///
    /// # Cancel safety
    /// Safe: dropping the future changes nothing.
    pub async fn table<R: Record>(&self) -> Result<ShardedTable<R>, ShardError> {
        Ok(ShardedTable::new(self.parts(R::TABLE, Some(R::declaration())).await?))
    }

    /// A sharded table in bytes.
    ///
    /// # Cancel safety
    /// Safe: dropping the future changes nothing.
    #[doc(hidden)]
    pub async fn parts(&self, name: &str, own: Option<&'static Declaration>) -> Result<Parts, ShardError> {
        let mut catalog = self.router.catalog().await?;
        if !catalog.record.tables.contains_key(name) {
            catalog = self.catalog().await?;
        }
        let Some(&fields) = catalog.record.tables.get(name) else {
            return Err(no_table(name));
        };
        let stored = stored_name(name)?;
        // Any shard with slots tells the shape.
        let mut opening = Vec::new();
        for shard in self.router.shards() {
            let stored = &stored;
            opening.push(
                async move {
                    if shard.read().await?.holding.held().next().is_none() {
                        return Err(ShardError::Busy("no shard with slots answers".to_owned()));
                    }
                    Ok(RawTable::open(&shard.client, stored, own).await)
                }
                .boxed(),
            );
        }
        let shape = select_ok(opening).await?.0?.shape();
        Ok(Parts::new(Arc::clone(&self.router), shape, fields as usize, own))
    }
}

/// Gives a shard a part like another table. A repeated `shards create-table` adds the fields and indexes that the other
/// table has gained.
async fn create_like(shard: &Shard, shape: &Shape) -> Result<(), ShardError> {
    let own = open_or_create(shard, shape).await?.shape();
    let has_indexes = shape.def.indexes.iter().all(|index| own.def.index(&index.name).is_some());
    let has_fields =
        own.layout.serves(&shape.layout) && own.layout.fit_table(&own.def, &shape.layout, &shape.def).is_ok();
    if !has_indexes || !has_fields {
        shard.client.declare(&shape.def.name, shape.clone()).await?;
    }
    Ok(())
}

/// The kind of a table's parts. Pages of an ordered table take no longer as it grows.
pub(crate) fn stored_kind(declared: TableKind) -> TableKind {
    if declared == TableKind::Set { TableKind::OrderedSet } else { declared }
}

/// Refuses what no expansion of an existing table can do, before any shard is changed.
async fn check_expandable(
    holders: &[Route],
    name: &TableName,
    wanted: &Shape,
    is_stored: bool,
) -> Result<(), ShardError> {
    for Route { shard, .. } in holders {
        match shard.part(name.as_str()).await? {
            // An empty part would hide that the shard has lost its records.
            None if is_stored => return refused(lacks(shard, name.as_str())),
            Some(part) if !is_stored && part.shape().layout.awaits_migration(&wanted.layout) => {
                return refused(format!(
                    "table {name} needs a migration in shard {}; register the migration in the nodes of every shard, and \
                     call `Shards::transform`",
                    shard.name
                ));
            }
            _ => {}
        }
    }
    Ok(())
}

/// Changes the part on one shard after the other, unless slots are being moved.
async fn change_each_part<F: Future<Output = Result<(), WriteError>>>(
    all: &AllParts,
    change: impl Fn(RawTable) -> F,
) -> Result<(), ShardError> {
    all.check_idle().await?;
    let steps = Steps::default();
    for part in &all.parts {
        let changed = change(part.table.clone()).await;
        steps.check(changed.map_err(|error| part.failure(error)))?;
        steps.note_one();
    }
    Ok(())
}
