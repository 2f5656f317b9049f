//! Finds the table that a request names.

use std::sync::Arc;

use tabularaft_engine::replica::Replica;
use tabularaft_schema::{Table, TableName};
use tabularaft_store::View;

use crate::data::events::ClusterPosition;
use crate::remote::failure::Failure;
use crate::remote::message::{Opened, Outcome};
use crate::remote::seen::Seen;
use crate::remote::shape::{Known, Shape};

/// Where a request comes from.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Origin {
    ThisNode,
    Elsewhere,
}

pub(in crate::remote) fn seen(view: &View) -> Seen {
    Seen::from_position(ClusterPosition::new(view.system(), view.applied()))
}

/// The table, if it has the shape in which the sender knows it.
pub(super) fn table_of(view: &View, known: Known, origin: Origin) -> Result<&Arc<Table>, Failure> {
    let table = view
        .schema()
        .table_by_id(known.id)
        .filter(|table| known_as(view, table) == known)
        .ok_or(Failure::Stale)?;
    if table.def.options.local_content && origin == Origin::Elsewhere {
        return Err(Failure::invalid(format!(
            "table {} has local content, so only a member can use it",
            table.def.name
        )));
    }
    Ok(table)
}

fn known_as(view: &View, table: &Table) -> Known {
    Known { cluster: seen(view).cluster, id: table.id, version: table.def.shape.version }
}

/// The table that was known, or else the table of this name.
pub(super) fn to_open<'v>(view: &'v View, name: &TableName, known: Option<Known>) -> Option<&'v Arc<Table>> {
    let schema = view.schema();
    let same = known
        .filter(|known| known.cluster == seen(view).cluster)
        .and_then(|known| schema.table_by_id(known.id));
    same.or_else(|| schema.table(name.as_str()))
}

pub(super) fn open(replica: &Replica, name: &TableName, known: Option<Known>) -> Result<Outcome, Failure> {
    let view = replica.store.view();
    let schema = view.schema();
    let table = to_open(&view, name, known).ok_or_else(|| Failure::NoSuchTable(name.clone()))?;
    Ok(Outcome::Opened(Opened {
        known: known_as(&view, table),
        shape: Shape { def: Arc::clone(&table.def), layout: schema.layout(table) },
        records_max: replica.config.transaction_records_max,
        bytes_max: replica.config.transaction_bytes_max,
    }))
}
