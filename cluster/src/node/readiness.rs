//! Whether this node is ready, and if not, which nodes and tables it waits for.

use std::sync::Arc;
use std::time::Duration;

use tabularaft_schema::{NodeId, NodeName, TableName};

use crate::base::runtime;
use crate::engine::error::NotReady;
use crate::engine::raft::Hearing;
use crate::engine::replica::Replica;
use crate::node::shared::NodeShared;
use crate::transport::Lane;

const POLL_MS: u64 = 20;
const PROBE_MS: u64 = 700;

/// Which voters are present, as seen from this node.
#[derive(Debug, Clone, Default)]
pub(crate) struct VoterCount {
    pub(crate) need: usize,
    pub(crate) have: usize,
    pub(crate) missing: Vec<NodeName>,
}

/// Waits until the tables are loaded here, and this node has recent contact with a leader that a majority answers.
pub(crate) async fn wait(node: &NodeShared, tables: &[&str], timeout: Duration) -> Result<(), NotReady> {
    let deadline = runtime::after(timeout);
    loop {
        let replica = node.replica();
        if replica.as_ref().is_some_and(|replica| is_ready(node, replica, tables)) {
            return Ok(());
        }
        if runtime::now() >= deadline {
            let (tables, why, presence) = match &replica {
                Some(replica) => {
                    (not_loaded(replica, tables), reason(node, replica).await, presence(replica).await)
                }
                None => (Vec::new(), Some(node.why_no_replica()), VoterCount::default()),
            };
            let why = why.unwrap_or_else(|| "tables are still being loaded".to_owned());
            let VoterCount { need, have, missing } = presence;
            return Err(NotReady { waited: timeout, why, need, have, missing, tables });
        }
        runtime::sleep(runtime::ms(POLL_MS)).await;
    }
}

/// Whether these tables can be read here (an empty list: all of them), and writes have a leader.
pub(crate) fn is_ready(node: &NodeShared, replica: &Replica, tables: &[&str]) -> bool {
    not_loaded(replica, tables).is_empty()
        && stopped_by(node, replica).is_none()
        && why_unled(replica).is_none()
        && has_caught_up(replica)
}

/// Whether this node has applied all that was committed before it started: it leads, or has applied the entry that
/// announces its incarnation.
pub(crate) fn has_caught_up(replica: &Replica) -> bool {
    replica.is_leading() || replica.own_status().is_some()
}

/// The given tables that cannot be read here; for an empty list, those of all tables that this node holds.
pub(crate) fn not_loaded(replica: &Replica, tables: &[&str]) -> Vec<TableName> {
    let view = replica.store.view();
    if tables.is_empty() {
        return view.tables().filter(|copy| !copy.is_ready()).map(|copy| copy.def().name.clone()).collect();
    }
    let is_ready = |name: &TableName| view.table_named(name).is_some_and(|copy| copy.is_ready());
    tables.iter().filter_map(|name| TableName::new(name).ok()).filter(|name| !is_ready(name)).collect()
}

/// Why this node is not ready, tables aside; `None` when it is.
pub(crate) async fn reason(node: &NodeShared, replica: &Replica) -> Option<String> {
    if let Some(why) = stopped_by(node, replica) {
        return Some(why);
    }
    let is_behind =
        || (!has_caught_up(replica)).then(|| "this node has not caught up with the log yet".to_owned());
    match why_unled(replica) {
        Some(why) => Some(one_way_leader(replica).await.unwrap_or(why)),
        None => is_behind(),
    }
}

/// What keeps this node from participating in Raft.
pub(crate) fn stopped_by(node: &NodeShared, replica: &Replica) -> Option<String> {
    let identity = node.storage.identity();
    let is_outdated = identity.as_ref().is_some_and(|identity| identity.outdated.is_some());
    if let Some(removal) = identity.and_then(|identity| identity.removed) {
        // The restart closes all connections, also that of an operator who would follow the advice below.
        if replica.removal().is_none() {
            return Some("this node is restarting".to_owned());
        }
        return Some(format!(
            "this node was {}; `store-admin cluster join` makes it a member again",
            removal.reason
        ));
    }
    if let Some(disk_failure) = replica.disk_failure() {
        return Some(format!("{}; the node rejoins when it can write again", disk_failure.why));
    }
    if is_outdated && replica.raft().is_none() {
        return Some(
            "the data directory of this node was restored from an older copy, and the node does not vote until it has \
             copied its tables again"
                .to_owned(),
        );
    }
    let Some(raft) = replica.raft() else {
        if !replica.crash_state.began_after_crash() {
            return Some("this node is starting, and does not vote yet".to_owned());
        }
        return Some(
            "this machine crashed or its disk failed, and the node does not vote until it has reached its peers"
                .to_owned(),
        );
    };
    raft.status().fatal.map(|fatal| format!("raft stopped: {fatal}"))
}

/// Why this node has had no contact with a leader that a majority answers within `election_ms`; `None` if it has.
pub(crate) fn why_unled(replica: &Replica) -> Option<String> {
    match replica.hearing() {
        Hearing::LeadsMajority if replica.is_leading() => None,
        Hearing::Majority(_) => None,
        Hearing::LeadsMajority => Some("no leader yet: this node was just elected".to_owned()),
        Hearing::LeadsMinority => Some("no leader: no majority of the voters answers this node".to_owned()),
        Hearing::Minority(leader) => {
            Some(format!("no leader: no majority of the voters answers {}", name_of(replica, leader)))
        }
        Hearing::Silence => Some("no leader: a majority of the voters is needed".to_owned()),
    }
}

/// Asks a silent leader whether it still leads.
async fn one_way_leader(replica: &Replica) -> Option<String> {
    let leader = replica.leadership.borrow().leader();
    let (id, address) = leader.filter(|_| matches!(replica.hearing(), Hearing::Silence))?;
    let presence = replica.peers.presence_at(&address, replica.config.patience_ms(PROBE_MS)).await?;
    (presence.node == id && presence.leads).then(|| {
        format!(
            "no heartbeat from the leader {}: this node reaches it at {address}, but it does not reach this node at {}",
            name_of(replica, id),
            replica.advertise
        )
    })
}

fn name_of(replica: &Replica, id: NodeId) -> String {
    let view = replica.store.view();
    view.system().members.get(&id).map_or_else(|| format!("node {id}"), |member| member.name.to_string())
}

/// Checks which voters are reachable.
pub(crate) async fn presence(replica: &Arc<Replica>) -> VoterCount {
    let view = replica.store.view();
    let voters = crate::engine::raft::voters_of(&view);
    let looked = voters.iter().map(|(id, address)| {
        let address = replica.peers.address_of(*id).unwrap_or_else(|| address.clone());
        async move { *id == replica.node() || is_reachable(replica, &address).await }
    });
    let present: Vec<bool> = futures::future::join_all(looked).await;
    let name = |id: &u64| view.system().members.get(id).map(|member| member.name.clone());
    let missing =
        voters.iter().zip(&present).filter(|(_, present)| !**present).filter_map(|((id, _), _)| name(id));
    VoterCount {
        need: voters.len() / 2 + 1,
        have: present.iter().filter(|present| **present).count(),
        missing: missing.collect(),
    }
}

pub(crate) async fn is_reachable(replica: &Replica, address: &str) -> bool {
    let connected = replica.peers.connect(address, Lane::Calls, None);
    matches!(runtime::within(runtime::ms(replica.config.patience_ms(PROBE_MS)), connected).await, Some(Ok(_)))
}
