//! What a node knows of sharded tables, which the crate `tabularaft-shards` keeps in ordinary tables.

use std::borrow::Cow;

use serde_json::Value as Json;
use tabularaft_schema::__private::shard_tables::{self, CATALOG, HOLDING, PART_SUFFIX};
use tabularaft_schema::{Schema, TableDef, TableKind, TableName};
use tabularaft_store::View;

/// Tells a sharded table from an ordinary table of the same name, on the command line.
const SHARDED_SUFFIX: &str = ".sharded";

/// Whether the name is that of a sharded table, and of no ordinary table. The home cluster and each shard with a part can tell.
pub(crate) fn is_sharded(view: &View, name: &TableName) -> bool {
    let schema = view.schema();
    if schema.table(name.as_str()).is_some() {
        return false;
    }

    let has_part = schema.table(HOLDING).is_some() && schema.table(&part_name(name)).is_some();
    has_part || is_taken_by_sharded(view, name)
}

/// Whether this cluster is the home of a sharded table of that name, and has no ordinary table of that name.
pub(crate) fn is_taken_by_sharded(view: &View, name: &TableName) -> bool {
    view.schema().table(name.as_str()).is_none()
        && catalog(view).is_some_and(|catalog| is_listed(&catalog, plain_name(name)))
}

/// Whether the table is a shard's part of a sharded table.
pub(crate) fn is_part(schema: &Schema, table: &TableName) -> bool {
    table.ends_with(PART_SUFFIX) && schema.table(HOLDING).is_some()
}

/// Whether the table is a part, or says who holds the slots.
pub(crate) fn is_of_shards(schema: &Schema, table: &TableName) -> bool {
    is_part(schema, table) || shard_tables::ALL.contains(&table.as_str())
}

/// Why a command may not write records to a part.
pub(crate) fn why_part_is_closed(part: &TableName) -> String {
    let table = part.strip_suffix(PART_SUFFIX).unwrap_or(part);
    format!(
        "it is one shard's part of a sharded table, where no reader would find the records of other slots; run the \
         command at the home, for the table {table}{SHARDED_SUFFIX}"
    )
}

/// The name under which each shard stores its part of a sharded table.
pub(crate) fn part_name(name: &TableName) -> String {
    format!("{}{PART_SUFFIX}", plain_name(name))
}

/// What a caller is told who asks for a sharded table through HTTP.
pub(crate) fn not_over_http(name: &TableName) -> String {
    format!(
        "table {name} is sharded, and HTTP does not serve sharded tables; use the crate `tabularaft-shards`, or \
         `store-admin --node HOST:PORT` at the home cluster, with the cluster's secret"
    )
}

/// A record type's definition as it applies to the `present` table. A shard stores a set as an ordered set.
pub(crate) fn declared_for<'d>(declared: &'d TableDef, present: &TableDef) -> Cow<'d, TableDef> {
    let is_ordered_part = present.kind == TableKind::OrderedSet && present.name.ends_with(PART_SUFFIX);
    match is_ordered_part && declared.kind == TableKind::Set {
        true => Cow::Owned(TableDef { kind: TableKind::OrderedSet, ..declared.clone() }),
        false => Cow::Borrowed(declared),
    }
}

fn plain_name(name: &TableName) -> &str {
    name.as_str().strip_suffix(SHARDED_SUFFIX).unwrap_or(name.as_str())
}

/// The one record of the catalog; `None` if this node holds no readable copy.
fn catalog(view: &View) -> Option<Json> {
    let copy = view.table(view.schema().table(CATALOG)?.id)?;
    let stored = copy.rows().next()?.ok()?;
    let record = copy.record_bytes(&stored).ok()?;
    copy.layout().to_json(&record).ok()
}

fn is_listed(catalog: &Json, table: &str) -> bool {
    catalog.get("tables").is_some_and(|tables| tables.get(table).is_some())
}
