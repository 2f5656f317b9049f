//! The status of the cluster and its tables, as one node reports it.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use tabularaft_engine::base::runtime::{self, Boxed};
use tabularaft_engine::base::text::duration_text;
use tabularaft_engine::replica::Replica;
use tabularaft_engine::voters::Voters;
use tabularaft_schema::__private::{LeanCollect, LeanSort};
use tabularaft_schema::{NodeName, TableName};
use tabularaft_store::{Member, Recovery, SystemState, View};

use super::listings::missing_needs;
use super::response::{no_table, replica};
use crate::admin::AdminError;
use crate::admin::advice::member_report::{MemberReport, describe_all};
use crate::admin::advice::member_status::copy_status;
use crate::admin::advice::roll_call::RollCall;
use crate::admin::advice::warnings::{WarningCode, WarningList};
use crate::admin::protocol::cluster_status::{
    ClusterStatus, NodeRole, NodeStatus, NotReadyStatus, RecoveryStatus,
};
use crate::admin::protocol::document::{CopyState, CopyStatus, TableInfo, TableSummary};
use crate::data::events::ClusterPosition;
use crate::membership::roster::details::{self, Reported};
use crate::membership::roster::{clocks, needed_functions, placement, settings_drift};
use crate::membership::rules::cluster_facts::{ClusterFacts, MemberFacts};
use crate::node::health::{self, quorum};
use crate::node::readiness::{self, VoterCount};
use crate::node::shared::NodeShared;

pub(crate) fn cluster(node: &Arc<NodeShared>) -> Boxed<'_, Result<ClusterStatus, AdminError>> {
    Box::pin(async move {
        if node.is_unformed() {
            return Ok(without_cluster(node));
        }
        let replica = replica(node)?;
        let (call, presence, needs) = futures::join!(
            RollCall::take(node, &replica),
            readiness::presence(&replica),
            missing_needs(node)
        );
        let reports = &call.reports;
        let facts = call.facts();
        let status = of_member(node, &call, &facts, presence).await;
        let programs = details::programs(reports);
        let view = replica.store.view();
        let on_few_disks = placement::on_few_disks(&replica, reports);

        let mut warnings = WarningList::default();
        warnings.add_own(node, &call);
        warnings.add_members(&call, &facts);
        warnings.add(WarningCode::FunctionsMissing, needed_functions::warning(&replica, &programs));
        warnings.add_tables(reports, status.leader.as_ref(), &on_few_disks);
        warnings.add(WarningCode::SettingsDiffer, settings_drift::warnings(node, reports));
        warnings.add(WarningCode::ClocksDiffer, clocks::warnings(&view, reports));
        warnings.add(WarningCode::Backups, crate::admin::backup::scheduled::health::warnings(node, &view));
        warnings.add(WarningCode::NeedUnmet, needs);

        let backed_up = reports.iter().filter_map(|member| member.details.last_backup_unix_ms).max();
        Ok(ClusterStatus {
            warnings: warnings.0.iter().map(|warning| warning.text.clone()).collect(),
            coded_warnings: warnings.0,
            next_step: call.next_step(&facts),
            on_few_disks,
            last_backup_age_ms: backed_up.map(|at| runtime::unix_ms().saturating_sub(at)),
            ..status
        })
    })
}

/// What is wrong with a member that answers.
fn health_note(reported: &Reported, is_one_of_the_voters: bool) -> Option<String> {
    let details = &reported.details;
    let text = |ms| duration_text(Duration::from_millis(ms));
    if let Some(waited) = details.fsync_pending_ms.map(text) {
        return Some(format!("an fsync of its log has been pending for {waited}; it acknowledges no write"));
    }
    let problem = details.problem.as_ref().map(|why| format!("it is not ready: {why}"));
    let slow =
        details.slow_fsync_ms.map(|ms| format!("its disk is slow: an fsync of its log took {}", text(ms)));
    let setting = (reported.declines_vote && is_one_of_the_voters).then(|| {
        "it has `voter = false`, and will not start again unless you change that or demote it".to_owned()
    });
    problem.into_iter().chain(slow).chain(setting).reduce(both)
}

fn both(first: String, second: String) -> String {
    format!("{first}; {second}")
}

/// Without the warnings and the advice.
async fn of_member(
    node: &NodeShared,
    call: &RollCall<'_>,
    facts: &ClusterFacts,
    presence: VoterCount,
) -> ClusterStatus {
    let &RollCall { replica, ref descriptions, ref reports, .. } = call;
    let verdict = health::of(node);
    let view = replica.store.view();
    let system = view.system();
    let status = replica.raft().map(tabularaft_engine::raft::RaftHandle::status);
    let known = status.as_ref().map_or(0, |status| status.committed).max(view.applied_index().0);
    let committed =
        descriptions.values().filter_map(MemberReport::applied).max().map_or(known, |most| known.max(most));
    let leader = replica.hearing().leader(replica.node()).and_then(|id| system.members.get(&id));
    let tables = readiness::not_loaded(replica, &[]);

    // Without a leader this node does not know what the other nodes have committed.
    let committed_for_lag = (verdict.quorum.is_none() && verdict.member.is_none()).then_some(committed);
    let why = match verdict.why_not_ready() {
        Some(_) => Some(readiness::reason(&verdict, replica).await),
        None => None,
    };
    let not_ready = why.map(|why| NotReadyStatus {
        why,
        need: presence.need as u32,
        have: presence.have as u32,
        missing: presence.missing,
        tables,
    });
    let voters = voters(replica, &view);
    let reported = |member: &Member| reports.iter().find(|it| it.details.name == member.name);
    let nodes = members(call, facts, &voters, committed_for_lag);
    let is_fit = |id| {
        let description = descriptions.get(&id).and_then(MemberReport::description);
        let both = system.members.get(&id).and_then(reported).zip(description);
        both.is_some_and(|(its, description)| its.is_fit(description)) && !facts.is_stuck(id)
    };
    let matrix = replica.matrix.borrow().clone();
    // A leader counts as heard for `election_ms` after its majority has ended.
    let answers =
        |id| !facts.is_stuck(id) && descriptions.get(&id).and_then(MemberReport::description).is_some();
    let has_quorum = verdict.quorum.is_none() && voters.has_majority(answers);
    ClusterStatus {
        leader: leader.map(|member| member.name.clone()),
        term: status.map_or(0, |status| status.term),
        committed,
        position: ClusterPosition::new(system, view.applied()),
        schema_version: view.schema().version(),
        ready: not_ready.is_none(),
        not_ready,
        nodes,
        removed: removed_names(system),
        may_fail: quorum::failures_tolerated(&replica.electorate(), &matrix, has_quorum, is_fit),
        recoveries: recoveries(system),
        feature_level: Some(system.feature_level().into()),
        ..blank(node)
    }
}

/// By name. `committed` is the index from which the lag counts, if this node knows that index.
fn members(
    call: &RollCall<'_>,
    facts: &ClusterFacts,
    voters: &Voters,
    committed: Option<u64>,
) -> Vec<NodeStatus> {
    let with_note = |member: &MemberFacts| {
        let id = member.node;
        let role = if voters.has(id) { NodeRole::Voter } else { NodeRole::Learner };
        let health = call.report(id).and_then(|it| health_note(it, voters.has(id) && !voters.is_only(id)));
        let note = health.into_iter().chain(call.note_on(id, facts)).reduce(both);
        Some(NodeStatus { note, ..call.status_of(member, role, committed)? })
    };
    let mut nodes: Vec<_> = facts.members.iter().filter_map(with_note).collect();
    nodes.lean_sort_by(|a, b| a.name.cmp(&b.name));
    nodes
}

fn voters(replica: &Replica, view: &View) -> Voters {
    match replica.raft() {
        Some(raft) => raft.voters(),
        None => Voters::applied_in(view),
    }
}

fn without_cluster(node: &NodeShared) -> ClusterStatus {
    let mut why = node.why_no_replica();
    let formation = &node.membership.formation;
    if !formation.has_met_cluster() && !formation.has_advice() && !node.config.disposable {
        why += "; if you are sure that there is no cluster, `cluster form` makes one, with `--from` from a backup";
    }
    let not_ready = NotReadyStatus { why, need: 0, have: 0, missing: Vec::new(), tables: Vec::new() };
    ClusterStatus { not_ready: Some(not_ready), ..blank(node) }
}

/// A status that only says who answers.
fn blank(node: &NodeShared) -> ClusterStatus {
    ClusterStatus {
        cluster: node.config.cluster_name.clone(),
        node: node.name.clone(),
        version: env!("CARGO_PKG_VERSION").to_owned(),
        leader: None,
        term: 0,
        committed: 0,
        position: ClusterPosition::new(&SystemState::default(), None),
        schema_version: 0,
        ready: false,
        not_ready: None,
        nodes: Vec::new(),
        removed: Vec::new(),
        may_fail: None,
        recoveries: Vec::new(),
        warnings: Vec::new(),
        feature_level: None,
        on_few_disks: BTreeMap::new(),
        last_backup_age_ms: None,
        coded_warnings: Vec::new(),
        next_step: None,
    }
}

/// The recoveries of the cluster from a lost majority.
fn recoveries(system: &SystemState) -> Vec<RecoveryStatus> {
    let shown = |recovery: &Recovery| RecoveryStatus {
        former_cluster_id: format!("{:032x}", recovery.former_id),
        cluster_id: format!("{:032x}", recovery.cluster_id),
        at_log_index: recovery.at.0,
        at_unix_ms: recovery.at_unix_ms,
        by: recovery.by.clone(),
        without: recovery.without.clone(),
    };
    system.recoveries.iter().map(shown).collect()
}

/// The names of removed nodes that have not rejoined under a new id.
fn removed_names(system: &SystemState) -> Vec<NodeName> {
    let gone = system.removed.values().map(|removed| &removed.name);
    let gone: BTreeSet<&NodeName> = gone.filter(|name| system.member_named(name).is_none()).lean_collect();
    gone.into_iter().cloned().collect()
}

pub(crate) fn tables(node: &Arc<NodeShared>) -> Result<Vec<TableSummary>, AdminError> {
    let view = replica(node)?.store.view();
    let names: Vec<NodeName> = view.system().members.values().map(|member| member.name.clone()).collect();
    let summary = |table: &Arc<tabularaft_schema::Table>| {
        let copy = view.table(table.id).filter(|copy| copy.is_ready());
        TableSummary {
            name: table.def.name.clone(),
            id: table.id,
            kind: table.def.kind,
            copy: table.def.copy,
            local_content: table.def.options.local_content,
            nodes: names.iter().filter(|name| table.mode_on(name).is_some()).cloned().collect(),
            records: copy.map(|copy| copy.len()),
            bytes: copy.map(|copy| copy.bytes()),
        }
    };
    Ok(view.schema().tables().map(summary).collect())
}

pub(crate) async fn table(node: &Arc<NodeShared>, name: &TableName) -> Result<TableInfo, AdminError> {
    let replica = replica(node)?;
    let view = replica.store.view();
    let table = view.schema().table(name.as_str()).cloned().ok_or_else(|| no_table(name))?;
    let (descriptions, _) = describe_all(&replica).await;
    let copies = view.system().members.iter().filter_map(|(id, member)| {
        let mode = table.mode_on(&member.name)?;
        let report = descriptions.get(id).and_then(MemberReport::description);
        let held = report.and_then(|report| report.tables.iter().find(|held| held.id == table.id));
        held.and_then(|held| copy_status(&member.name, held)).or_else(|| {
            let (table, node) = (name.clone(), member.name.clone());
            Some(CopyStatus {
                table,
                node,
                mode,
                state: CopyState::Unknown,
                records: None,
                bytes: None,
                progress: None,
                index_builds: BTreeMap::new(),
            })
        })
    });
    Ok(TableInfo {
        id: table.id,
        def: table.def.as_ref().clone(),
        record_bytes_max: table.def.options.record_bytes_max.unwrap_or(node.config.record_bytes_max),
        copies: copies.collect(),
    })
}
