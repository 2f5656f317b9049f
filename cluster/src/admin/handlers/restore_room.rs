//! How much more a restore may load. Its records go through the log, which no holder can refuse, so the restore has to stop in time.

use tabularaft_engine::base::concurrent::join_all;
use tabularaft_engine::base::runtime;
use tabularaft_engine::base::text::size_text;
use tabularaft_engine::replica::Replica;
use tabularaft_engine::replica::copy_report::CopyReport;
use tabularaft_engine::rpc::client::KnownMember;
use tabularaft_schema::CopyMode;

use super::response::replica;
use crate::admin::protocol::error::AdminError;
use crate::admin::protocol::table_ref::TableRef;
use crate::data::ddl::spread::{SPREAD_TIMEOUT, await_member};
use crate::node::shared::NodeShared;

/// A loaded byte takes room in the log, twice that in pages, and more in the pages that checkpoints copy.
const VOLUME_BYTES_PER_BYTE: u64 = 6;
/// Less than a batch is no use.
const ALLOWANCE_BYTES_MIN: u64 = 256 << 10;
/// Other programs may fill the volume too.
const ALLOWANCE_BYTES_MAX: u64 = 256 << 20;
const ANSWER_MS: u64 = 2_000;

/// The bytes that may be loaded before the next question. `tables` are those that are left, the present one first.
pub(super) async fn allowance(
    node: &NodeShared,
    tables: &[TableRef],
    loaded_bytes: u64,
) -> Result<u64, AdminError> {
    let replica = replica(node)?;

    let members = replica.awaited_members();
    let allowances =
        join_all(members.iter().map(|member| allowance_at(&replica, member, tables, loaded_bytes))).await;
    allowances.into_iter().try_fold(ALLOWANCE_BYTES_MAX, |least, bytes| Ok(least.min(bytes?)))
}

/// A member that is down, or whose disk has failed, takes no records now.
async fn allowance_at(
    replica: &Replica,
    member: &KnownMember,
    tables: &[TableRef],
    loaded_bytes: u64,
) -> Result<u64, AdminError> {
    let Some(table) = tables.iter().find(|table| is_on_disk_of(replica, member, table)) else {
        return Ok(u64::MAX);
    };
    if member.id != replica.node() {
        if replica.peers.presence_at(member, replica.config.patience_ms(ANSWER_MS)).await.is_none() {
            return Ok(u64::MAX);
        }
        // A holder that lags has yet to write what was loaded so far.
        let index = replica.store.view().applied_index();
        runtime::within(replica.config.patience(SPREAD_TIMEOUT), await_member(replica, member, index)).await;
    }

    let report = CopyReport::ask(replica, member, table.id).await.unwrap_or_default();
    let Some(room) = report.room().filter(|_| !report.has_disk_fault) else { return Ok(u64::MAX) };

    let allowed_bytes = room.spare_bytes(loaded_bytes) / VOLUME_BYTES_PER_BYTE;
    if allowed_bytes >= ALLOWANCE_BYTES_MIN || tables.first() != Some(table) {
        return Ok(allowed_bytes.max(ALLOWANCE_BYTES_MIN));
    }

    Err(AdminError::refused(format!(
        "table {} does not fit on {}: the volume has only {} left, which the node keeps free for its other tables; free some \
         space there, or run `store-admin node compact` on that node, and then repeat the restore",
        table.name,
        member.name,
        size_text(report.disk_free_bytes.unwrap_or(0))
    )))
}

fn is_on_disk_of(replica: &Replica, member: &KnownMember, table: &TableRef) -> bool {
    let view = replica.store.view();
    view.schema()
        .table_by_id(table.id)
        .and_then(|table| table.mode_on(&member.name))
        .is_some_and(CopyMode::is_on_disk)
}
