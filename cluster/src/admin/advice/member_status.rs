//! The status of one member: what the member has answered, with what this node knows about the member.

use std::collections::BTreeSet;

use tabularaft_engine::rpc::message::DescribedTable;
use tabularaft_schema::__private::LeanCollect;
use tabularaft_schema::{CopyMode, NodeName, Table, TableName};
use tabularaft_store::{Incarnation, Member};

use super::member_report::MemberReport;
use super::roll_call::RollCall;
use crate::admin::protocol::cluster_status::{NodeRole, NodeState, NodeStatus};
use crate::admin::protocol::document::{CopyState, CopyStatus};
use crate::membership::roster::status_details::NodeDetails;
use crate::membership::rules::cluster_facts::MemberFacts;

impl RollCall<'_> {
    /// Without a note. `committed` is the index from which the lag counts, if this node knows that index.
    pub(in crate::admin) fn status_of(
        &self,
        facts: &MemberFacts,
        role: NodeRole,
        committed: Option<u64>,
    ) -> Option<NodeStatus> {
        let (id, member) = (facts.node, self.member(facts.node)?);
        let described = self.description(id);
        let incarnation =
            described.map_or(Incarnation { node: id, start: member.start }, |it| it.incarnation);
        let copies =
            described.iter().flat_map(|it| &it.tables).filter_map(|held| copy_status(&member.name, held));
        let own = self
            .report(id)
            .map_or_else(|| NodeDetails::unknown(member.name.clone()), |it| it.details.clone());

        Some(NodeStatus {
            name: own.name,
            id,
            address: member.address.clone(),
            role,
            state: state_of(member, self.descriptions.get(&id).unwrap_or(&MemberReport::Unreachable)),
            incarnation: incarnation.starts(),
            applied: described.map(|it| it.applied.0),
            lag: described.and_then(|it| Some(committed?.saturating_sub(it.applied.0))),
            tables: copies.collect(),
            note: None,
            version: own.version,
            feature_level_max: own.feature_level_max,
            oldest_view: own.oldest_view,
            fsync_pending_ms: own.fsync_pending_ms,
            slow_fsync_ms: own.slow_fsync_ms,
            problem: own.problem,
            tasks: own.tasks,
            disk_free_bytes: own.disk_free_bytes,
            secrets: own.secrets,
            copying: own.copying,
            uptime_ms: own.uptime_ms,
            resident_bytes: own.resident_bytes,
            last_fsync_us: own.last_fsync_us,
            last_backup_unix_ms: own.last_backup_unix_ms,
            last_log_term: facts.last.map(|last| last.term),
            last_log_index: facts.last.map(|last| last.index),
            can_vote: facts.runs().then_some(facts.is_in_raft),
            has_disk: facts.has_disk,
            last_error: own.last_error.or_else(|| facts.fault.and_then(|_| self.last_error_with(id))),
            missing_tables: self.missing_tables(facts),
            expected_on_disk: self.expected_on_disk(facts, &member.name),
            held_tables: self.view.system().hold_only(id).map(|list| list.iter().cloned().collect()),
            discarded: own.discarded,
            emptied_by_rejoin: own.emptied_by_rejoin,
            disposable: facts.is_disposable,
        })
    }

    fn missing_tables(&self, facts: &MemberFacts) -> Vec<TableName> {
        let Some(description) = self.description(facts.node) else { return Vec::new() };
        let loaded: BTreeSet<_> =
            description.tables.iter().filter(|held| !held.loading).map(|held| held.id).lean_collect();
        self.table_names(|table| !loaded.contains(&table.id))
    }

    fn expected_on_disk(&self, facts: &MemberFacts, name: &NodeName) -> Vec<TableName> {
        if self.description(facts.node).is_some() || facts.has_disk == Some(false) {
            return Vec::new();
        }
        self.table_names(|table| table.mode_on(name).is_some_and(CopyMode::is_on_disk))
    }

    fn table_names(&self, is_wanted: impl Fn(&Table) -> bool) -> Vec<TableName> {
        let tables = self
            .view
            .schema()
            .tables()
            .filter(|table| table.def.name.check_not_reserved().is_ok() && is_wanted(table));
        tables.map(|table| table.def.name.clone()).collect()
    }
}

fn state_of(member: &Member, report: &MemberReport) -> NodeState {
    match report {
        MemberReport::Description(_) => NodeState::Running,
        _ if member.start == 0 => NodeState::Joining,
        MemberReport::Nothing => NodeState::Running,
        MemberReport::Gone => NodeState::Stopped,
        MemberReport::OtherId(_)
        | MemberReport::OtherCluster(_)
        | MemberReport::Incompatible
        | MemberReport::OtherProtocol
        | MemberReport::Unreachable => NodeState::Unreachable,
    }
}

pub(in crate::admin) fn copy_status(node: &NodeName, held: &DescribedTable) -> Option<CopyStatus> {
    Some(CopyStatus {
        table: TableName::new(held.name.as_str()).ok()?,
        node: node.clone(),
        mode: held.mode,
        state: match (held.loading, held.progress) {
            (false, _) if held.mode_change.is_some() => CopyState::Converting,
            (false, _) => CopyState::Ready,
            (true, Some(_)) => CopyState::Loading,
            (true, None) => CopyState::Waiting,
        },
        records: Some(held.records),
        bytes: Some(held.bytes),
        progress: if held.loading { held.progress } else { held.mode_change },
        index_builds: held.index_builds.iter().cloned().collect(),
    })
}
