//! What a member says about its copy of one table, for the commands that plan and await a copy.

use serde::{Deserialize, Serialize};
use tabularaft_schema::{CopyMode, NodeName, TableId};
use tabularaft_store::{IndexState, IndexView, LogIndex, Room, TableView};

use super::Replica;
use super::progress::ObstacleCause;
use crate::base::progress::Progress;
use crate::base::runtime::Boxed;
use crate::base::{memory_limit, runtime, simulation, system};
use crate::rpc::client::KnownMember;
use crate::rpc::message::{Answer, Call};
use crate::transfer::room::unsaved_text;

const ANSWER_MS: u64 = 2_000;

/// It travels as JSON: add fields, never change one.
#[derive(Default, Serialize, Deserialize)]
#[serde(default)]
pub struct CopyReport {
    pub applied: LogIndex,
    pub copy: Option<ReportedCopy>,
    pub is_diskless: bool,
    pub disk_free_bytes: Option<u64>,
    /// What this copy must leave of the free space: the node's reserve, and the need of the other copies under way.
    pub disk_reserve_bytes: u64,
    /// Whether the disk has failed or hangs.
    pub has_disk_fault: bool,
    /// Changes as long as a checkpoint makes progress.
    pub checkpoint_steps: u64,
    pub resident_bytes: Option<u64>,
    pub memory_limit_bytes: Option<u64>,
}

/// It travels as JSON: add fields, never change one.
#[derive(Default, Serialize, Deserialize)]
#[serde(default)]
pub struct ReportedCopy {
    pub mode: Option<CopyMode>,
    pub is_loaded: bool,
    /// Whether the running node has got the copy by a change of the schema.
    pub is_added: bool,
    pub is_read_from_disk: bool,
    pub records: u64,
    /// Keys and values together.
    pub payload_bytes: u64,
    /// As `table info` shows them.
    pub held_bytes: u64,
    /// What the indexes take while they are built on disk: those that can be stored, and all. `None` if that is not known.
    pub storable_index_bytes: Option<u64>,
    pub all_index_bytes: Option<u64>,
    /// Of the transfer, while one is under way.
    pub transfer: Option<Progress>,
    /// `Some` while the records have to be read from the disk into memory.
    pub refill: Option<Progress>,
    /// `Some` while an active index is not built, or not in its place.
    pub indexing: Option<Progress>,
    /// The free space for which the build of an index waits.
    pub index_awaits_bytes: Option<u64>,
    /// Why the transfer, or the first save of a loaded copy, waits for free space.
    pub lack_of_room: Option<String>,
    /// The node that has sent the records of an added copy.
    pub source: Option<NodeName>,
    pub failures: u64,
    pub last_failure: Option<String>,
    /// How many snapshots the node has installed. Each snapshot replaces the copy, and begins its indexes again.
    pub snapshots: u64,
}

impl CopyReport {
    pub fn own(replica: &Replica, table: TableId) -> Self {
        let view = replica.store.view();
        Self {
            applied: view.applied_index(),
            copy: view.table(table).map(|copy| ReportedCopy::own(replica, copy)),
            is_diskless: replica.member_disks.has_disk(replica.node()) == Some(false),
            disk_free_bytes: replica.store.free_bytes(),
            disk_reserve_bytes: replica.working_space().bulk_reserve_bytes()
                + view
                    .tables()
                    .filter(|copy| copy.id() != table)
                    .map(|copy| coming_bytes(replica, copy))
                    .sum::<u64>(),
            has_disk_fault: replica.disk_failure().is_some() || replica.disk_hung_for().is_some(),
            checkpoint_steps: replica.store.checkpoint_steps(),
            // It would differ between two runs of a seed.
            resident_bytes: if simulation::is_running() { None } else { system::resident_bytes() },
            memory_limit_bytes: memory_limit::limit_bytes(),
        }
    }

    /// The error says why the member gives no report.
    pub fn ask<'a>(
        replica: &'a Replica,
        member: &'a KnownMember,
        table: TableId,
    ) -> Boxed<'a, Result<Self, String>> {
        runtime::boxed(async move {
            match call(replica, member, &Call::CopyReport { table }).await? {
                Answer::Json(json) => serde_json::from_str(&json).map_err(|error| error.to_string()),
                Answer::Failed(why) => Err(why),
                other => Err(format!("it answered {other:?}")),
            }
        })
    }

    /// The room of the member's volume; `None` if the member has no disk, or does not tell.
    pub fn room(&self) -> Option<Room> {
        Some(Room::new(self.disk_free_bytes?, self.disk_reserve_bytes))
    }
}

impl ReportedCopy {
    pub fn own(replica: &Replica, copy: &TableView) -> Self {
        let attempts = replica.loading.attempts(copy.id());
        let source = attempts.source.filter(|(_, at)| copy.added_at().is_some_and(|added| added <= *at));
        let lack_of_room =
            replica.loading.obstacles.lock().get(&copy.id()).and_then(|obstacle| match &obstacle.cause {
                ObstacleCause::NoRoom(why) => Some(why.clone()),
                ObstacleCause::Holder(_) => None,
            });

        let unsaved = copy.why_unsaved().map(|why| unsaved_text(&replica.name, why));
        let active = copy.indexes().iter().filter(|index| index.is_active());
        let (refilled, to_refill) = copy.refill_progress().unwrap_or_default();
        let awaits_refill = copy.is_read_from_disk() && copy.mode() != CopyMode::DiscOnly;
        Self {
            // Local content keeps its former mode while it has no room.
            mode: unsaved
                .as_ref()
                .and_then(|_| replica.store.view().schema().table_by_id(copy.id())?.mode_on(&replica.name))
                .or(Some(copy.mode())),
            is_loaded: copy.is_ready(),
            is_added: copy.added_at().is_some(),
            is_read_from_disk: copy.is_read_from_disk(),
            records: copy.len(),
            payload_bytes: copy.payload_bytes(),
            held_bytes: copy.bytes(),
            storable_index_bytes: build_bytes(
                copy.indexes().iter().filter(|index| index.def().can_be_stored()),
            ),
            all_index_bytes: build_bytes(copy.indexes().iter()),
            transfer: replica.loading.progress(copy.id()),
            refill: awaits_refill.then(|| Progress::of_records(refilled, to_refill)),
            indexing: active.filter_map(build_progress).max_by_key(|build| build.records),
            index_awaits_bytes: copy.indexes().iter().filter_map(IndexView::awaited_free_bytes).max(),
            lack_of_room: if copy.is_ready() { unsaved } else { lack_of_room },
            source: source.map(|(name, _)| name),
            failures: attempts.failures,
            last_failure: attempts.last_failure,
            snapshots: replica.peers.counters().snapshots_installed.get(),
        }
    }
}

/// About what a copy that is under way has yet to write.
fn coming_bytes(replica: &Replica, copy: &TableView) -> u64 {
    match (copy.mode(), replica.loading.progress(copy.id())) {
        (CopyMode::Disc, Some(transfer)) => transfer.bytes_total,
        (CopyMode::DiscOnly, Some(transfer)) => transfer.bytes_total.saturating_sub(transfer.bytes),
        _ if copy.is_being_saved() => copy.payload_bytes(),
        _ => 0,
    }
}

/// About what a new copy of this node's records takes on disk; `None` unless this node has loaded the table.
pub async fn tree_bytes(replica: &Replica, table: TableId) -> Option<u64> {
    let copy = replica.store.view().table(table).filter(|copy| copy.is_ready()).cloned()?;
    runtime::blocking(move || copy.tree_bytes()).await.ok()
}

/// The same of a member; also `None` if the member does not answer.
pub async fn tree_bytes_at(replica: &Replica, member: &KnownMember, table: TableId) -> Option<u64> {
    let Ok(Answer::Json(json)) = call(replica, member, &Call::TreeBytes { table }).await else { return None };
    serde_json::from_str(&json).ok()
}

fn build_bytes<'i>(indexes: impl Iterator<Item = &'i IndexView>) -> Option<u64> {
    indexes.map(|index| index.is_ready().then(|| index.build_bytes())).sum()
}

/// An index whose function the program lacks is never built.
fn build_progress(index: &IndexView) -> Option<Progress> {
    let (records, records_total) = match index.state() {
        IndexState::Building { records, records_total } => (records, records_total),
        _ => index.rebuild_progress()?,
    };
    Some(Progress::of_records(records, records_total))
}

async fn call(replica: &Replica, member: &KnownMember, call: &Call) -> Result<Answer, String> {
    let answer = replica.peers.call_within(member, call, replica.config.patience_ms(ANSWER_MS));
    answer.await.map_err(|error| error.to_string())
}
