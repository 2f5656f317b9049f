//! Deletes owned records whose owners have ended: each incarnation announces itself, and the leader deletes the
//! records of earlier ones.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Instant;

use bytes::Bytes;
use tabularaft_schema::{NodeId, TableId};
use tabularaft_store::{Incarnation, MemberChange, MemberStatus, SystemState, View};

use super::Replica;
use super::liveness::Liveness;
use super::reconcile::{Next, Reconcile};
use crate::base::runtime;
use crate::base::simulation;
use crate::engine::raft::Leadership;
use crate::engine::write::{Op, Request, conditional_deletions};
use crate::transport::fault_log::{FaultLog, Report};

/// While this node leads: deletes the records of ended incarnations, and those of members that stay down.
#[derive(Default)]
pub(crate) struct OwnerCleanup {
    liveness: Liveness,
    unheard: FaultLog,
    /// The owners at the last scan that found nothing to delete.
    clean: Option<Owners>,
}

impl Reconcile for OwnerCleanup {
    const PAUSE_MS: u64 = 1_000;

    async fn reconcile(&mut self, replica: &Arc<Replica>) -> Next {
        let unreachable = unreachable_members(replica, &mut self.liveness);
        report_unheard(replica, &self.unheard);
        let view = replica.store.view();
        let owners = Owners::of(&view, unreachable);
        if self.clean.as_ref() != Some(&owners) {
            let (looked, unreachable) = (Arc::clone(&view), owners.unreachable.clone());
            let Ok(ended) = runtime::blocking(move || orphans(&looked, &unreachable)).await else {
                return Next::Soon;
            };
            simulation::mark!("look for records that outlived their owners");
            self.clean = (ended.is_empty() && owners.is_all_there).then_some(owners);
            for request in ended {
                let deleted = async { replica.write_patiently(replica.in_this_term(request)?).await };
                if let Err(error) = deleted.await {
                    tracing::debug!(%error, "owned records of an ended incarnation are not deleted yet");
                }
            }
        }
        // Other nodes may become unreachable, which no change notification reports.
        let has_others = replica.raft().is_none_or(|raft| !raft.is_alone());
        if self.clean.is_none() || has_others { Next::Soon } else { Next::OnChange }
    }
}

/// Logs which nodes do not answer this leader, even if their connections are open.
fn report_unheard(replica: &Replica, unheard: &FaultLog) {
    let Some(raft) = replica.raft() else { return };
    let now = runtime::now();
    let is_late = |at: Instant| now.saturating_duration_since(at) >= runtime::ms(replica.config.election_ms);
    for (node, at) in raft.last_contacts() {
        // A node that has never answered may only just have learned of this leader.
        let Some(at) = at else { continue };
        let view = replica.store.view();
        let Some(member) = view.system().members.get(&node) else { continue };
        if !is_late(at) {
            if unheard.over(&member.address) {
                tracing::info!(peer = %member.name, address = member.address, "a peer answers again");
            }
        } else if let Some(Report { times, .. }) = unheard.note(&member.address, "no answer") {
            let for_ms = now.saturating_duration_since(at).as_millis() as u64;
            tracing::warn!(peer = %member.name, address = member.address, times, for_ms, "a peer does not answer this leader");
        }
    }
}

/// Everything, besides the record itself, that decides whether an owned record has outlived its owner. No record
/// is written for an incarnation that has ended, so while this is unchanged, a table without such records gets
/// none.
#[derive(Debug, PartialEq, Eq)]
struct Owners {
    starts: Vec<(NodeId, u64)>,
    unreachable: BTreeSet<NodeId>,
    /// Tables with owned records.
    tables: Vec<TableId>,
    is_all_there: bool,
}

impl Owners {
    /// An incarnation that is down has no grace period: it never serves again. It may still run, as an unreachable one may.
    fn of(view: &View, mut unreachable: BTreeSet<NodeId>) -> Self {
        let down = view.system().members.iter().filter(|(_, member)| member.status == MemberStatus::Down);
        unreachable.extend(down.map(|(node, _)| *node));
        let owned = view.schema().tables().filter(|table| table.def.options.owned);
        let tables: Vec<TableId> = owned.map(|table| table.id).collect();
        let is_there = |id: &TableId| view.table(*id).is_some_and(|copy| copy.is_ready());
        let is_all_there = tables.iter().all(is_there);
        let starts = view.system().members.iter().map(|(id, member)| (*id, member.start)).collect();
        Self { starts, unreachable, tables, is_all_there }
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

/// Requests that delete the owned records whose owners have ended or are unreachable, unless a record has been
/// written again meanwhile.
fn orphans(view: &View, unreachable: &BTreeSet<NodeId>) -> Vec<Request> {
    let mut requests = Vec::new();
    for table in view.schema().tables() {
        if !table.def.options.owned {
            continue;
        }
        let Some(copy) = view.table(table.id).filter(|copy| copy.is_ready()) else { continue };
        // Grouped by owner if that has not ended: it may still be running, and then has to find out what was
        // deleted.
        let mut found: BTreeMap<Option<Incarnation>, Vec<(Bytes, u64)>> = BTreeMap::new();
        for stored in copy.rows().filter_map(Result::ok) {
            let Some(owner) = stored.owner() else { continue };
            let has_ended = has_ended(view.system(), owner);
            if has_ended || unreachable.contains(&owner.node) {
                let record = (Bytes::copy_from_slice(stored.key()), stored.version());
                found.entry((!has_ended).then_some(owner)).or_default().push(record);
            }
        }
        for (unreachable, records) in found {
            requests.extend(
                conditional_deletions(table.id, records).into_iter().map(|op| deletion(unreachable, op)),
            );
        }
    }
    requests
}

fn deletion(unreachable: Option<Incarnation>, op: Op) -> Request {
    let named =
        unreachable.map(|Incarnation { node, start }| Op::Member(MemberChange::Purged { node, start }));
    Request::transaction(Vec::new(), named.into_iter().chain([op]).collect(), None)
}

/// An incarnation has ended when its node was removed, or has started a newer one.
fn has_ended(system: &SystemState, owner: Incarnation) -> bool {
    system.members.get(&owner.node).is_none_or(|member| !owner.is_current(member.start))
}
