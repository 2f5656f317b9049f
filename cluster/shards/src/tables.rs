//! Creating and opening sharded tables.

use std::sync::Arc;

use futures::FutureExt as _;
use futures::future::select_ok;
use tabularaft::remote::raw::{self, RawTable, Shape};
use tabularaft::schema::__private::Declaration;
use tabularaft::schema::{TableDef, TableKind};
use tabularaft::{ReadError, Record, TableName};

use crate::error::{ShardError, refused};
use crate::parts::Parts;
use crate::records::stored_name;
use crate::routing::Shard;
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
        loop {
            let mut catalog = self.catalog().await?;
            let before = catalog.record.tables.insert(name.to_string(), fields);
            match before {
                // A mover copies the tables that it has found at its beginning.
                None => catalog.record.check_idle()?,
                Some(before) if before != fields => {
                    return refused(format!(
                        "the partition key of table {name} is the first {before} of its key fields, and never changes"
                    ));
                }
                Some(_) => {}
            }
            for shard in self.router.shards() {
                let defined = async {
                    if is_stored {
                        return adopt(&shard, &shape).await.map(drop);
                    }
                    // A new shard gets the table from the mover, with the fields of all versions.
                    if before.is_some()
                        && matches!(
                            RawTable::open(&shard.client, &shape.def.name, None).await,
                            Err(ReadError::NoSuchTable(_))
                        )
                    {
                        return Ok(());
                    }
                    Ok(shard.client.declare(&shape.def.name, shape.clone()).await?)
                };
                defined.await.map_err(|error| error.at(&shard.name))?;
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
            return refused(format!(
                "there is no sharded table {name}; `store-admin shards status` lists them"
            ));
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

/// Makes sure that a shard can hold the records of a table of another cluster.
pub(crate) async fn adopt(shard: &Shard, shape: &Shape) -> Result<RawTable, ShardError> {
    let name = &shape.def.name;
    let has_indexes =
        |own: &Shape| shape.def.indexes.iter().all(|index| own.def.index(&index.name).is_some());
    let fits = |own: Shape| {
        has_indexes(&own)
            && own.layout.serves(&shape.layout)
            && own.layout.fit_table(&own.def, &shape.layout, &shape.def).is_ok()
    };
    match RawTable::open(&shard.client, name, None).await {
        Ok(table) if fits(table.shape()) => return Ok(table),
        Ok(_) => shard.client.declare(name, shape.clone()).await?,
        Err(ReadError::NoSuchTable(_)) => raw::create(&shard.client, shape.clone()).await?,
        Err(error) => return Err(error.into()),
    }
    Ok(RawTable::open(&shard.client, name, None).await?)
}

fn check(name: &TableName, def: &TableDef, partition_key: &[&str]) -> Result<(), ShardError> {
    if def.options.owned || def.options.local_content {
        return refused(format!(
            "table {name} is owned or has local content, so its records belong to nodes and cannot move between shards"
        ));
    }
    if partition_key.is_empty()
        || def.key.get(..partition_key.len()).is_none_or(|first| first != partition_key)
    {
        return refused(format!(
            "the partition key of table {name} must be one or more of the first fields of its key, which are {}",
            def.key.join(", ")
        ));
    }
    for index in def.indexes.iter().filter(|index| index.unique) {
        if !partition_key.iter().all(|field| index.on.paths().iter().any(|path| path == field)) {
            return refused(format!(
                "the unique index {} of table {name} lacks the partition key, and no shard sees the values of the others; add {} to its fields",
                index.name,
                partition_key.join(", ")
            ));
        }
    }
    Ok(())
}
