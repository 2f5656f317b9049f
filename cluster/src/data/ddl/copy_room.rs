//! What a copy needs of its node's memory and volume. A copy that cannot fit is refused before the schema asks for it.

use std::sync::Arc;

use serde::{Deserialize, Serialize};
use tabularaft_engine::base::concurrent::join_all;
use tabularaft_engine::base::text::size_text;
use tabularaft_engine::error::TableError;
use tabularaft_engine::replica::Replica;
use tabularaft_engine::replica::copy_report::{CopyReport, ReportedCopy, tree_bytes, tree_bytes_at};
use tabularaft_engine::rpc::client::KnownMember;
use tabularaft_schema::{CopyMode, NodeName, Table, TableId, TableName, TableOption};
use tabularaft_store::{Room, TableSize};

use super::copy_need::{CopyForm, CopyNeed};

/// From this share of its memory limit on, a node is close to the limit.
const CLOSE_PERCENT: u64 = 80;

/// What a copy would cost its node. A size is `None` if the node does not tell it.
// It travels as JSON, and `--dry-run --json` prints it: add fields, never change one.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[non_exhaustive]
pub struct CopyPlan {
    /// The table.
    pub table: TableName,
    /// The node that gets the copy.
    pub to: NodeName,
    /// The mode of the copy.
    pub mode: CopyMode,
    /// The mode in which the node holds the table now.
    pub former_mode: Option<CopyMode>,
    /// Whether the node lacks the table, or is still receiving a copy that an earlier command has added.
    pub is_new: bool,
    /// The records of the table.
    pub records: Option<u64>,
    /// Their keys and values together.
    pub bytes: Option<u64>,
    /// About how much more memory the node needs.
    pub memory_needed_bytes: Option<u64>,
    /// The resident memory of its process.
    pub memory_used_bytes: Option<u64>,
    /// The most that its process can get, swap included.
    pub memory_limit_bytes: Option<u64>,
    /// About how much more disk space the node needs, also while it builds indexes.
    pub disk_needed_bytes: Option<u64>,
    /// The free space of its volume.
    pub disk_free_bytes: Option<u64>,
    /// Why the copy does not fit.
    pub refusal: Option<String>,
    /// What the operator should know before the copy.
    pub warnings: Vec<String>,
}

impl CopyPlan {
    pub(super) fn check(&self) -> Result<(), TableError> {
        self.refusal.clone().map_or(Ok(()), |why| Err(TableError::Copy(why)))?;
        for warning in &self.warnings {
            tracing::warn!(warning, "a copy is ordered with a warning");
        }
        Ok(())
    }

    /// `new_bytes` are the records that come into memory. Only they refuse a copy, because the rest is an estimate.
    fn judge_memory(&mut self, needed_bytes: u64, new_bytes: u64) {
        self.memory_needed_bytes = Some(needed_bytes);
        let Some(limit_bytes) = self.memory_limit_bytes else { return };

        let Self { table, to, .. } = self;
        let limit = size_text(limit_bytes);
        let total_bytes = self.memory_used_bytes.unwrap_or(0) + needed_bytes;
        if new_bytes > limit_bytes {
            self.refusal = Some(format!(
                "the copy does not fit on {to}: the records of table {table} take {} of memory, and the node's limit is \
                 {limit}, swap included; give the node more memory, or use the mode disc-only on a node with a disk",
                size_text(new_bytes)
            ));
        } else if needed_bytes > 0 && total_bytes > limit_bytes / 100 * CLOSE_PERCENT {
            self.warnings.push(format!(
                "with table {table}, {to} needs about {} of memory, and its limit is {limit}; the node may be killed",
                size_text(total_bytes)
            ));
        }
    }

    fn judge_disk(&mut self, table: TableId, room: Option<Room>, needed_bytes: u64) {
        self.disk_needed_bytes = Some(needed_bytes);
        if let Some(no_room) =
            room.and_then(|mut room| room.take(table, &self.table, TableSize::default(), needed_bytes).err())
        {
            self.refusal = Some(format!("the copy does not fit on {}: {no_room}", self.to));
        }
    }
}

/// Plans copies of one table in one mode.
pub(super) struct CopyPlanner<'a> {
    replica: &'a Replica,
    table: Arc<Table>,
    stores_indexes_now: bool,
    wanted: CopyForm,
    /// A loaded copy, which gives the sizes.
    model: Option<ReportedCopy>,
    /// What the records take on disk, if the node of that copy has measured them.
    tree_bytes: Option<u64>,
}

impl<'a> CopyPlanner<'a> {
    /// `options` are set together with the mode.
    pub(super) async fn new(
        replica: &'a Replica,
        table: Arc<Table>,
        mode: CopyMode,
        options: &[TableOption],
    ) -> Self {
        let stores_indexes_now = replica.store.view().schema().layout(&table).stores_indexes();
        let wanted =
            CopyForm { mode, stores_indexes: stored_indexes_set_by(options).unwrap_or(stores_indexes_now) };
        let model = if table.def.options.local_content { None } else { loaded_copy(replica, &table).await };
        let tree_bytes = match &model {
            Some((None, _)) if mode.is_on_disk() => tree_bytes(replica, table.id).await,
            Some((Some(holder), _)) if mode.is_on_disk() => tree_bytes_at(replica, holder, table.id).await,
            _ => None,
        };
        Self { replica, table, stores_indexes_now, wanted, model: model.map(|(_, copy)| copy), tree_bytes }
    }

    /// A member that does not answer is not refused: a mode must be changeable while its node is down.
    pub(super) async fn plan(&self, member: &KnownMember) -> CopyPlan {
        let answer = CopyReport::ask(self.replica, member, self.table.id).await;
        let has_answered = answer.is_ok();
        let silence = (!has_answered).then(|| {
            format!("{} does not answer, so its memory and its volume were not checked", member.name)
        });
        let report = answer.unwrap_or_default();
        let model = self.model.as_ref().or(report.copy.as_ref().filter(|copy| copy.is_loaded));

        let former_mode = self.table.mode_on(&member.name);
        let mut plan = CopyPlan {
            table: self.table.def.name.clone(),
            to: member.name.clone(),
            mode: self.wanted.mode,
            former_mode,
            is_new: former_mode.is_none()
                || report.copy.as_ref().is_some_and(|copy| copy.is_added && !copy.is_loaded),
            records: model.map(|model| model.records),
            bytes: model.map(|model| model.payload_bytes),
            memory_needed_bytes: None,
            memory_used_bytes: report.resident_bytes,
            memory_limit_bytes: report.memory_limit_bytes,
            disk_needed_bytes: None,
            disk_free_bytes: report.disk_free_bytes,
            refusal: None,
            warnings: Vec::from_iter(silence),
        };
        if report.is_diskless && plan.mode.is_on_disk() {
            plan.warnings.push(format!("{} has no disk, so it keeps its copy only in memory", member.name));
        }
        if let Some(model) = model.filter(|_| has_answered) {
            self.judge(&mut plan, model, &report);
        }
        plan
    }

    fn judge(&self, plan: &mut CopyPlan, model: &ReportedCopy, report: &CopyReport) {
        let present = report.copy.as_ref().and_then(|copy| self.form_of(copy)).map(|form| form.on(report));
        let wanted = self.wanted.on(report);

        let need = CopyNeed {
            table: &self.table,
            model,
            present,
            wanted,
            tree_bytes: self
                .tree_bytes
                .unwrap_or_else(|| TableSize::new(model.records, model.payload_bytes).likely_bytes()),
            has_source_in_memory: holders_of(self.replica, &self.table)
                .iter()
                .any(|it| self.table.mode_on(&it.name) != Some(CopyMode::DiscOnly)),
        };

        plan.judge_memory(need.memory_bytes(), if need.enters_memory() { model.payload_bytes } else { 0 });
        plan.judge_disk(self.table.id, report.room(), need.disk_bytes());
        plan.warnings.extend(
            report
                .copy
                .as_ref()
                .filter(|copy| copy.is_loaded && plan.mode.is_on_disk())
                .and_then(|copy| copy.lack_of_room.clone()),
        );
    }

    /// Where the records are. A transfer that is under way counts as done, since it has taken a part of its room.
    fn form_of(&self, copy: &ReportedCopy) -> Option<CopyForm> {
        let mode = if copy.is_read_from_disk { CopyMode::DiscOnly } else { copy.mode? };
        (copy.is_loaded || copy.transfer.is_some())
            .then_some(CopyForm { mode, stores_indexes: self.stores_indexes_now })
    }
}

/// Checks that every member that holds the table can hold it in this mode, and with these options.
pub(crate) async fn check_holders(
    replica: &Replica,
    table: Arc<Table>,
    mode: CopyMode,
    options: &[TableOption],
) -> Result<(), TableError> {
    let holders = holders_of(replica, &table);

    let planner = CopyPlanner::new(replica, table, mode, options).await;
    join_all(holders.iter().map(|holder| planner.plan(holder))).await.iter().try_for_each(CopyPlan::check)
}

/// Whether the options switch stored indexes on or off.
pub(super) fn stored_indexes_set_by(options: &[TableOption]) -> Option<bool> {
    options.iter().rev().find_map(|option| match option {
        TableOption::StoredIndexes(is_on) => Some(*is_on),
        _ => None,
    })
}

pub(crate) fn holders_of(replica: &Replica, table: &Table) -> Vec<KnownMember> {
    let mut holders = replica.awaited_members();
    holders.retain(|member| table.mode_on(&member.name).is_some());
    holders
}

/// This node's copy, or another member with its copy.
async fn loaded_copy(replica: &Replica, table: &Table) -> Option<(Option<KnownMember>, ReportedCopy)> {
    let own = replica
        .store
        .view()
        .table(table.id)
        .filter(|copy| copy.is_ready())
        .map(|copy| (None, ReportedCopy::own(replica, copy)));
    if own.is_some() {
        return own;
    }

    let holders = holders_of(replica, table);
    let reports = join_all(holders.iter().map(|holder| CopyReport::ask(replica, holder, table.id))).await;
    reports
        .into_iter()
        .zip(holders)
        .filter_map(|(report, holder)| Some((Some(holder), report.ok()?.copy?)))
        .filter(|(_, copy)| copy.is_loaded)
        .max_by_key(|(_, copy)| copy.payload_bytes)
}
