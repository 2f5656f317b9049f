//! Which definitions a sharded table may have, and whether its shards agree on them.

use std::collections::BTreeMap;

use tabularaft::remote::raw::{self, RawTable, Shape, UntypedTable as _};
use tabularaft::schema::TableDef;
use tabularaft::{ReadError, TableName};

use crate::error::{ShardError, refused};
use crate::routing::Shard;

/// The first shard that was seen with each table, and its shape there.
#[derive(Default)]
pub(crate) struct Definitions(BTreeMap<String, (String, Shape)>);

impl Definitions {
    /// What is wrong with the table on a shard that holds slots.
    pub(crate) async fn fault(
        &mut self,
        shard: &Shard,
        table: &str,
        fields: usize,
    ) -> Result<Option<String>, ShardError> {
        let name = &shard.name;
        let Some(part) = shard.part(table).await? else { return Ok(Some(lacks(shard, table))) };
        let Shape { def, layout } = part.shape();
        let partition_key: Vec<_> = def.key.iter().take(fields).map(String::as_str).collect();
        if let Err(why) = check(&def.name, &def, &partition_key) {
            return Ok(Some(format!("in shard {name} {why}")));
        }
        let (other, first) = self.0.entry(table.to_owned()).or_insert_with(|| (name.clone(), part.shape()));
        let alike = [
            ("fields", layout.encodes_as(&first.layout)),
            ("indexes", has_indexes(&def, &first.def) && has_indexes(&first.def, &def)),
            ("times to live", def.options.ttl_ms == first.def.options.ttl_ms),
        ];
        let differing = alike.into_iter().find(|(_, is_alike)| !is_alike);
        Ok(differing.map(|(what, _)| {
            format!("table {} has different {what} in the shards {other} and {name}", def.name)
        }))
    }
}

fn lacks(shard: &Shard, table: &str) -> String {
    format!(
        "shard {} lacks table {table}; restore it, or run `store-admin shards drop-table {table}`",
        shard.name
    )
}

fn has_indexes(def: &TableDef, of: &TableDef) -> bool {
    of.indexes.iter().all(|index| def.index(&index.name).is_some())
}

/// The source's part of a table, if its records can be moved to the target.
pub(crate) async fn movable(source: &Shard, target: &Shard, table: &str) -> Result<RawTable, ShardError> {
    let Some(part) = source.part(table).await? else { return refused(lacks(source, table)) };
    let here = part.shape().def;
    let there = target.part(table).await?.as_ref().unwrap_or(&part).shape().def;
    let why = if here.options.read_only || there.options.read_only {
        "is read-only"
    } else if here.options.ttl_ms != there.options.ttl_ms {
        "has different times to live"
    } else {
        return Ok(part);
    };
    refused(format!(
        "no slot moves from {} to {} while table {} {why} there; change that with `store-admin table set`",
        source.name, target.name, here.name
    ))
}

/// Makes sure that a shard can hold the records of a table of another cluster.
pub(crate) async fn adopt(shard: &Shard, shape: &Shape) -> Result<RawTable, ShardError> {
    let name = &shape.def.name;

    let fits = |own: Shape| {
        has_indexes(&own.def, &shape.def)
            && own.layout.serves(&shape.layout)
            && own.layout.fit_table(&own.def, &shape.layout, &shape.def).is_ok()
    };
    match RawTable::open(&shard.client, name, None).await {
        Ok(table) if fits(table.shape()) => return Ok(table),
        Ok(_) => shard.client.declare(name, shape.clone()).await?,
        Err(ReadError::NoSuchTable(_)) => raw::create(&shard.client, shape.clone()).await?,
        Err(error) => return Err(error.into()),
    }
    RawTable::open(&shard.client, name, None)
        .await
        .map_err(|error| ShardError::from(error).after_earlier_steps())
}

pub(crate) fn check(name: &TableName, def: &TableDef, partition_key: &[&str]) -> Result<(), ShardError> {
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
