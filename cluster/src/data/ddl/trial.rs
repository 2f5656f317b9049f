//! Tries a change of a layout on every record, before the leader is asked for it.

use std::sync::Arc;

use tabularaft_engine::base::progress::OnProgress;
use tabularaft_engine::base::runtime;
use tabularaft_engine::error::{TableError, WriteError};
use tabularaft_engine::rpc::message::{Answer, Call};
use tabularaft_engine::write::transform_check::Reshaping;
use tabularaft_schema::__private::{Declaration, LayoutChange, LeanSort};
use tabularaft_schema::{Layout, SchemaError, TableName, Value};
use tabularaft_store::{Effect, TableView, View};

use super::current_schema::{catch_up, refused, view_of};
use super::versions::MemberVersions;
use crate::node::shared::NodeShared;

/// How long another member may take to read a table.
const READING_MS: u64 = 3_600_000;

/// The table after a change; `None` if the change alters nothing.
pub(super) fn reshaping(
    view: &View,
    table: &TableName,
    change: &Effect,
) -> Result<Option<Reshaping>, WriteError> {
    match Reshaping::of(view.schema(), table, change) {
        Ok(Some((_, next))) => next.upgrade.check().map(|()| Some(next)).map_err(refused),
        Ok(None) => Ok(None),
        Err(SchemaError::NoSuchTable { table }) => Err(WriteError::NoSuchTable(table)),
        Err(error) => Err(refused(error)),
    }
}

/// Checks the records of this node's copy, and returns the last version that was checked.
pub(super) async fn try_here(
    node: &NodeShared,
    view: Arc<View>,
    next: Reshaping,
    on_progress: Arc<OnProgress<'static>>,
) -> Result<u64, TableError> {
    let table = &next.def.name;
    let held = view.table_named(table).filter(|copy| copy.is_ready()).cloned();
    let held = held.ok_or_else(|| {
        TableError::Copy(format!("this node holds no loaded copy of {table} whose records it could check"))
    })?;
    let checked = view.last_version();
    drop(view);
    let space = node.replica_to_write()?.store.sort_space();
    let checking = runtime::blocking(move || next.check_records(&held, &space, &*on_progress));
    checking.await.map_err(|_| WriteError::Stopped)?.map_err(WriteError::Rejected)?;
    Ok(checked)
}

/// How many records have one of these values in the field.
pub(super) async fn count_ends(
    copy: Arc<TableView>,
    field: String,
    ends: Vec<Value>,
) -> Result<u64, WriteError> {
    let counting = runtime::blocking(move || -> Result<u64, WriteError> {
        let Some((place, _)) = copy.layout().field(&field) else { return Ok(0) };
        let mut count = 0;
        for stored in copy.rows() {
            let stored = stored.map_err(refused)?;
            let record = copy.record_bytes(&stored).map_err(refused)?;
            let values = copy.layout().values(&record).map_err(refused)?;
            count += u64::from(values.get(place).is_some_and(|end| ends.contains(end)));
        }
        Ok(count)
    });
    counting.await.map_err(|_| WriteError::Stopped)?
}

/// The record type with this layout, if this node's program uses the table with it.
pub(super) fn own_type(
    node: &NodeShared,
    table: &TableName,
    layout: &Layout,
) -> Option<&'static Declaration> {
    node.record_types.in_use(table).into_iter().find(|own| own.layout.encodes_as(layout))
}

/// Has the records read by a member whose program has the type, and which holds the table.
pub(super) async fn try_elsewhere(
    node: &NodeShared,
    members: &[MemberVersions],
    change: &LayoutChange,
) -> Result<(), WriteError> {
    let replica = node.replica_to_write()?;
    let has_type =
        |member: &&MemberVersions| member.layouts.iter().flatten().any(|own| own.encodes_as(change.layout()));
    let mut readers = replica.peers.members();
    readers.retain(|reader| members.iter().filter(has_type).any(|member| member.node == reader.name));
    readers.lean_sort_by_key(|reader| {
        replica.store.view().schema().mode_on(change.table().as_str(), &reader.name).is_none()
    });
    let Some(reader) = readers.first() else { return Ok(()) };
    let why = match replica.peers.call_within(reader, &Call::TryChange(change.clone()), READING_MS).await {
        Ok(Answer::Obstacle(None)) => return Ok(()),
        Ok(Answer::Obstacle(Some(why))) => why,
        Err(error) => error.to_string(),
        Ok(_) => "it is not running".to_owned(),
    };
    Err(refused(format!("the program of {} has not read every record: {why}", reader.name)))
}

pub(crate) async fn answer(node: &NodeShared, change: LayoutChange) -> Answer {
    Answer::Obstacle(read_all(node, change).await.err().map(|error| error.to_string()))
}

async fn read_all(node: &NodeShared, change: LayoutChange) -> Result<(), TableError> {
    let table = change.table().clone();
    let own =
        own_type(node, &table, change.layout()).ok_or_else(|| refused("it no longer has the record type"))?;
    if own.reader.is_none() {
        return Ok(());
    }
    catch_up(node).await?;
    let view = view_of(node)?;
    let Some(next) = reshaping(&view, &table, &Effect::Layout(change))? else { return Ok(()) };
    try_here(node, view, Reshaping { reader: own.reader, ..next }, Arc::new(|_| {})).await.map(drop)
}
