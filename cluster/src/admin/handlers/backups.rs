//! Backups by administrative request: a held view is sent part by part. Also the requests that complete a restore:
//! content digests and the swap of table names.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use parking_lot::Mutex;
use tabularaft_engine::base::runtime;
use tabularaft_engine::error::WriteError;
use tabularaft_engine::replica::Replica;
use tabularaft_engine::rpc::message::{Answer, Call};
use tabularaft_engine::transfer::stride::Stride;
use tabularaft_engine::write::{Guard, Op, Request};
use tabularaft_schema::__private::LeanCollect;
use tabularaft_schema::{CopyMode, NodeName, Record, SchemaChange, TableId, TableName};
use tabularaft_store::{BackupError, BackupHeader, BackupPart, BackupSource, StoreError, View};

use super::records;
use super::response::{replica, same_table};
use crate::admin::AdminError;
use crate::admin::backup::counters::with_counters;
use crate::admin::protocol::{AdminReply, AdminRequest, AdminResult, ReadMode, TableRef, TableSwap};
use crate::admin::state::HeldBackup;
use crate::data::ddl::current_schema::catch_up;
use crate::data::ddl::sequence::Counter;
use crate::node::shared::NodeShared;

/// The approximate size of one part, unless the client is far away.
pub(crate) const PART_BYTES: usize = 1 << 20;
/// How long the leader may take to read a table for its digest.
const DIGEST_TIMEOUT: Duration = Duration::from_secs(600);
/// The way out when a backup is refused because this node lacks the records of a table.
const SAVING_OTHER_TABLES: &str = "to save the other tables now, name each table with `--table`; `store-admin cluster \
                                   status` shows which tables are ready at this node";

pub(crate) fn header_of(view: &View, cluster_name: &str, node: &NodeName) -> BackupHeader {
    let system = view.system();
    BackupHeader {
        cluster_name: cluster_name.to_owned(),
        cluster_id: system.cluster.as_ref().map_or(0, |cluster| cluster.id),
        recoveries: system.epoch(),
        group: view.group(),
        node: node.to_string(),
        log_index: view.applied_index(),
        schema_version: view.schema().version(),
        created_unix_ms: runtime::unix_ms(),
        written_by: concat!("tabularaft ", env!("CARGO_PKG_VERSION")).to_owned(),
    }
}

/// A backup of the newest view.
pub(crate) async fn source(
    node: &NodeShared,
    tables: &[TableName],
    read: ReadMode,
) -> Result<(BackupHeader, BackupSource), AdminError> {
    let replica = replica(node)?;
    records::wait(node, &replica, read).await?;
    let tables = &with_counters(&replica.store.view(), tables, read);
    let view = replica.store.lease_of(|copy| tables.is_empty() || tables.contains(&copy.def().name));
    let header = header_of(&view, &node.config.cluster_name, &node.name);
    let schema = Arc::clone(view.schema());
    let source = BackupSource::new(view, &header, tables).map_err(|error| match error {
        BackupError::Store(StoreError::NotHeld { table }) => {
            let name = schema.table_by_id(table).map_or("", |table| table.def.name.as_str());
            if name == Counter::TABLE {
                return AdminError::refused(format!(
                    "this node holds no copy of table {name}, whose counters belong in every backup; ask a voter"
                ));
            }
            AdminError::refused(format!( "this node holds no copy of table {name}; ask a voter, or leave the table out; {SAVING_OTHER_TABLES}"
            ))
        }
        other => refused(other),
    })?;
    Ok((header, source))
}

pub(crate) async fn begin(node: &Arc<NodeShared>, tables: Vec<TableName>, read: ReadMode) -> AdminResult {
    let (_, source) = source(node, &tables, read).await?;
    let records_total = source.records_total();
    let held = Mutex::new(HeldBackup {
        source: Some(source),
        has_all_tables: tables.is_empty(),
        next: 0,
        last: None,
        stride: Stride::new(PART_BYTES),
        answered_at: runtime::now(),
    });
    let busy = || AdminError::not_ready("too many backups are under way on this node; try again later");
    let backup = node.admin.backups.hold(Arc::new(held)).ok_or_else(busy)?;
    Ok(AdminReply::BackupBegun { backup, records_total })
}

pub(crate) async fn read(node: &Arc<NodeShared>, backup: u64, part: u64) -> AdminResult {
    let gone = || AdminError::not_found("this backup is no longer in progress; start it again");
    let held = node.admin.backups.get(backup).ok_or_else(gone)?;
    let read = runtime::blocking(move || {
        let mut held = held.lock();
        held.part(part).map(|part| (part, held.has_all_tables))
    });
    let (part, has_all_tables) = read.await.map_err(AdminError::internal)??;
    if part.end.is_some() && has_all_tables {
        node.transport.counters.last_backup_unix_ms.raise_to(runtime::unix_ms());
    }
    Ok(AdminReply::BackupPart {
        last: part.end.is_some(),
        records: part.records,
        bytes: Bytes::from(part.bytes),
    })
}

pub(crate) fn end(node: &NodeShared, backup: u64) -> AdminResult {
    node.admin.backups.close(backup);
    Ok(AdminReply::Done)
}

impl HeldBackup {
    /// The part with this number: the next one, or the previous one again.
    fn part(&mut self, number: u64) -> Result<BackupPart, AdminError> {
        if number + 1 == self.next
            && let Some(last) = &self.last
        {
            return Ok(last.clone());
        }
        let out_of_order =
            || AdminError::invalid(format!("part {number} of the backup was requested out of order"));
        if number != self.next {
            return Err(out_of_order());
        }
        let source = self.source.as_mut().ok_or_else(out_of_order)?;
        self.stride
            .note(self.last.take().map_or(0, |last| last.bytes.len()), runtime::now() - self.answered_at);
        let part = source.next_part(self.stride.bytes()).map_err(refused)?.ok_or_else(out_of_order)?;
        if part.end.is_some() {
            self.source = None;
        }
        (self.next, self.last) = (number + 1, Some(part.clone()));
        self.answered_at = runtime::now();
        Ok(part)
    }
}

fn refused(error: BackupError) -> AdminError {
    let message = error.to_string();
    match error {
        BackupError::NoSuchTable { .. } => AdminError::not_found(message),
        BackupError::Store(StoreError::TableLoading { .. }) => {
            AdminError::not_ready(format!("{message}; {SAVING_OTHER_TABLES}"))
        }
        BackupError::Store(StoreError::LeaseEnded) => AdminError::refused(message),
        _ => AdminError::internal(message),
    }
}

/// The content digest of this node's copy of a table. For a table that is being restored and that this node does not hold, it
/// is the digest of the leader's copy.
pub(super) async fn content_digest(node: &Arc<NodeShared>, table: &TableRef) -> AdminResult {
    let replica = replica(node)?;
    if table.name.is_being_restored() {
        // A node that has just become the leader may not have applied the last records.
        let _ = catch_up(node).await;
        if replica.store.view().table(table.id).is_none() && !replica.is_leading() {
            same_table(&replica, table)?;
            return digest_at_leader(&replica, table).await;
        }
    }

    let copy = Arc::clone(records::copy(&replica.store.lease_of(|copy| copy.id() == table.id), table)?);
    let digest = runtime::blocking(move || copy.content_digest()).await;
    let digest = digest.map_err(AdminError::internal)?;
    digest.map(AdminReply::ContentDigest).map_err(AdminError::internal)
}

async fn digest_at_leader(replica: &Replica, table: &TableRef) -> AdminResult {
    let call = Call::Admin(AdminRequest::ContentDigest { table: table.clone() }.encode());
    let leader = replica.leader();
    let answer = runtime::unless(loss_of_leader(replica), leader.call(&call, &[], DIGEST_TIMEOUT)).await;
    let answer = answer.ok_or_else(|| AdminError::not_ready(WriteError::NoLeader.to_string()))?;

    match answer.map_err(|error| AdminError::not_ready(error.to_string()))? {
        Answer::Admin(reply) => AdminReply::decode(&reply),
        _ => Err(AdminError::not_ready("the leader takes no administrative request")),
    }
}

/// Ends when the replica has heard no leader with a majority for as long as a write would wait. A replica that the node has
/// replaced, for example after a full disk, never hears a leader again.
async fn loss_of_leader(replica: &Replica) {
    let mut heard_at = runtime::now();
    while runtime::now() - heard_at < replica.config.write_timeout() {
        runtime::sleep(runtime::ms(replica.config.heartbeat_ms)).await;
        if replica.hearing().leader(replica.node()).is_some() {
            heard_at = runtime::now();
        }
    }
}

/// Renames tables, all at one log index, provided that the tables in `empty` hold no record at that index.
pub(super) fn swap_request(
    replica: &Replica,
    swaps: &[TableSwap],
    empty: Vec<TableId>,
) -> Result<Request, AdminError> {
    let mut ops = Vec::new();
    for swap in swaps {
        ops.extend(swap_ops(replica, swap)?);
    }
    let empty = empty.into_iter().map(|table| Guard::Empty { table });
    // The changes go by name, and another restore may have put a new table under the hidden one. No record has the empty
    // key, so this guard holds as long as the table with that id exists.
    let exists = |swap: &TableSwap| Guard::Version { table: swap.table.id, key: Bytes::new(), version: 0 };
    Ok(Request::transaction(empty.chain(swaps.iter().map(exists)).collect(), ops, None))
}

fn swap_ops(replica: &Replica, swap: &TableSwap) -> Result<Vec<Op>, AdminError> {
    let TableSwap { table, takes, replaces, options } = swap;
    takes.check_not_reserved().map_err(AdminError::refused)?;
    let hidden = same_table(replica, table)?;
    let found = hidden.def.name.clone();
    let view = replica.store.view();
    let there = view.schema().table(takes.as_str()).map(|table| table.id);
    if there != *replaces {
        return Err(AdminError::refused(format!(
            "table {takes} was created, dropped or replaced meanwhile; nothing was swapped"
        )));
    }
    let option = |option| Op::Schema(SchemaChange::SetOption { table: found.clone(), option });
    let mut ops: Vec<Op> = options.iter().copied().map(option).collect();

    // The nodes keep their own copy modes: one of them may be the only one that puts the table on a disk. The modes may have
    // changed since the hidden table has got them.
    if let Some(live) = view.schema().table(takes.as_str()) {
        let defaults = hidden.copies.keys().map(|node| (node.clone(), Some(hidden.def.copy)));
        ops.extend(copy_ops(&found, defaults.chain(live.copies.clone()).lean_collect()));
    }

    let change = match there {
        Some(_) => SchemaChange::ReplaceTable { table: found, replaces: takes.clone() },
        None => SchemaChange::RenameTable { from: found, to: takes.clone() },
    };
    ops.push(Op::Schema(change));
    Ok(ops)
}

pub(super) fn copy_ops(
    table: &TableName,
    modes: BTreeMap<NodeName, Option<CopyMode>>,
) -> impl Iterator<Item = Op> {
    modes.into_iter().map(|(node, mode)| {
        let table = table.clone();
        Op::Schema(match mode {
            Some(mode) => SchemaChange::SetCopy { table, node, mode },
            None => SchemaChange::DeleteCopy { table, node },
        })
    })
}
