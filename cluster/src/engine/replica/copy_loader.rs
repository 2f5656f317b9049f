//! Loads the copies that a restart or a change of the schema left without content: ram tables, and new copies.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Instant;

use tabularaft_schema::{CopyMode, NodeId, TableDef, TableId};
use tabularaft_store::{CopyState, LogIndex, MemberStatus};

use super::Replica;
use super::reconcile::{Next, Reconcile};
use crate::base::backoff::Backoff;
use crate::base::runtime;
use crate::engine::config::downing::OnDown;
use crate::engine::raft::Hearing;
use crate::engine::rpc::message::{Answer, Call, Description};
use crate::engine::transfer::{CopyError, OpenedCopy, blocking};
use crate::engine::write::{Op, Request};
use crate::transport::fault_log::Report;

const POLL_MS: u64 = 50;
/// All members are asked at once. While none has the wanted tables, the interval doubles, up to this.
const ASK_AGAIN_MS_MAX: u64 = 1_000;
const ANSWER_MS: u64 = 1_000;

/// A copy that has to be loaded.
#[derive(Clone)]
struct Wanted {
    id: TableId,
    def: Arc<TableDef>,
    mode: CopyMode,
    floor: LogIndex,
}

#[derive(Default)]
pub(crate) struct CopyLoader {
    /// Since when this node, as the leader, has found no live copy of a table.
    lost_since: BTreeMap<TableId, Instant>,
    asking: Asking,
}

impl Reconcile for CopyLoader {
    const PAUSE_MS: u64 = POLL_MS;

    async fn reconcile(&mut self, replica: &Arc<Replica>) -> Next {
        let wanted = wanted(replica);
        self.lost_since.retain(|id, _| wanted.iter().any(|wanted| wanted.id == *id));
        if wanted.is_empty() || !knows_leader(replica) {
            self.asking = Asking::default();
            return if wanted.is_empty() { Next::OnChange } else { Next::Soon };
        }
        if self.asking.is_due(runtime::now(), wanted.iter().map(|wanted| wanted.id).collect()) {
            let (described, all_answered) = descriptions(replica).await;
            for table in wanted {
                load(replica, &table, &described, all_answered, &mut self.lost_since).await;
            }
        }
        Next::Soon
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
    replica.is_leading() || matches!(replica.hearing(), Hearing::Majority(_))
}

/// The copies to load, those with the highest load order first.
fn wanted(replica: &Replica) -> Vec<Wanted> {
    let view = replica.store.view();
    let loading = view.tables().filter_map(|copy| match copy.state() {
        // A floor ahead of what is applied: the records are here already, and the log has yet to reach them.
        CopyState::Loading { floor, .. } if floor <= view.applied_index() => {
            Some(Wanted { id: copy.id(), def: Arc::clone(copy.def()), mode: copy.mode(), floor })
        }
        _ => None,
    });
    let mut wanted: Vec<Wanted> = loading.collect();
    wanted.sort_by_key(|table| (Reverse(table.def.options.load_order), table.id));
    wanted
}

/// What the other members report that they hold, with their addresses; and whether all of them answered
/// that have not [stopped](has_stopped).
async fn descriptions(replica: &Replica) -> (Vec<(String, Description)>, bool) {
    let others = replica.peers.members().into_iter().filter(|member| member.id != replica.node());
    let asked = others.map(|member| async move {
        match replica
            .peers
            .call_within(&member.address, &Call::Describe, replica.config.patience_ms(ANSWER_MS))
            .await
        {
            Ok(Answer::Describe(description)) => Ok((member.address, *description)),
            _ => Err(member.id),
        }
    });
    let answers: Vec<_> = futures::future::join_all(asked).await;
    let all = answers.iter().filter_map(|answer| answer.as_ref().err()).all(|id| has_stopped(replica, *id));
    (answers.into_iter().flatten().collect(), all)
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

async fn load(
    replica: &Arc<Replica>,
    table: &Wanted,
    described: &[(String, Description)],
    all_answered: bool,
    lost_since: &mut BTreeMap<TableId, Instant>,
) {
    let ready = |description: &Description| {
        description.tables.iter().any(|held| held.id == table.id && !held.loading)
    };
    let mut sources: Vec<_> = described.iter().filter(|(_, description)| ready(description)).collect();
    let preferred = replica.loading.preferred(table.id);
    sources.sort_by_key(|(_, description)| Some(&description.name) != preferred.as_ref());
    if sources.is_empty() && replica.is_leading() {
        restart_if_lost(replica, table, all_answered, lost_since).await;
        return;
    }
    lost_since.remove(&table.id);
    for (address, _) in sources {
        match copy(replica, table, address).await {
            Ok(()) => return,
            Err(error) => {
                if let Some(Report { times, .. }) = replica.peers.faults.note(address, "copy not loaded") {
                    let (table, peer) = (&table.def.name, replica.peers.name_at(address));
                    tracing::warn!(%table, peer, address, times, %error, "a copy was not loaded, it is tried again");
                }
            }
        }
    }
}

async fn copy(replica: &Arc<Replica>, table: &Wanted, address: &str) -> Result<(), CopyError> {
    let term = replica.term();
    let source = OpenedCopy::open(Arc::clone(&replica.peers), address, table.floor, term).await?;
    let loaded = match source.offers(table.id) {
        Some(offered) => {
            let builder = replica.store.table_builder(table.id, Arc::clone(&table.def), table.mode);
            let on_progress = |progress| replica.loading.set_progress(table.id, progress);
            source.fetch(offered, builder, &on_progress).await.map(Some)
        }
        None => Ok(None),
    };
    let at = source.at;
    source.close().await;
    replica.loading.ended(table.id);
    let Some(loaded) = loaded? else { return Ok(()) };
    let store = Arc::clone(&replica.store);
    let installed = blocking(move || {
        let mut writer = store.writer();
        writer.install_table(loaded, at)?;
        writer.publish();
        Ok(())
    });
    installed.await?;
    tracing::info!(table = %table.def.name, %at, "copy loaded");
    Ok(())
}

/// Called when no member that answers has the table's content. The others may have it, so they get some time to
/// appear; then the leader declares the content lost, and the table restarts empty, on all nodes at one log index.
async fn restart_if_lost(
    replica: &Arc<Replica>,
    table: &Wanted,
    all_answered: bool,
    lost_since: &mut BTreeMap<TableId, Instant>,
) {
    let since = *lost_since.entry(table.id).or_insert_with(runtime::now);
    let waited = runtime::now().saturating_duration_since(since);
    if !all_answered && waited < runtime::ms(replica.config.ram_grace_ms) {
        return;
    }
    tracing::warn!(table = %table.def.name, "no live copy of this ram table is left, it starts again empty");
    let request = Request::one(Op::Restart { table: table.id });
    if let Err(error) = replica.write_as_leader(request).await {
        tracing::debug!(%error, "the table was not restarted");
    }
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
