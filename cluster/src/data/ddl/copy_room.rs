//! Refuses a copy that does not fit on its node's volume, before the schema asks for the copy.

use std::sync::Arc;

use futures::future::join_all;
use serde::Deserialize;
use tabularaft_schema::{CopyMode, TableId, TableName, TableOption};

use crate::engine::error::TableError;
use crate::engine::replica::Replica;
use crate::engine::replica::copy_sources::Source;
use crate::engine::rpc::client::KnownMember;
use crate::engine::rpc::message::{Answer, Call};
use crate::engine::transfer::room::{CopySize, Room};

const ANSWER_MS: u64 = 1_000;

struct MemberVolume {
    room: Room,
    /// The mode in which the member has the table now.
    loaded_in: Option<CopyMode>,
}

/// The part of a member's details that is needed here.
#[derive(Deserialize)]
struct ReportedVolume {
    disk_free_bytes: Option<u64>,
}

/// Checks that every member that holds the table can hold it in this mode, and with these options.
pub(crate) async fn check_holders(
    replica: &Replica,
    table: &TableName,
    mode: CopyMode,
    options: &[TableOption],
) -> Result<(), TableError> {
    let mut holders = replica.peers.members();
    holders.retain(|member| replica.store.read().schema().mode_on(table.as_str(), &member.name).is_some());
    check(replica, table, mode, options, &holders).await
}

/// As [`check_holders`], for these members. A member that does not answer is not refused.
pub(super) async fn check(
    replica: &Replica,
    name: &TableName,
    mode: CopyMode,
    options: &[TableOption],
    members: &[KnownMember],
) -> Result<(), TableError> {
    let schema = Arc::clone(replica.store.view().schema());
    let table = schema.table(name.as_str()).filter(|table| !table.def.options.local_content);
    let Some(table) = table.filter(|_| mode.is_on_disk()) else { return Ok(()) };
    let Some((records, bytes)) = size(replica, table.id).await else { return Ok(()) };

    let stores_indexes = schema.layout(table).stores_indexes();
    let present = CopySize { def: &table.def, stores_indexes, mode, records, bytes };
    let wanted =
        CopySize { stores_indexes: stored_indexes_set_by(options).unwrap_or(stores_indexes), ..present };

    let volumes = join_all(members.iter().map(|member| volume_of(replica, member, table.id))).await;
    for (member, volume) in members.iter().zip(volumes) {
        let Some(MemberVolume { mut room, loaded_in }) = volume else { continue };
        let taken_bytes = loaded_in.map_or(0, |mode| CopySize { mode, ..present }.on_disk());
        if let Err(no_room) = room.take(name, wanted.on_disk().saturating_sub(taken_bytes)) {
            return Err(TableError::Copy(format!("the copy does not fit on {}: {no_room}", member.name)));
        }
    }
    Ok(())
}

/// Whether the options switch stored indexes on or off.
pub(super) fn stored_indexes_set_by(options: &[TableOption]) -> Option<bool> {
    options.iter().rev().find_map(|option| match option {
        TableOption::StoredIndexes(is_on) => Some(*is_on),
        _ => None,
    })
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

/// `None` if the member is copying the table to its disk already, or does not answer.
async fn volume_of(replica: &Replica, member: &KnownMember, table: TableId) -> Option<MemberVolume> {
    let description = Source::ask(replica, member.clone()).await.description?;
    let held = description.tables.iter().find(|held| held.id == table);
    if held.is_some_and(|held| held.mode.is_on_disk() && held.loading && held.progress.is_some()) {
        return None;
    }
    let loaded_in = held.filter(|held| !held.loading).map(|held| held.mode);

    let answer =
        replica.peers.call_within(&member.address, &Call::Details, replica.config.patience_ms(ANSWER_MS));
    let Ok(Answer::Details { json, .. }) = answer.await else { return None };
    let reported: ReportedVolume = serde_json::from_str(&json).ok()?;
    Some(MemberVolume { room: Room::of_free_bytes(reported.disk_free_bytes), loaded_in })
}
