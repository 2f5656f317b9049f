//! Creating and opening sharded tables.

use std::sync::Arc;

use futures::FutureExt as _;
use futures::future::select_ok;
use tabularaft::remote::raw::{RawTable, Shape, UntypedTable as _};
use tabularaft::schema::__private::Declaration;
use tabularaft::schema::{TableDef, TableKind};
use tabularaft::{Record, TableName, WriteError};

use crate::definitions::{adopt, check};
use crate::error::{ShardError, Steps, refused};
use crate::parts::Parts;
use crate::records::stored_name;
use crate::shards::Shards;
use crate::table::ShardedTable;

/// # Tables
impl Shards {
    /// Creates the table of a record type on every shard, or expands it for that type. The partition key is the first fields of
    /// the key. A new table has to wait until no slots are being moved.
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
        // Pages of an ordered table take no longer as it grows.
        let kind = if shape.def.kind == TableKind::Set { TableKind::OrderedSet } else { shape.def.kind };
        let shape = Shape {
            def: Arc::new(TableDef { name: stored_name(name.as_str())?, kind, ..(*shape.def).clone() }),
            ..shape
        };
        let mut steps = Steps::default();
        let defined = self.define_parts(name, &shape, fields, is_stored, &mut steps).await;
        steps.check(defined)
    }

    async fn define_parts(
        &self,
        name: &TableName,
        shape: &Shape,
        fields: u32,
        is_stored: bool,
        steps: &mut Steps,
    ) -> Result<(), ShardError> {
        loop {
            let mut catalog = self.catalog().await?;
            let before = catalog.record.tables.insert(name.to_string(), fields);
            if let Some(former) =
                before.or(catalog.record.dropped.remove(name.as_str())).filter(|former| *former != fields)
            {
                return refused(format!(
                    "the partition key of table {name} is the first {former} of its key fields, also after a drop; use another name"
                ));
            }
            if before.is_none() {
                // A mover copies the tables that it has found at its beginning.
                catalog.record.check_idle()?;
                self.check_unused(name.as_str()).await?;
            }
            for shard in self.router.shards() {
                let defined = async {
                    if is_stored {
                        return adopt(&shard, shape).await.map(drop);
                    }
                    // A new shard gets the table from the mover, with the fields of all versions.
                    if before.is_some() && shard.part(name.as_str()).await?.is_none() {
                        return Ok(());
                    }
                    Ok(shard.client.declare(&shape.def.name, shape.clone()).await?)
                };
                defined.await.map_err(|error| error.at(&shard.name))?;
                steps.note_one();
            }
            if before.is_some() {
                return Ok(());
            }
            match self.save(&catalog).await {
                Err(ShardError::Busy(_)) => {}
                saved => return saved,
            }
        }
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
        self.table::<R>().await?.query().try_all().await?;
        self.idle_catalog().await?;
        let contract = |part: RawTable| async move { part.contract(Shape::of(R::declaration())).await };
        self.change_each_part(R::TABLE, contract).await
    }

    /// Drops a sharded table with all its records. It has to wait until no slots are being moved.
    ///
    /// # Cancel safety
    /// If the future is dropped, a part may be done; the same call completes it.
    pub async fn drop_table(&self, name: &str) -> Result<(), ShardError> {
        let mut catalog = self.idle_catalog().await?;
        let fields = catalog.record.tables.remove(name).ok_or_else(|| no_table(name))?;
        catalog.record.dropped.insert(name.to_owned(), fields);
        // The parts first: no client may write to one that the mover does not know.
        self.change_each_part(name, |part| async move { part.drop_table().await }).await?;
        self.save(&catalog).await.map_err(ShardError::after_earlier_steps)
    }

    /// Changes the table's part on one shard after the other.
    async fn change_each_part<F: Future<Output = Result<(), WriteError>>>(
        &self,
        table: &str,
        change: impl Fn(RawTable) -> F,
    ) -> Result<(), ShardError> {
        let mut steps = Steps::default();
        for shard in self.router.shards() {
            let Some(part) = steps.check(shard.part(table).await)? else { continue };
            let changed = change(part).await;
            steps.check(changed.map_err(|error| ShardError::from(error).at(&shard.name)))?;
            steps.note_one();
        }
        Ok(())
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

fn no_table(name: &str) -> ShardError {
    ShardError::Refused(format!("there is no sharded table {name}; `store-admin shards status` lists them"))
}
