//! Waits until this node is ready, and says which nodes and tables it waits for.

use std::sync::Arc;
use std::time::Duration;

use tabularaft_engine::base::concurrent::join_all;
use tabularaft_engine::base::runtime::{self, Boxed};
use tabularaft_engine::error::{NotReady, ReadError};
use tabularaft_engine::raft::Hearing;
use tabularaft_engine::replica::{Replica, waiting};
use tabularaft_engine::rpc::client::Callee;
use tabularaft_engine::voters::{Tally, Voters};
use tabularaft_schema::{NodeId, NodeName, TableName};
use tabularaft_store::{TableView, View};

use crate::node::health::indexes::{self, AwaitedIndex};
use crate::node::health::{self, Verdict};
use crate::node::shared::NodeShared;

const POLL_MS: u64 = 20;
const SETTLE_POLL_MS: u64 = 5;
const SETTLE_PATIENCE: Duration = Duration::from_secs(60);
const PROBE_MS: u64 = 700;

/// Which voters are present, as seen from this node.
#[derive(Debug, Clone, Default)]
pub(crate) struct VoterCount {
    pub(crate) need: usize,
    pub(crate) have: usize,
    pub(crate) missing: Vec<NodeName>,
}

/// Waits until the tables are loaded here with their indexes, and this node is current.
pub(crate) fn wait<'a>(
    node: &'a NodeShared,
    tables: &'a [&'a str],
    timeout: Duration,
) -> Boxed<'a, Result<(), NotReady>> {
    Box::pin(async move {
        let deadline = runtime::after(timeout);
        while !node.replica().is_some_and(|replica| is_ready(node, &replica, tables)) {
            if runtime::now() >= deadline {
                let (tables, why, presence) = match &node.replica() {
                    Some(replica) => (
                        not_loaded(replica, tables),
                        why_missing(node, replica, tables).await,
                        presence(replica).await,
                    ),
                    None => (Vec::new(), node.why_no_replica(), VoterCount::default()),
                };
                let VoterCount { need, have, missing } = presence;
                return Err(NotReady { waited: timeout, why, need, have, missing, tables });
            }
            runtime::sleep(runtime::ms(POLL_MS)).await;
        }

        if let Some(replica) = node.replica() {
            replica.await_owner_cleanup(tables, deadline).await;
        }
        Ok(())
    })
}

/// Waits for what a restarted node can do without its peers: the only voter applies its whole log, and the only member
/// becomes ready, though without its indexes unless it `waits_for_indexes`. It ends early if the node fails, or gets no
/// further for a minute; its health then says why.
pub(crate) async fn settle_alone(node: &NodeShared, replica: &Replica, waits_for_indexes: bool) {
    // Raft may not have published its voters yet.
    if !replica.began_as_sole_voter() {
        return;
    }
    let mut applied = replica.applied.clone();
    let mut give_up_at = runtime::after(SETTLE_PATIENCE);
    while runtime::now() < give_up_at {
        let verdict = health::of(node);
        let has_failed = verdict.process.is_some() || verdict.disk.is_some() || replica.tasks.have_ended();
        let has_peers = replica.store.view().system().members.len() > 1;
        let is_settled = if has_peers {
            // Without Raft it waits for a peer's word on its data.
            replica.is_leading() || replica.raft().is_none()
        } else if waits_for_indexes {
            verdict.why_not_ready().is_none()
        } else {
            verdict.why_not_current().is_none() && replica.store.view().tables().all(|copy| copy.is_ready())
        };
        if is_settled || has_failed {
            return;
        }
        if applied.borrow_and_update().has_changed() || builds_indexes(&replica.store.view()) {
            give_up_at = runtime::after(SETTLE_PATIENCE);
        }
        runtime::sleep(runtime::ms(SETTLE_POLL_MS)).await;
    }
}

fn builds_indexes(view: &View) -> bool {
    view.tables().any(|copy| indexes::awaited(copy).next().is_some())
}

fn is_loaded(copy: &TableView) -> bool {
    copy.is_ready() && indexes::awaited(copy).next().is_none()
}

/// Whether these tables can be read here (an empty list: all of them), and writes have a leader.
fn is_ready(node: &NodeShared, replica: &Replica, tables: &[&str]) -> bool {
    // In this order: catching up may add tables.
    health::of(node).why_not_current().is_none() && not_loaded(replica, tables).is_empty()
}

/// The given tables whose records or active indexes cannot be read here; for an empty list, those of all tables that this
/// node holds.
pub(crate) fn not_loaded(replica: &Replica, tables: &[&str]) -> Vec<TableName> {
    let view = replica.store.view();
    if tables.is_empty() {
        return view.tables().filter(|copy| !is_loaded(copy)).map(|copy| copy.def().name.clone()).collect();
    }
    let is_ready = |name: &TableName| view.table_named(name).is_some_and(|copy| is_loaded(copy));
    tables.iter().filter_map(|name| TableName::new(name).ok()).filter(|name| !is_ready(name)).collect()
}

async fn why_missing(node: &NodeShared, replica: &Replica, tables: &[&str]) -> String {
    let verdict = health::of(node);
    let schema = Arc::clone(replica.store.view().schema());
    let lacked = tables.iter().find(|table| schema.mode_on(table, &node.name).is_none());
    match lacked.filter(|_| verdict.why_not_current().is_none()).and_then(|name| TableName::new(name).ok()) {
        Some(name) if schema.table(name.as_str()).is_some() => ReadError::NoCopy(name).to_string(),
        Some(name) => ReadError::NoSuchTable(name).to_string(),
        None if verdict.why_not_current().is_none() => why_not_loaded(replica, tables),
        None => reason(&verdict, replica).await,
    }
}

/// Why a node is not ready, with more detail than its health may show.
pub(crate) async fn reason(verdict: &Verdict, replica: &Replica) -> String {
    let Some(why) = verdict.why_not_current() else { return why_not_loaded(replica, &[]) };
    let one_way = if verdict.lacks_quorum_first() { one_way_leader(replica).await } else { None };
    one_way.unwrap_or_else(|| why.to_owned())
}

/// What the given tables wait for; for an empty list, all tables.
fn why_not_loaded(replica: &Replica, tables: &[&str]) -> String {
    let view = replica.store.view();
    let copies: Vec<_> = view
        .tables()
        .filter(|copy| tables.is_empty() || tables.contains(&copy.def().name.as_str()))
        .collect();

    let awaited = copies.iter().flat_map(|copy| indexes::awaited(copy));
    if let Some(AwaitedIndex { copy, index, percent }) =
        awaited.max_by_key(|awaited| (awaited.percent, awaited.index.awaited_free_bytes()))
        && copies.iter().all(|copy| copy.is_ready())
    {
        let progress = match index.awaited_free_bytes() {
            Some(free_bytes) => indexes::awaiting_space_text(free_bytes),
            None => format!("{}% of the records are read", percent.unwrap_or(0)),
        };
        return format!(
            "secondary index {} of table {} is still being built: {progress}",
            index.def().name,
            copy.def().name
        );
    }

    let waiting = waiting::tables(replica).first().map(|(_, first)| format!(": {}", first.why));
    format!("tables are still being loaded{}", waiting.unwrap_or_default())
}

/// Asks a silent leader whether it still leads.
async fn one_way_leader(replica: &Replica) -> Option<String> {
    let leader = replica.leadership.borrow().leader();
    let (id, address) = leader.filter(|_| matches!(replica.hearing(), Hearing::Silence))?;
    let presence = replica.peers.presence_at(&address, replica.config.patience_ms(PROBE_MS)).await?;
    (presence.node == id && presence.leads).then(|| {
        format!(
            "no heartbeat from the leader {}: this node reaches it at {address}, but it does not reach this node at {}",
            replica.name_of(id),
            replica.advertise
        )
    })
}

/// Checks which voters are reachable.
pub(crate) async fn presence(replica: &Arc<Replica>) -> VoterCount {
    let view = replica.store.view();
    let voters = tabularaft_engine::raft::voters_of(&view);
    let looked = voters.iter().map(|(id, address)| {
        let address = replica.peers.address_of(*id).unwrap_or_else(|| address.clone());
        async move { *id == replica.node() || is_reachable(replica, *id, &address).await }
    });
    let present: Vec<bool> = join_all(looked).await;
    let name = |id: &u64| view.system().members.get(id).map(|member| member.name.clone());
    let missing =
        voters.iter().zip(&present).filter(|(_, present)| !**present).filter_map(|((id, _), _)| name(id));

    let reached = voters.keys().zip(&present).filter(|(_, present)| **present);
    let Tally { have, need } =
        Voters::applied_in(&view).tally(|set| reached.clone().filter(|(id, _)| set.contains(id)).count());
    VoterCount { need, have, missing: missing.collect() }
}

async fn is_reachable(replica: &Replica, voter: NodeId, address: &str) -> bool {
    let member = replica.peers.member(voter);
    let connected = replica.peers.connect_for_calls(member.as_ref().map_or(address.into(), Callee::from));
    matches!(runtime::within(runtime::ms(replica.config.patience_ms(PROBE_MS)), connected).await, Some(Ok(_)))
}
