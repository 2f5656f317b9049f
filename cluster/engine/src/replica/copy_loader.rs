//! Loads the copies that a restart or a change of the schema left without content: ram tables, and new copies.

use std::cmp::Reverse;
use std::collections::{BTreeSet, HashMap, VecDeque};
use std::sync::Arc;
use std::time::Instant;

use litemap::LiteMap;
use tabularaft_schema::__private::LeanSort;
use tabularaft_schema::{NodeId, Table, TableId, TableName};
use tabularaft_store::{CopyState, LogIndex, MemberStatus, NoRoom, TableSize, View};

use super::copy_run::{Task, Wanted, copy};
use super::copy_sources::{Source, why_waiting};
use super::progress::{Obstacle, ObstacleCause};
use super::reconcile::{Next, Reconcile};
use super::restart_notes::note_restarts;
use super::{Replica, informants, source_history};
use crate::base::backoff::Backoff;
use crate::base::concurrent::join_all;
use crate::base::simulation::{self, Mutation};
use crate::base::{logging, runtime};
use crate::config::downing::OnDown;
use crate::raft::{Hearing, RaftHandle, last_changes, voters_of};
use crate::transfer::room::take_least_room;
use crate::transfer::{CopyError, OpenedCopy};
use crate::transport::fault_log::Report;
use crate::write::{Op, Request, held_copies};

const POLL_MS: u64 = 50;
/// The members are asked at once. While none has the wanted tables, the interval doubles, up to this.
const ASK_AGAIN_MS_MAX: u64 = 1_000;

#[derive(Default)]
pub(crate) struct CopyLoader {
    /// Since when this node, as the leader, has found no live copy of a table, and what it had applied then.
    lost_since: LiteMap<TableId, (Instant, LogIndex)>,
    /// A copy of this index or later will do, because the table has not changed from there to its floor. So a member
    /// can give its disc copy although it has been away for longer than the log is kept.
    unchanged_since: HashMap<(TableId, LogIndex), LogIndex>,
    /// The tables that no member gave at the last attempt. A learner gives none until it has caught up.
    withheld: BTreeSet<TableId>,
    asking: Asking,
}

impl Reconcile for CopyLoader {
    const PAUSE_MS: u64 = POLL_MS;

    async fn reconcile(&mut self, replica: &Arc<Replica>) -> Next {
        let mut wanted = wanted(replica);
        if wanted.is_empty() {
            *self = Self::default();
            replica.loading.obstacles.lock().clear();
            return Next::OnChange;
        }
        self.lost_since
            .retain(|id, _| replica.is_leading() && wanted.iter().any(|wanted| wanted.table.id == *id));
        if !knows_leader(replica) {
            self.asking = Asking::default();
            return Next::Soon;
        }
        if self.asking.is_due(runtime::now(), wanted.iter().map(|wanted| wanted.table.id).collect()) {
            // A voter may have to take a table from any member, or to declare it lost.
            let asks_all = replica.electorate().has(replica.node());
            let sources =
                if asks_all { Source::ask_all(replica).await } else { ask_some(replica, &wanted).await };
            let too_large = take_out_too_large(replica, &mut wanted, &sources);
            self.explain(replica, &wanted, &sources, too_large).await;
            if asks_all {
                self.restart_lost(replica, &wanted, &sources).await;
            }
            self.load(replica, &wanted, &sources).await;
        }
        Next::Soon
    }
}

impl CopyLoader {
    /// Reports the tables that wait for a member's disk beside the other `reasons`, and looks up their last changes while
    /// the log has them.
    async fn explain(
        &mut self,
        replica: &Replica,
        wanted: &[Wanted],
        sources: &[Source],
        mut reasons: LiteMap<TableId, Obstacle>,
    ) {
        let mut floors = LiteMap::new_vec();
        for wanted in wanted {
            let needed = if self.withheld.remove(&wanted.table.id)
                && !is_on_a_following_voter(replica, &wanted.table, sources)
            {
                LogIndex(u64::MAX)
            } else {
                wanted.floor
            };
            let Some(why) = why_waiting(replica, &wanted.table, sources, needed) else {
                continue;
            };
            reasons.insert(wanted.table.id, why);
            if !self.unchanged_since.contains_key(&wanted.key()) {
                floors.insert(wanted.table.id, wanted.floor);
            }
        }

        *replica.loading.obstacles.lock() = reasons;
        if floors.is_empty() {
            return;
        }
        let log = replica.log.clone();
        // A failed read is reported by the task that watches the disk.
        let Ok(Ok(changes)) = runtime::blocking(move || last_changes(&log, &floors)).await else { return };
        let found = wanted.iter().filter_map(|wanted| Some((wanted.key(), *changes.get(&wanted.table.id)?)));
        self.unchanged_since.extend(found);
    }

    /// `None`: no member has the table.
    fn task<'a>(&self, replica: &Replica, wanted: &'a Wanted, sources: &'a [Source]) -> Option<Task<'a>> {
        let mut holders: Vec<&Source> =
            sources.iter().filter(|source| source.has_loaded(wanted.table.id)).collect();
        holders.first()?;
        let needed = self.unchanged_since.get(&wanted.key()).copied().unwrap_or(wanted.floor);
        let preferred = replica.loading.preferred(wanted.table.id);
        let is_preferred = |source: &Source| Some(&source.member.name) == preferred.as_ref();
        holders.retain(|source| source.applied() >= Some(needed) || is_preferred(source));
        holders.lean_sort_by_key(|source| !is_preferred(source));
        Some(Task { wanted, needed, holders: holders.into_iter().map(|source| &source.member).collect() })
    }

    /// Tables that follow each other and have the same source come from one view.
    async fn load(&mut self, replica: &Arc<Replica>, wanted: &[Wanted], sources: &[Source]) {
        let mut tasks: Vec<_> =
            wanted.iter().filter_map(|wanted| self.task(replica, wanted, sources)).collect();
        while let Some(first) = tasks.first() {
            let Some(&member) = first.holders.front() else {
                self.withheld.insert(tasks.remove(0).wanted.table.id);
                continue;
            };
            let count = tasks
                .iter()
                .take_while(|task| task.holders.front().is_some_and(|holder| holder.id == member.id))
                .count();
            let mut run: VecDeque<_> = tasks.drain(..count).collect();
            let needed = run.iter().map(|task| task.needed).max().unwrap_or(LogIndex(0));
            let tables = run.iter().map(|task| task.wanted.table.id).collect();
            let opened = OpenedCopy::open_view(
                Arc::clone(&replica.peers),
                &member.address,
                needed,
                replica.term(),
                Some(tables),
            )
            .await;
            let opened = async { source_history::check(replica, opened?).await }.await;
            let is_open = opened.is_ok();
            let copied = async { copy(replica, &mut run, opened?).await }.await;
            let Err(error) = copied else {
                tasks.splice(..0, run);
                continue;
            };
            if let Some((failed, Report { times, .. })) =
                run.front().zip(replica.peers.faults.note(member.name.as_str(), "copy not loaded"))
            {
                logging::warn!(
                    table = %failed.wanted.table.def.name, peer = %member.name, address = member.address, times, %error,
                    "a copy was not loaded, it is tried again"
                );
            }
            if let Some(failed) = run.front().filter(|_| {
                is_open
                    && matches!(
                        error,
                        CopyError::Failed { .. }
                            | CopyError::Busy { .. }
                            | CopyError::Store(_)
                            | CopyError::NoRoom(_)
                    )
            }) {
                replica.loading.note_failure(failed.wanted.table.id, error.to_string());
            }
            if let (Some(failed), CopyError::NoRoom(no_room)) = (run.front(), &error) {
                replica
                    .loading
                    .obstacles
                    .lock()
                    .insert(failed.wanted.table.id, lack_of_room(replica, no_room));
            }
            // The fault of one table must not keep the others from their source.
            let failed = if is_open && !matches!(error, CopyError::Source { .. }) { 1 } else { run.len() };
            for task in run.iter_mut().take(failed) {
                task.holders.pop_front();
            }
            tasks.splice(..0, run);
        }
    }

    /// The leader starts the tables again empty that no member has, on all nodes at one index.
    async fn restart_lost(&mut self, replica: &Replica, wanted: &[Wanted], sources: &[Source]) {
        let mut lost: Vec<&Table> = Vec::new();
        for Wanted { table, .. } in wanted {
            if sources.iter().any(|source| source.has_loaded(table.id)) {
                self.lost_since.remove(&table.id);
            } else if replica.is_leading() && self.is_lost(replica, table, sources) {
                logging::warn!(table = %table.def.name, "no live copy of this table is left, it starts again empty");
                lost.push(table);
            }
        }
        if lost.is_empty() {
            return;
        }

        // The term may change while the note is written, and the tables are lost only by the answers of this term.
        let restarts = lost.iter().map(|table| Op::Restart { table: table.id }).collect();
        let Ok(restart) = replica.in_this_term(Request::transaction(Vec::new(), restarts, None)) else {
            return;
        };

        // The note comes first, so that no backup has the empty table without the note.
        if let Err(error) = note_restarts(replica, &lost).await {
            logging::debug!(%error, "the restart of tables was not noted");
        }
        if let Err(error) = replica.write_as_leader(restart).await {
            logging::debug!(%error, "the tables were not restarted");
        }
    }

    /// Called when no member that answers has the table's records. Those that may have them in memory get some time to
    /// appear, and those that may have them on disk any time.
    fn is_lost(&mut self, replica: &Replica, table: &Table, sources: &[Source]) -> bool {
        let now = runtime::now();
        let (since, index) =
            *self.lost_since.entry(table.id).or_insert((now, replica.store.view().applied_index()));
        // A member that is behind may get the records from its log.
        let may_be_on_disk = |source: &Source| source.keeps_on_disk(table) && source.applied() < Some(index);
        if sources.iter().any(may_be_on_disk) && !simulation::has(Mutation::DisksNotAwaited) {
            return false;
        }
        let is_in_grace = now - since < runtime::ms(replica.config.ram_grace_ms);
        let mut silent =
            sources.iter().filter(|source| source.description.is_none()).map(|source| source.member.id);
        !silent.any(|id| follows(replica, id) || (is_in_grace && !has_stopped(replica, id)))
    }
}

/// When the members are asked next.
#[derive(Debug, Default)]
struct Asking {
    wanted: Vec<TableId>,
    due: Option<Instant>,
    backoff: Backoff,
}

impl Asking {
    /// Whether to ask now for these tables: at once if the set has changed, else after a pause that doubles.
    fn is_due(&mut self, now: Instant, wanted: Vec<TableId>) -> bool {
        if wanted != self.wanted {
            *self = Self {
                wanted,
                due: None,
                backoff: Backoff::new(runtime::ms(POLL_MS), runtime::ms(ASK_AGAIN_MS_MAX)),
            };
        }
        if self.due.is_some_and(|due| now < due) {
            return false;
        }
        self.due = Some(now + self.backoff.pause());
        true
    }
}

/// Before there is a leader nothing is certain: the node that is elected may have the copy. The leader recorded on
/// this node's disk may have been replaced, so only recent contact counts.
fn knows_leader(replica: &Replica) -> bool {
    replica.raft().is_some_and(RaftHandle::leads) || matches!(replica.hearing(), Hearing::Majority(_))
}

/// The copies to load, those with the highest load order first.
fn wanted(replica: &Replica) -> Vec<Wanted> {
    let view = replica.store.view();
    let loading = view.tables().filter_map(|copy| match copy.state() {
        // A floor ahead of what is applied: the records are here already, and the log has yet to reach them.
        CopyState::Loading { floor, .. } if floor <= view.applied_index() => Some(Wanted {
            table: Arc::clone(view.schema().table_by_id(copy.id())?),
            mode: copy.mode(),
            floor,
        }),
        _ => None,
    });
    let mut wanted: Vec<Wanted> = loading.collect();
    if let Some(list) = unannounced_list(replica, &view) {
        wanted.retain(|wanted| held_copies::is_listed(list, &wanted.table));
    }
    wanted.lean_sort_by_key(|Wanted { table, .. }| (Reverse(table.def.options.load_order), table.id));
    wanted
}

/// Takes out the copies that would fill this node's volume, and returns why they wait.
fn take_out_too_large(
    replica: &Replica,
    wanted: &mut Vec<Wanted>,
    sources: &[Source],
) -> LiteMap<TableId, Obstacle> {
    let schema = Arc::clone(replica.store.view().schema());
    let mut room = replica.store.room();
    let mut reasons = LiteMap::new_vec();
    wanted.retain(|Wanted { table, mode, .. }| {
        let Some((records, bytes)) = sources.iter().filter_map(|source| source.size_of(table.id)).max()
        else {
            return true;
        };
        let Err(no_room) = take_least_room(&mut room, &schema, table, *mode, TableSize::new(records, bytes))
        else {
            return true;
        };
        reasons.insert(table.id, lack_of_room(replica, &no_room));
        false
    });
    reasons
}

fn lack_of_room(replica: &Replica, no_room: &NoRoom) -> Obstacle {
    let why = format!("a copy does not fit on {}: {no_room}", replica.name);
    Obstacle { cause: ObstacleCause::NoRoom(why), absent: Vec::new() }
}

/// The `hold_only` list of a learner that has restarted with another one. Until the cluster has stored the list, the
/// schema gives the learner the tables of its former list.
fn unannounced_list<'a>(replica: &'a Replica, view: &View) -> Option<&'a BTreeSet<TableName>> {
    let list = replica.loading.hold_only.get()?;
    let will_be_stored = view.system().hold_only(replica.node()) != Some(list);

    (will_be_stored && !replica.electorate().has(replica.node())).then_some(list)
}

/// A voter that the log has outrun does not count. That voter may have missed its promotion, and then withholds its copy
/// as a learner does.
fn is_on_a_following_voter(replica: &Replica, table: &Table, sources: &[Source]) -> bool {
    let voters = voters_of(&replica.store.view());
    let purged = replica.log.bounds().purged.map(|purged| LogIndex(purged.index));

    sources.iter().any(|source| {
        voters.contains_key(&source.member.id) && source.has_loaded(table.id) && source.applied() >= purged
    })
}

/// Whether this member answers the leader's heartbeats. It is alive then, however long its description takes.
fn follows(replica: &Replica, id: NodeId) -> bool {
    let contact = replica.raft().and_then(|raft| *raft.last_contacts().get(&id)?);
    contact.is_some_and(|at| runtime::now() < at + runtime::ms(replica.config.election_ms))
}

/// Whether the log says that this member stops, and it has not answered this leader. It gets no grace period.
fn has_stopped(replica: &Replica, id: NodeId) -> bool {
    let stops = match replica.store.view().system().members.get(&id).map(|member| member.status) {
        Some(MemberStatus::ReadyForShutdown) => true,
        // Such a member keeps running, with its tables.
        Some(MemberStatus::Down) if replica.config.downing.on_down == OnDown::Stay => false,
        // If it did not stop cleanly, it has been away for longer than the grace period.
        Some(MemberStatus::Down) => replica.config.down_after_ms() >= replica.config.ram_grace_ms,
        _ => false,
    };
    stops && replica.raft().is_some_and(|raft| raft.acknowledged_by(id).is_none())
}

/// A learner asks its informants, and the sources that the operator has named.
async fn ask_some(replica: &Replica, wanted: &[Wanted]) -> Vec<Source> {
    let mut names: BTreeSet<_> = informants::members(replica).into_iter().map(|member| member.name).collect();
    names.extend(wanted.iter().filter_map(|wanted| replica.loading.preferred(wanted.table.id)));
    let asked = replica.peers.members().into_iter().filter(|member| names.contains(&member.name));
    join_all(asked.map(|member| Source::ask(replica, member))).await
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn members_that_have_nothing_are_asked_ever_more_seldom_and_at_once_for_something_else() {
        let (begin, mut asking) = (runtime::now(), Asking::default());
        let (first, second) = (vec![TableId(1)], vec![TableId(1), TableId(2)]);
        let looks = (0..10_000).step_by(POLL_MS as usize);
        let asked = looks.filter(|ms| asking.is_due(begin + runtime::ms(*ms), first.clone())).count();
        assert!((10..=16).contains(&asked), "{asked} times in ten seconds");
        assert!(asking.is_due(begin + runtime::ms(10_000), second));
    }
}
