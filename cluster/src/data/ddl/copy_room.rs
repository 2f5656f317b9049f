//! Refuses a copy that does not fit on its node's volume, before the schema asks for the copy.

use std::sync::Arc;

use futures::future::join_all;
use serde::Deserialize;
use tabularaft_schema::{CopyMode, TableId, TableName};

use crate::engine::error::TableError;
use crate::engine::replica::Replica;
use crate::engine::replica::copy_sources::Source;
use crate::engine::rpc::client::KnownMember;
use crate::engine::rpc::message::{Answer, Call};
use crate::engine::transfer::room::Room;

const ANSWER_MS: u64 = 1_000;

/// The part of a member's details that is needed here.
#[derive(Deserialize)]
struct ReportedVolume {
    disk_free_bytes: Option<u64>,
}

/// Checks that every member that holds the table can hold it in this mode.
pub(crate) async fn check_holders(
    replica: &Replica,
    table: &TableName,
    mode: CopyMode,
) -> Result<(), TableError> {
    let mut holders = replica.peers.members();
    holders.retain(|member| replica.store.read().schema().mode_on(table.as_str(), &member.name).is_some());
    check(replica, table, mode, &holders).await
}

/// Checks that each of the members can hold the table in this mode. A member that does not answer is not refused.
pub(super) async fn check(
    replica: &Replica,
    table: &TableName,
    mode: CopyMode,
    members: &[KnownMember],
) -> Result<(), TableError> {
    let schema = Arc::clone(replica.store.view().schema());
    let table = schema.table(table.as_str()).filter(|table| !table.def.options.local_content);
    let Some(table) = table.filter(|_| mode.is_on_disk()) else { return Ok(()) };
    let Some((records, bytes)) = size(replica, table.id).await else { return Ok(()) };

    let rooms = join_all(members.iter().map(|member| room_on(replica, member, table.id))).await;
    for (member, room) in members.iter().zip(rooms) {
        if let Some(Err(no_room)) = room.map(|mut room| room.take(&schema, table, mode, records, bytes)) {
            return Err(TableError::Copy(format!("the copy does not fit on {}: {no_room}", member.name)));
        }
    }
    Ok(())
}

/// The table's records and bytes, by this node's copy or by that of another member.
async fn size(replica: &Replica, table: TableId) -> Option<(u64, u64)> {
    let own = replica
        .store
        .view()
        .table(table)
        .filter(|copy| copy.is_ready())
        .map(|copy| (copy.len(), copy.payload_bytes()));
    if own.is_some() {
        return own;
    }
    Source::ask_all(replica).await.iter().filter_map(|source| source.size_of(table)).max()
}

/// `None` if the member has the table on disk already, is copying the table there, or does not answer.
async fn room_on(replica: &Replica, member: &KnownMember, table: TableId) -> Option<Room> {
    let description = Source::ask(replica, member.clone()).await.description?;
    let held = description.tables.iter().find(|held| held.id == table && held.mode.is_on_disk());
    if held.is_some_and(|held| !held.loading || held.progress.is_some()) {
        return None;
    }

    let answer =
        replica.peers.call_within(&member.address, &Call::Details, replica.config.patience_ms(ANSWER_MS));
    let Ok(Answer::Details { json, .. }) = answer.await else { return None };
    let volume: ReportedVolume = serde_json::from_str(&json).ok()?;
    Some(Room::of_free_bytes(volume.disk_free_bytes))
}
