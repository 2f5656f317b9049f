//! What each member reports about itself beyond its description.

use std::collections::BTreeMap;
use std::sync::atomic::Ordering;

use litemap::LiteMap;
use serde::{Deserialize, Serialize};
use tabularaft_engine::base::concurrent::join_all;
use tabularaft_engine::base::progress::Progress;
use tabularaft_engine::base::runtime::Boxed;
use tabularaft_engine::base::{runtime, simulation, system};
use tabularaft_engine::raft::RaftHandle;
use tabularaft_engine::replica::Replica;
use tabularaft_engine::replica::waiting::{self, Waiting};
use tabularaft_engine::rpc::client::KnownMember;
use tabularaft_engine::rpc::message::{Answer, Call, Description};
use tabularaft_engine::system::backup_record::{BACKUP_JOB, BackupRecord, SHARDS_BACKUP_JOB};
use tabularaft_schema::__private::LeanCollect;
use tabularaft_schema::{NodeName, TableName};
use tabularaft_store::{Incarnation, View};

use super::advice_report::{AdviceReport, absolute, advice_report};
use crate::membership::changes::held_tables;
use crate::membership::roster::index_memory;
use crate::membership::roster::needed_functions::Functions;
use crate::membership::roster::status_details::NodeDetails;
use crate::membership::standing::node_standing::NodeStanding;
use crate::node::health;
use crate::node::shared::NodeShared;

const WAITING_TABLES_MAX: usize = 10;
const CLOCK_SKEW_MAX_MS: u64 = 60_000;
/// A report is padded to more than one packet of a usual link. A link that drops large packets, as with a wrong MTU,
/// carries no log entries, so a member behind such a link must not seem to be in good health.
const REPORT_BYTES_MIN: usize = 2_048;

/// A member's answer. It travels as JSON: add fields, never change one.
#[derive(Serialize, Deserialize)]
pub(crate) struct Reported {
    /// What the status shows.
    #[serde(flatten)]
    pub(crate) details: NodeDetails,
    /// The incarnation that has answered; `None` if none has.
    #[serde(skip)]
    pub(crate) of: Option<Incarnation>,
    /// The values of its join checks.
    pub(crate) settings: Option<BTreeMap<String, String>>,
    /// See [`drain_order`].
    pub(crate) drained_at: Option<u64>,
    /// Whether it is about to be stopped.
    #[serde(default)]
    pub(crate) prepares_stop: bool,
    /// The index of the first entry that waits for its disk.
    pub(crate) first_pending: Option<u64>,
    #[serde(default)]
    pub(crate) is_nearly_full: bool,
    /// Its time of day.
    pub(crate) unix_ms: Option<u64>,
    /// The difference between its clock and this node's clock, as far as the time of the call does not explain it.
    #[serde(skip)]
    pub(crate) clock_ahead_ms: Option<i64>,
    #[serde(default)]
    pub(crate) is_diskless: bool,
    /// Whether it acknowledges no entry, because its disk or its Raft has failed.
    #[serde(default)]
    pub(crate) is_out_of_raft: bool,
    /// Whether it cannot open its data again, which only an operator can change.
    #[serde(default)]
    pub(crate) is_damaged: bool,
    /// Whether it is stopped for its old files.
    #[serde(default)]
    pub(crate) is_stopped_for_old_files: bool,
    /// The first of its tables that wait for a member.
    #[serde(default)]
    pub(crate) waiting: Vec<Waiting>,
    /// Whether its settings have `voter = false`.
    #[serde(default)]
    pub(crate) declines_vote: bool,
    /// What its program declares and the tables do not do, and other advice on its tables.
    #[serde(default)]
    pub(crate) drift: Vec<String>,
    /// The functions of its program; `None` if it has not answered as a member.
    pub(crate) functions: Option<Functions>,
    /// Whether it has lately given way as a stalled leader.
    #[serde(default)]
    pub(crate) has_given_way: bool,
    /// `None` if it has not answered.
    pub(crate) standing: Option<AdviceReport>,
}

/// The functions of the members that have answered.
pub(crate) fn programs(reports: &[Reported]) -> LiteMap<NodeName, Functions> {
    reports.iter().filter_map(|it| Some((it.details.name.clone(), it.functions.clone()?))).lean_collect()
}

impl Reported {
    /// Whether the quorum can count on this member.
    pub(crate) fn is_fit(&self, description: &Description) -> bool {
        self.is_ready() && description.tables.iter().all(|table| !table.loading)
    }

    /// What the member has given up, or does not begin, because its volume has no room.
    pub(crate) fn room_warnings(&self) -> impl Iterator<Item = &String> {
        let unloaded = self.waiting.iter().filter(|table| table.lacks_room).map(|table| &table.why);
        unloaded.chain(self.standing.iter().flat_map(|standing| &standing.room_warnings))
    }

    /// Whether the member would work as the leader. One that has given way may be ready only as long as it follows.
    pub(crate) fn is_fit_to_lead(&self) -> bool {
        self.is_ready() && !self.has_given_way
    }

    /// Whether the member has answered, and names no problem.
    fn is_ready(&self) -> bool {
        self.details.version.is_some()
            && self.details.problem.is_none()
            && self.details.fsync_pending_ms.is_none()
    }

    fn only(details: NodeDetails) -> Self {
        Self {
            details,
            of: None,
            settings: None,
            drained_at: None,
            prepares_stop: false,
            first_pending: None,
            is_nearly_full: false,
            unix_ms: None,
            clock_ahead_ms: None,
            is_diskless: false,
            is_out_of_raft: false,
            is_damaged: false,
            is_stopped_for_old_files: false,
            waiting: Vec::new(),
            declines_vote: false,
            drift: Vec::new(),
            functions: None,
            has_given_way: false,
            standing: None,
        }
    }
}

fn own(node: &NodeShared, replica: Option<&Replica>) -> Reported {
    let verdict = health::of(node);
    let own = NodeStanding::with(node, replica);
    let last = replica.and_then(Replica::last_position);
    let (standing, last_error) = advice_report(node, replica, verdict.disk.clone());
    let details = NodeDetails {
        version: Some(env!("CARGO_PKG_VERSION").to_owned()),
        feature_level_max: Some(node.transport.feature_level.into()),
        oldest_view: replica.and_then(|replica| replica.held_views.oldest(&replica.store)),
        fsync_pending_ms: replica.and_then(Replica::disk_hung_for).map(|waited| waited.as_millis() as u64),
        slow_fsync_ms: replica.and_then(Replica::slow_sync).map(|took| took.as_millis() as u64),
        problem: verdict.why_unfit().map(str::to_owned),
        tasks: Some(node.runtimes().alive_tasks() as u64),
        disk_free_bytes: replica.and_then(|replica| replica.store.free_bytes()),
        secrets: Some(node.transport.secret.fingerprints()),
        copying: copying(node, replica),
        uptime_ms: Some((runtime::now() - node.started).as_millis() as u64),
        // It would differ between two runs of a seed.
        resident_bytes: if simulation::is_running() { None } else { system::resident_bytes() },
        last_fsync_us: replica
            .and_then(|replica| replica.raft()?.times.last_sync())
            .map(|took| took.as_micros() as u64),
        last_backup_unix_ms: last_backup_unix_ms(node),
        last_log_term: last.map(|last| last.term),
        last_log_index: last.map(|last| last.index),
        last_error,
        discarded: node.storage.discarded_folders.borrow().iter().map(|folder| absolute(folder)).collect(),
        emptied_by_rejoin: node.membership.rejoins.lock().emptied.clone(),
        ..NodeDetails::unknown(node.name.clone())
    };
    Reported {
        details,
        of: replica.map(|replica| replica.incarnation),
        standing: Some(standing),
        settings: Some(node.membership.join_checks.values()),
        drained_at: replica.and_then(|replica| drain_order(node, replica)),
        prepares_stop: node.membership.prepares_stop.load(Ordering::Relaxed),
        first_pending: replica.and_then(|replica| replica.log.first_pending()),
        is_nearly_full: replica.is_some_and(Replica::is_nearly_full),
        unix_ms: Some(runtime::unix_ms()),
        clock_ahead_ms: Some(0),
        is_diskless: node.storage.is_diskless(),
        is_out_of_raft: verdict.why_out_of_raft().is_some(),
        is_damaged: own.reopening_failure.is_some() && !node.runtimes().failed.borrow().is_empty(),
        is_stopped_for_old_files: own.is_stopped_for_old_files(),
        waiting: replica.map(first_waiting_tables).unwrap_or_default(),
        declines_vote: !node.config.voter,
        drift: replica.map(|replica| drift(node, &replica.store.view())).unwrap_or_default(),
        has_given_way: replica.and_then(Replica::raft).is_some_and(RaftHandle::has_given_way),
        functions: replica.map(|replica| Functions::of_this_program(&replica.store.view())),
    }
}

fn first_waiting_tables(replica: &Replica) -> Vec<Waiting> {
    waiting::tables(replica).into_iter().map(|(_, waiting)| waiting).take(WAITING_TABLES_MAX).collect()
}

fn drift(node: &NodeShared, view: &View) -> Vec<String> {
    let mut warnings = node.record_types.warnings(view);
    warnings.extend(held_tables::unknown_names(node, view));
    if !node.storage.is_diskless() {
        warnings.extend(index_memory::suggestions(view, index_memory::MUCH_BYTES));
    }
    warnings
}

/// See [`NodeStatus::last_backup_unix_ms`](crate::admin::NodeStatus::last_backup_unix_ms).
pub(crate) fn last_backup_unix_ms(node: &NodeShared) -> Option<u64> {
    let sent = Some(node.transport.counters.last_backup_unix_ms.get()).filter(|at| *at > 0);
    let view = node.newest_view().ok();
    let verified = view.as_ref().and_then(|view| BackupRecord::of(view, BACKUP_JOB).good_unix_ms);

    // A backup that a wrong clock has dated in the future would look fresh until that date.
    let latest_unix_ms = runtime::unix_ms() + CLOCK_SKEW_MAX_MS;
    let own = sent.into_iter().chain(verified).filter(|at| *at <= latest_unix_ms).max()?;

    // A fresh backup of a home must not hide that the backups of its shards have stopped.
    let view = view.filter(|view| BackupRecord::has_candidate(view, SHARDS_BACKUP_JOB));
    let of_shards = view.and_then(|view| BackupRecord::of(&view, SHARDS_BACKUP_JOB).good_unix_ms);
    Some(of_shards.map_or(own, |at| at.min(own)))
}

/// The tables that this node is copying, for a join or for a new copy.
pub(crate) fn copying(node: &NodeShared, replica: Option<&Replica>) -> BTreeMap<TableName, Progress> {
    let mut copying: BTreeMap<_, _> = node.lifecycle.copying.lock().iter().cloned().lean_collect();
    if let Some(replica) = replica {
        let view = replica.store.view();
        let loading = view.tables().filter(|copy| !copy.is_ready());
        copying.extend(
            loading.filter_map(|copy| Some((copy.def().name.clone(), replica.loading.progress(copy.id())?))),
        );
    }
    copying
}

/// This node's position among those that drain: a log index at which its drain is applied. It stays the same until the
/// drain ends. Of two nodes the one with the higher index knows of the other's drain, and waits for it.
pub(crate) fn drain_order(node: &NodeShared, replica: &Replica) -> Option<u64> {
    let (view, mut drained_at) = (replica.store.view(), replica.drained_at.lock());
    let is_logged = node.lifecycle.is_draining() && replica.own_member(&view)?.draining;
    is_logged.then(|| *drained_at.get_or_insert(view.applied_index().0))
}

pub(crate) fn answer(node: &NodeShared, replica: Option<&Replica>) -> Answer {
    let own = own(node, replica);
    let json = serde_json::to_string(&own).expect("details are plain values");

    Answer::Details { of: own.of, json: format!("{json:REPORT_BYTES_MIN$}") }
}

/// Asks every member, and waits at most `within_ms` for each.
pub(crate) async fn of_all(node: &NodeShared, replica: &Replica, within_ms: u64) -> Vec<Reported> {
    let ask = |member: KnownMember| async move {
        match member.id == replica.node() {
            true => own(node, Some(replica)),
            false => of_other(replica, member, within_ms).await,
        }
    };
    join_all(replica.peers.members().into_iter().map(ask)).await
}

pub(crate) fn of_other(replica: &Replica, member: KnownMember, within_ms: u64) -> Boxed<'_, Reported> {
    runtime::boxed(async move {
        let unknown = NodeDetails::unknown(member.name.clone());
        let asked_unix_ms = runtime::unix_ms();
        match replica.peers.call_within(&member, &Call::Details, within_ms).await {
            // The node may run under another id.
            Ok(Answer::Details { of: Some(of), json }) if of.node == member.id => {
                let Ok(reported) = serde_json::from_str::<Reported>(&json) else {
                    return Reported { of: Some(of), ..Reported::only(unknown) };
                };
                replica.member_disks.note(member.id, !reported.is_diskless);

                let clock_ahead_ms = reported.unix_ms.map(|theirs| {
                    theirs.wrapping_sub(theirs.max(asked_unix_ms).min(runtime::unix_ms())) as i64
                });
                Reported { of: Some(of), clock_ahead_ms, ..reported }
            }
            // A member that joins has no incarnation yet, and neither has a member that cannot open its data. A member whose
            // rejoin has failed runs under its former id.
            Ok(Answer::Details { json, .. }) => {
                let theirs =
                    serde_json::from_str::<Reported>(&json).ok().filter(|it| it.details.name == unknown.name);
                let Some(Reported { details, is_damaged, is_stopped_for_old_files, standing, .. }) = theirs
                else {
                    return Reported::only(unknown);
                };
                let problem = details.problem.filter(|_| details.copying.is_empty());

                Reported {
                    is_damaged,
                    is_stopped_for_old_files,
                    standing,
                    ..Reported::only(NodeDetails {
                        problem,
                        last_error: details.last_error,
                        copying: details.copying,
                        ..unknown
                    })
                }
            }
            _ => Reported::only(unknown),
        }
    })
}
