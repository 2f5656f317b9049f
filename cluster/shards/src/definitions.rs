//! Which definitions a sharded table may have, and whether its shards agree on them.

use std::collections::{BTreeMap, BTreeSet};

use tabularaft::internal::raw::{self, RawTable, Shape, UntypedTable as _};
use tabularaft::schema::__private::Property;
use tabularaft::schema::{Difference, TableDef};
use tabularaft::{ReadError, TableName};

use crate::error::{ShardError, refused};
use crate::inventory::Inventory;
use crate::routing::Shard;

/// Compares the parts of each table with the first part that was seen.
#[derive(Default)]
pub(crate) struct Definitions {
    first_parts: BTreeMap<String, SeenPart>,
    inventories: BTreeMap<String, Inventory>,
}

#[derive(Clone)]
struct SeenPart {
    shard: String,
    shape: Shape,
    is_on_disks: Option<bool>,
}

impl Definitions {
    /// What is wrong with a shard's part of a table. A shard without slots need not have the part.
    pub(crate) async fn fault(
        &mut self,
        shard: &Shard,
        holds_slots: bool,
        table: &str,
        fields: usize,
    ) -> Result<Option<String>, ShardError> {
        let Some(part) = shard.part(table).await? else {
            return Ok(holds_slots.then(|| lacks(shard, table)));
        };
        let shape = part.shape();
        let partition_key: Vec<_> = shape.def.key.iter().take(fields).map(String::as_str).collect();
        if let Err(why) = check(&shape.def.name, &shape.def, &partition_key) {
            return Ok(Some(format!("in shard {} {why}", shard.name)));
        }

        let is_on_disks = self.is_on_disks(shard, &shape.def.name).await?;
        let seen = SeenPart { shard: shard.name.clone(), shape, is_on_disks };
        let first = self.first_parts.entry(table.to_owned()).or_insert_with(|| seen.clone());
        if let Some(why) = disagreement(table, (&first.shard, &first.shape), (&seen.shard, &seen.shape)) {
            return Ok(Some(why));
        }
        Ok(match (first.is_on_disks, seen.is_on_disks) {
            (Some(true), Some(false)) => Some(less_durable(table, &first.shard, &seen.shard)),
            (Some(false), Some(true)) => Some(less_durable(table, &seen.shard, &first.shard)),
            _ => None,
        })
    }

    async fn is_on_disks(&mut self, shard: &Shard, part: &TableName) -> Result<Option<bool>, ShardError> {
        if !self.inventories.contains_key(&shard.name) {
            let inventory = Inventory::of(shard).await?;
            self.inventories.insert(shard.name.clone(), inventory);
        }
        Ok(self.inventories.get(&shard.name).and_then(|inventory| inventory.is_on_disks(part.as_str())))
    }
}

/// For a shard that holds slots, and has no part of the table.
pub(crate) fn lacks(shard: &Shard, table: &str) -> String {
    format!(
        "shard {} lacks table {table}; restore it, or run `store-admin shards drop-table {table}`",
        shard.name
    )
}

/// For two shards that define a table alike, of which only the first would keep the records through a restart.
pub(crate) fn less_durable(table: &str, on_disks: &str, in_memory: &str) -> String {
    format!(
        "a majority of the voters has table {table} on disk in shard {on_disks}, but not in shard {in_memory}; give the \
         voters of {in_memory} data directories if they have none, and run `store-admin table set {table}.sharded --copy disc`"
    )
}

/// Why two parts of a table are not alike, with the way out. Each side is the name of a shard and the shape of its part.
pub(crate) fn disagreement(table: &str, ours: (&str, &Shape), theirs: (&str, &Shape)) -> Option<String> {
    let differences = differences(ours.1, theirs.1);
    if differences.is_empty() {
        return None;
    }

    let (here, there) = (ours.0, theirs.0);
    let topics: BTreeSet<_> = differences.iter().map(topic).collect();
    let details: Vec<_> = differences
        .iter()
        .map(|it| format!("{} is {} in {here} and {} in {there}", it.field, it.ours, it.theirs))
        .collect();
    Some(format!(
        "table {table} has different {} in the shards {here} and {there}: {}; cancel any move, and make the change on all shards with \
         `store-admin table` or `index` and the name {table}.sharded, or with `Shards::create_table` or `transform` in the program; or \
         run `store-admin table drop {}` at a shard without slots",
        Vec::from_iter(topics).join(" and "),
        details.join(", "),
        ours.1.def.name
    ))
}

fn topic(difference: &Difference) -> &'static str {
    match difference.property() {
        Some(Property::Copy) => "copy modes",
        Some(Property::Option("ttl_ms")) => "times to live",
        Some(Property::Kind | Property::Key) => "keys",
        Some(Property::Index(_)) => "indexes",
        Some(Property::Option(_)) => "options",
        _ => "fields",
    }
}

/// The one comparison of two parts: the kind, the key, the fields, the record version, the copy mode, the expiry, the limits,
/// the indexes and where those are stored. If it finds nothing, both parts give a record the same bytes, and keep that record equally long.
pub(crate) fn differences(ours: &Shape, theirs: &Shape) -> Vec<Difference> {
    let mut all = comparable(ours).differences(&comparable(theirs));
    let their_properties = layout_properties(theirs);
    for (field, our_value) in layout_properties(ours) {
        // A field that one side lacks is listed already.
        let Some(their_value) = their_properties.get(&field) else { continue };
        if our_value != *their_value && all.iter().all(|known| known.field != field) {
            all.push(Difference { field, ours: our_value, theirs: their_value.clone() });
        }
    }

    if all.is_empty() && !ours.layout.encodes_as(&theirs.layout) {
        let field = "the structure of an enum".to_owned();
        all.push(Difference { field, ours: "one".to_owned(), theirs: "another".to_owned() });
    }
    all
}

/// Without the load order, and without the stored version, which counts the rewrites of one cluster.
fn comparable(Shape { def, layout }: &Shape) -> TableDef {
    let mut def = TableDef { shape: layout.shape(layout.version()), ..TableDef::clone(def) };
    def.options.load_order = 0;
    def
}

/// What only the layout says. Shards may run at different feature levels, so the details of the later levels are left out.
/// So is the oldest record version: it decides which programs a shard serves, and changes no record.
fn layout_properties(Shape { layout, .. }: &Shape) -> BTreeMap<String, String> {
    let mut properties = BTreeMap::from([(
        "the field of the expiry".to_owned(),
        layout.expires().unwrap_or("none").to_owned(),
    )]);
    // Slots that move to a shard without the option could fill its memory.
    properties.insert(Property::Option("stored_indexes").to_string(), layout.stores_indexes().to_string());
    for field in layout.without_details().fields() {
        properties.insert(Property::Field(&field.name).to_string(), field.of.to_string());
    }
    properties
}

/// A shard's part as it is, or else a new part in this shape. At a shard with slots, a new part would hide the loss of the
/// former part: the caller must rule that out.
pub(crate) async fn open_or_create(shard: &Shard, shape: &Shape) -> Result<RawTable, ShardError> {
    let name = &shape.def.name;
    match RawTable::open(&shard.client, name, None).await {
        Err(ReadError::NoSuchTable(_)) => raw::create(&shard.client, shape.clone()).await?,
        opened => return Ok(opened?),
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
