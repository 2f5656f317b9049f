//! Deletes owned records whose owners have ended: each incarnation announces itself, and the leader deletes the
//! records of earlier ones.

use std::cmp::Reverse;
use std::collections::BTreeSet;
use std::sync::{Arc, Weak};
use std::time::{Duration, Instant};

use bytes::Bytes;
use litemap::LiteMap;
use tabularaft_schema::{NodeId, TableId};
use tabularaft_store::{Incarnation, MemberChange, MemberStatus, StoreError, SystemState, TableView, View};

use super::Replica;
use super::liveness::Liveness;
use super::reconcile::{Next, Reconcile};
use super::sliced_scan::{RecordOrder, SlicedScan};
use super::task_writes::BulkWriter;
use crate::base::{logging, runtime, simulation};
use crate::error::WriteError;
use crate::raft::Leadership;
use crate::rpc::dial_log::has_said_goodbye;
use crate::transport::fault_log::{FaultLog, Report};
use crate::write::{Op, Request, conditional_deletions};

/// A member that has stopped in order may be silent for this long without a warning.
const RESTART_MS: u64 = 60_000;
/// An entry with a `Purged` holds up all other writes for a round trip and for its own work. So the entry takes one
/// operation, and a further operation for each such part of a round trip.
const TRIP_PER_OPERATION: Duration = Duration::from_millis(4);
const OPERATIONS_PER_PURGE_MAX: usize = 10;

type Failure = Box<dyn std::error::Error + Send + Sync>;

/// The storage keys and versions of records, by their owner if that owner has not ended: the owner may still be running,
/// and then has to find out what was deleted.
type Orphans = LiteMap<Option<Incarnation>, Vec<(Bytes, u64)>>;

/// The number of each member's present incarnation.
type Starts = Vec<(NodeId, u64)>;

/// While this node leads: deletes the records of ended incarnations, and those of members that stay down.
#[derive(Default)]
pub(crate) struct OwnerCleanup {
    liveness: Liveness,
    unheard: FaultLog,
    /// Each member's incarnation, and when this leader first saw that incarnation.
    seen_since: LiteMap<NodeId, (u64, Instant)>,
    /// The owners at the last scan that found nothing to delete.
    clean: Option<Owners>,
    /// The incarnations at the last run.
    starts: Starts,
}

impl Reconcile for OwnerCleanup {
    const PAUSE_MS: u64 = 1_000;

    async fn reconcile(&mut self, replica: &Arc<Replica>) -> Next {
        let unreachable = unreachable_members(replica, &mut self.liveness);
        self.report_unheard(replica);
        let view = replica.store.view();
        let owners = Owners::of(&view, unreachable);
        let last_version = view.last_version();
        drop(view);
        self.starts.clone_from(&owners.starts);

        if self.clean.as_ref() != Some(&owners) {
            let mut is_clean = true;
            for (table, _) in &owners.tables {
                let cleaned = delete_orphans(replica, *table, &owners.unreachable, last_version).await;
                is_clean &= cleaned.unwrap_or_else(|why| {
                    logging::debug!(%why, "owned records of an ended incarnation are not deleted yet");
                    false
                });
            }
            simulation::mark!("look for records that outlived their owners");
            self.clean = is_clean.then_some(owners);
        }

        // Other nodes may become unreachable, which no change notification reports.
        let has_others = replica.raft().is_none_or(|raft| !raft.is_alone());
        if self.clean.is_none() || has_others { Next::Soon } else { Next::OnChange }
    }

    /// Ends as soon as an incarnation has ended, since the next incarnation waits for the cleanup.
    async fn pause(&mut self, replica: &Weak<Replica>) {
        let Some(mut changes) = replica.upgrade().map(|replica| replica.system_applied.clone()) else {
            return;
        };
        let other_starts = async {
            let differ = |_: &u64| replica.upgrade().is_none_or(|it| starts(&it.store.read()) != self.starts);
            if changes.wait_for(differ).await.is_err() {
                // Raft has stopped. An early end would let the task spin.
                std::future::pending::<()>().await;
            }
        };
        runtime::within(runtime::ms(Self::PAUSE_MS), other_starts).await;
    }
}

fn starts(view: &View) -> Starts {
    view.system().members.iter().map(|(id, member)| (*id, member.start)).collect()
}

impl OwnerCleanup {
    /// Logs which nodes do not answer this leader, even if their connections are open.
    fn report_unheard(&mut self, replica: &Replica) {
        let Some(raft) = replica.raft() else { return };
        let now = runtime::now();
        let view = replica.store.view();
        let members = &view.system().members;
        self.seen_since
            .retain(|node, (start, _)| members.get(node).is_some_and(|member| member.start == *start));

        for (node, at) in raft.last_contacts() {
            // A node that has never answered may only just have learned of this leader.
            let (Some(at), Some(member)) = (at, members.get(&node)) else { continue };
            // A new incarnation announces itself before the leader reaches it, and the former silence is not its own.
            let (_, seen_since) = *self.seen_since.entry(node).or_insert((member.start, now));
            let for_ms = now.saturating_duration_since(at.max(seen_since)).as_millis() as u64;
            if has_said_goodbye(member.status) && for_ms < RESTART_MS {
                continue;
            }

            if for_ms < replica.config.election_ms {
                if self.unheard.over(&member.address) {
                    logging::info!(peer = %member.name, address = member.address, "a peer answers again");
                }
            } else if let Some(Report { times, .. }) = self.unheard.note(&member.address, "no answer") {
                logging::warn!(peer = %member.name, address = member.address, times, for_ms, "a peer does not answer this leader");
            }
        }
    }
}

/// Everything, besides the record itself, that decides whether an owned record has outlived its owner. No record
/// gets an owner that has ended, so while this is unchanged, a table without such records gets none.
#[derive(Debug, PartialEq, Eq)]
struct Owners {
    starts: Starts,
    unreachable: BTreeSet<NodeId>,
    /// Tables with owned records. A scan holds only for the order in which it has read them; `None` without a loaded copy.
    tables: Vec<(TableId, Option<RecordOrder>)>,
}

impl Owners {
    /// An incarnation that is down has no grace period: it never serves again. It may still run, as an unreachable one may.
    fn of(view: &View, mut unreachable: BTreeSet<NodeId>) -> Self {
        let down = view.system().members.iter().filter(|(_, member)| member.status == MemberStatus::Down);
        unreachable.extend(down.map(|(node, _)| *node));
        let owned = view.schema().tables().filter(|table| table.def.options.owned);
        let order = |id| view.table(id).filter(|copy| copy.is_ready()).map(|copy| RecordOrder::of(copy));
        let tables = owned.map(|table| (table.id, order(table.id))).collect();
        Self { starts: starts(view), unreachable, tables }
    }
}

/// The members that this leader has not heard from for the grace period; none if it has no majority, since then it
/// may be cut off itself.
fn unreachable_members(replica: &Replica, liveness: &mut Liveness) -> BTreeSet<NodeId> {
    let leadership = replica.leadership.borrow().clone();
    let raft = replica.raft().filter(|_| replica.leads_a_majority());
    let (Leadership::Leading { term }, Some(raft)) = (leadership, raft) else {
        liveness.not_leading();
        return BTreeSet::new();
    };
    liveness.observe(runtime::now(), term, &raft.last_contacts(), runtime::ms(replica.config.owner_grace_ms))
}

/// Deletes a table's records whose owners have ended or are unreachable, and returns whether it is certain that there were
/// none. Records after `last_version` stay: their owner may have come back since it was found unreachable.
async fn delete_orphans(
    replica: &Replica,
    table: TableId,
    unreachable: &BTreeSet<NodeId>,
    last_version: u64,
) -> Result<bool, Failure> {
    let mut writer = BulkWriter::new(replica);
    let mut under_way: Option<SlicedScan> = None;
    let mut is_clean = true;
    loop {
        let view = replica.store.view();
        let Some(copy) = view.table(table).filter(|copy| copy.is_ready()).cloned() else { return Ok(false) };
        let mut scan = under_way.take().unwrap_or_else(|| SlicedScan::begin(&copy));
        let unreachable = unreachable.clone();
        let read = move || {
            next_orphans(&mut scan, &copy, view.system(), &unreachable, last_version)
                .map(|found| (scan, found))
        };
        let (scan, orphans) = runtime::blocking(read).await??;

        is_clean &= orphans.is_empty();
        for (unreachable, records) in orphans {
            delete(replica, &mut writer, unreachable, conditional_deletions(table, records)).await?;
        }
        if scan.is_complete() {
            writer.flush().await?;
            return Ok(is_clean);
        }
        under_way = Some(scan);
    }
}

/// The records of the next slice that have outlived their owners.
fn next_orphans(
    scan: &mut SlicedScan,
    copy: &TableView,
    system: &SystemState,
    unreachable: &BTreeSet<NodeId>,
    last_version: u64,
) -> Result<Orphans, StoreError> {
    let mut found = Orphans::new();
    scan.read_slice(copy, &mut |key, row| {
        let Some(owner) = row.owner() else { return };
        let has_ended = system.has_ended(owner);
        if has_ended || unreachable.contains(&owner.node) {
            // A newer record leaves the list empty, so that the next run looks again: another node may have edited the record.
            let record =
                (row.version() <= last_version).then(|| (Bytes::copy_from_slice(key), row.version()));
            found.entry((!has_ended).then_some(owner)).or_default().extend(record);
        }
    })?;
    Ok(found)
}

/// An owner that may still run learns of the deletions from the `Purged` in the same entry.
async fn delete(
    replica: &Replica,
    writer: &mut BulkWriter<'_>,
    unreachable: Option<Incarnation>,
    deletions: Vec<Op>,
) -> Result<(), WriteError> {
    let Some(Incarnation { node, start }) = unreachable else {
        for deletion in deletions {
            writer.send(replica.in_this_term(Request::one(deletion))?).await?;
        }
        return Ok(());
    };

    let purged = [Op::Member(MemberChange::Purged { node, start })];
    let operations = operations_per_purge(replica);
    for some in deletions.chunks(operations) {
        let request = Request::transaction(Vec::new(), [&purged, some].concat(), None);
        writer.send(replica.in_this_term(request)?).await?;

        // A second entry in flight would stand before callers' writes. But the wait for the answer takes a further round trip,
        // so distant voters keep their window.
        if operations < OPERATIONS_PER_PURGE_MAX {
            writer.flush().await?;
        }
    }
    Ok(())
}

/// By the round trip within which a majority of the voters answers the probes. If the leader does not probe enough voters, they
/// may be distant.
fn operations_per_purge(replica: &Replica) -> usize {
    let (voters, trips) = (replica.voters(), replica.round_trips.lock().clone());
    let trip_to =
        |voter| if voter == replica.node() { Some(Duration::ZERO) } else { trips.get(&voter).copied() };
    match voters.reached_by_majority(|voter| trip_to(voter).map(Reverse)) {
        Some(Reverse(trip)) => {
            OPERATIONS_PER_PURGE_MAX.min(1 + trip.div_duration_f64(TRIP_PER_OPERATION) as usize)
        }
        None => OPERATIONS_PER_PURGE_MAX,
    }
}
