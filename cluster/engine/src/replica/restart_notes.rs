//! Notes the tables that restart empty, so that the scheduled backups can tell a loss from a drained queue.

use tabularaft_schema::__private::shard_tables;
use tabularaft_schema::{Record as _, SchemaChange, Table};

use super::Replica;
use crate::error::WriteError;
use crate::system::backup_record::BackupRecord;
use crate::system::op::SystemOp;
use crate::system::table_facts::RestartedTable;
use crate::write::{Op, Request};

/// A cluster with one of these tables takes scheduled backups, or is a shard, which its home may back up.
const SIGNS_OF_BACKUPS: [&str; 2] = [BackupRecord::TABLE, shard_tables::HOLDING];

pub(super) async fn note_restarts(replica: &Replica, tables: &[&Table]) -> Result<(), WriteError> {
    let view = replica.store.view();
    let is_backed_up = SIGNS_OF_BACKUPS.iter().any(|name| view.schema().table(name).is_some());
    let has_notes = view.schema().table(RestartedTable::TABLE).is_some();
    let log_index = view.applied_index().0;
    drop(view);

    let restorable =
        tables.iter().filter(|it| !it.def.options.owned && it.def.name.check_not_reserved().is_ok());
    let notes = restorable.map(|table| RestartedTable { name: table.def.name.to_string(), log_index });
    let ops: Vec<Op> = notes.map(|note| Op::System(SystemOp::put(&note))).collect();
    if !is_backed_up || ops.is_empty() {
        return Ok(());
    }

    if !has_notes {
        let create = SchemaChange::from(RestartedTable::table_def());
        replica.write_as_leader(Request::one(Op::Schema(create))).await?;
    }
    replica.write_as_leader(Request::transaction(Vec::new(), ops, None)).await.map(drop)
}
