//! Sends and answers the probes with which nodes look for a cluster.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use tabularaft_discovery::Form;
use tabularaft_engine::base::concurrent::join_all;
use tabularaft_engine::base::runtime;
use tabularaft_engine::replica::Replica;
use tabularaft_engine::rpc::client::Peers;
use tabularaft_engine::rpc::dial_log::has_said_goodbye;
use tabularaft_engine::rpc::error::PeerError;
use tabularaft_engine::rpc::learned_addresses::NodeAddress;
use tabularaft_engine::rpc::message::{Answer, Call};
use tabularaft_engine::rpc::probe::{NodeProbe, ProbedState};
use tabularaft_engine::transport::{Hello, Refusal, check_address, has_host_name};
use tabularaft_schema::__private::LeanCollect;
use tabularaft_schema::NodeName;
use tabularaft_store::SystemState;

use super::decision::{Contact, Known, NoContact, Round, ordinal};
use super::state::{KNOWN_MAX, OtherClusterWarning};
use crate::node::shared::NodeShared;

const ANSWER_MS: u64 = 2_000;
/// How long the warning about a refused member of another cluster lasts. That member dials more often.
const FOREIGN_DIALER_MS: u64 = 15_000;
/// How many of the listed addresses one round probes. Of a longer list it takes a random part.
const LISTED_MAX: usize = 64;

/// Answers a probe.
///
/// The prober is noted first, and the state read after that. A founder does the opposite: it changes its state, and
/// then looks at the noted nodes. So of two nodes that are about to form, at least one notices the other.
pub(crate) fn answer(node: &NodeShared, theirs: &NodeProbe) -> Answer {
    let is_news = note(node, theirs) || matches!(theirs.state, ProbedState::Member { .. });
    if (is_news && node.storage.identity().is_none()) || may_have_moved(node, theirs) {
        node.membership.formation.wake.notify_one();
    }
    Answer::FindCluster(Box::new(describe(node)))
}

/// Whether the prober is a member that runs, but counts as away. The discovery may know where that member is now.
fn may_have_moved(node: &NodeShared, theirs: &NodeProbe) -> bool {
    let ProbedState::Member { cluster_id, incarnation, .. } = theirs.state else { return false };
    let Some(replica) = node.replica().filter(|replica| replica.peers.cluster_id() == Some(cluster_id))
    else {
        return false;
    };

    let status = replica.store.view().system().members.get(&incarnation.node).map(|member| member.status);
    let has_stopped = status.is_some_and(has_said_goodbye);
    has_host_name(&theirs.address)
        && (has_stopped || node.membership.reachability.is_unreachable(incarnation.node))
}

/// Probes the listed addresses, and those of all known nodes.
pub(super) async fn round(node: &NodeShared, listed: Vec<String>) -> Round {
    let unique: BTreeSet<&String> = listed.iter().lean_collect();
    let first = runtime::random_u64() as usize % unique.len().max(1);
    let mut addresses: BTreeSet<String> =
        unique.iter().cycle().skip(first).take(LISTED_MAX).map(|address| shortened(address)).lean_collect();
    addresses.extend(node.hint.clone());
    addresses.extend(node.membership.formation.known.lock().nodes.values().cloned());
    node.membership.formation.status.send_modify(|status| status.probes += addresses.len() as u64);
    node.membership.formation.known.lock().lower_candidate = None;
    let (own, peers) = (describe(node), node.peers_without_id(None));
    let probes: Vec<_> = addresses.iter().map(|address| contact(&peers, &own, address)).collect();
    let contacts = join_all(probes).await;
    let round = Round { own, listed, contacts: addresses.into_iter().zip(contacts).lean_collect() };
    node.membership.formation.known.lock().is_first_seed = round.is_first_seed();
    for (place, theirs) in round.others() {
        note_sighting(node, place, theirs);
        note(node, theirs);
    }
    let shown =
        round.contacts.iter().map(|(address, contact)| (address.clone(), summary(&round.own, contact)));
    node.membership.formation.status.send_modify(|status| status.contacts = shown.lean_collect());
    round
}

/// No address is this long, and garbage is shown in the status.
fn shortened(address: &str) -> String {
    address.escape_default().take(300).collect()
}

async fn contact(peers: &Peers, own: &NodeProbe, address: &str) -> Contact {
    check_address(address)?;
    // Behind a NAT a node may not reach its own address.
    if address == own.address {
        return Ok(own.clone());
    }
    match peers.call_within(address, &Call::FindCluster(Box::new(own.clone())), ANSWER_MS).await {
        Ok(Answer::FindCluster(theirs)) => Ok(*theirs),
        Ok(other) => Err(format!("it answered {other:?}").into()),
        Err(error) => {
            let is_other_protocol = matches!(
                &error,
                PeerError::Connect(error) if matches!(error.refusal(), Some(Refusal::ProtocolVersion { .. }))
            );
            Err(NoContact { why: error.to_string(), is_other_protocol })
        }
    }
}

fn summary(own: &NodeProbe, contact: &Contact) -> String {
    match contact {
        Err(NoContact { why, .. }) => why.clone(),
        Ok(theirs) if theirs.instance == own.instance => "this node".to_owned(),
        Ok(NodeProbe { name, state, peers, feature_level, .. }) => match state {
            ProbedState::NoCluster { .. } => format!("{name}, in no cluster"),
            ProbedState::Unavailable => format!("{name}, which joins, restarts or has left"),
            ProbedState::Singleton => format!("{name}, a singleton"),
            ProbedState::Disposable => format!("{name}, disposable and in no cluster"),
            ProbedState::Member { cluster_id, .. } => format!(
                "{name}, one of {} in cluster {cluster_id:032x}, feature level {feature_level}",
                peers.len()
            ),
        },
    }
}

fn describe(node: &NodeShared) -> NodeProbe {
    let state = state(node);
    let peers = match (&state, node.replica()) {
        (ProbedState::Member { .. }, Some(replica)) => {
            replica.peers.members().into_iter().map(|member| (member.name, member.address)).lean_collect()
        }
        _ => node.membership.formation.known.lock().nodes.clone(),
    };
    let (name, address, instance) = (node.name.clone(), node.advertise(), node.membership.formation.instance);
    NodeProbe { name, address, instance, feature_level: node.transport.feature_level.into(), state, peers }
}

fn state(node: &NodeShared) -> ProbedState {
    if node.config.is_singleton() {
        return ProbedState::Singleton;
    }
    if let Some(replica) = node.replica().filter(|_| !node.has_left())
        && let Some(cluster) = &replica.store.view().system().cluster
    {
        let (cluster_id, formed_at_unix_ms) = (cluster.id, cluster.formed_at_unix_ms);
        let has_leader = replica.hearing().leader(replica.node()).is_some();
        return ProbedState::Member {
            cluster_id,
            formed_at_unix_ms,
            incarnation: replica.incarnation,
            has_leader,
        };
    }
    // The peers of a founder whose restore was interrupted must not form an empty cluster.
    if node.membership.formation.restraint.why_restoring().is_some() {
        return ProbedState::Unavailable;
    }
    // A join and a founding hold the lock until the node has its identity.
    if node.storage.is_new() && node.cycle.try_lock().is_ok() && node.storage.is_new() {
        if node.config.disposable {
            return ProbedState::Disposable;
        }
        let may_form = match node.membership.formation.form {
            Form::Never => false,
            Form::FirstSeed => node.membership.formation.known.lock().is_first_seed,
            Form::Ordinal => ordinal(&node.name) == Some(0),
            Form::Alone | Form::Expect(_) => true,
        };
        let is_candidate = may_form && node.config.voter && !node.membership.formation.is_paused();
        return ProbedState::NoCluster { is_candidate };
    }
    ProbedState::Unavailable
}

/// The discovery may list a member's new IP address before the member's host name leads there.
fn note_sighting(node: &NodeShared, place: &str, theirs: &NodeProbe) {
    let ProbedState::Member { cluster_id, incarnation, .. } = theirs.state else { return };
    let is_current_member = |replica: Arc<Replica>| {
        replica.peers.cluster_id() == Some(cluster_id)
            && replica.store.view().system().may_write(&incarnation)
    };

    if node.replica().is_none_or(is_current_member) {
        node.transport.sightings.note(&theirs.address, place);
    }
}

/// Learns from another node's description. Returns whether it named a node that was not known.
fn note(node: &NodeShared, theirs: &NodeProbe) -> bool {
    if let Some(replica) = node.replica() {
        note_as_member(node, &replica, theirs);
        return false;
    }
    let Known { nodes: known, lower_candidate, has_met_cluster, .. } =
        &mut *node.membership.formation.known.lock();
    *has_met_cluster |= matches!(theirs.state, ProbedState::Member { .. });
    if theirs.state == (ProbedState::NoCluster { is_candidate: true })
        && theirs.name < node.name
        && lower_candidate.as_ref().is_none_or(|lower| theirs.name < *lower)
    {
        *lower_candidate = Some(theirs.name.clone());
    }
    let before = known.len();
    if !matches!(theirs.state, ProbedState::Singleton | ProbedState::Disposable) {
        // A node knows its own address best.
        known.remove(&theirs.name);
        for (name, address) in [(&theirs.name, &theirs.address)].into_iter().chain(&theirs.peers) {
            if *name != node.name && known.len() < KNOWN_MAX {
                known.entry(name.clone()).or_insert_with(|| shortened(address));
            }
        }
    }
    known.len() > before
}

fn note_as_member(node: &NodeShared, replica: &Replica, theirs: &NodeProbe) {
    let NodeProbe { name, address, state, .. } = theirs;
    let mut others = node.membership.formation.other_clusters.lock();
    let was_known = others.remove(name).is_some();
    let (&ProbedState::Member { cluster_id, incarnation, .. }, Some(ours)) =
        (state, replica.peers.cluster_id())
    else {
        return;
    };
    if cluster_id == ours {
        replica.peers.learn(&NodeAddress {
            node: incarnation.node,
            start: incarnation.start,
            address: address.clone(),
        });
    } else if !node.has_left() && others.len() < KNOWN_MAX {
        let warning = two_clusters_text(node, replica, theirs, ours, cluster_id);
        if !was_known {
            tracing::error!(warning, "there is another cluster of this name");
        }
        let until = runtime::now() + runtime::ms(node.config.discovery.refresh_ms) * 3;
        others.insert(name.clone(), OtherClusterWarning { text: warning, until });
    }
}

/// Says which of the two clusters should go, and never names a cluster that has a leader: the other may be a drill on a copy.
/// A recovery gives a cluster another id, and keeps the time of its forming.
fn two_clusters_text(
    node: &NodeShared,
    replica: &Replica,
    peer: &NodeProbe,
    ours: u128,
    theirs: u128,
) -> String {
    let NodeProbe { name, address, .. } = peer;
    let view = replica.store.view();
    let system = view.system();

    if system.recoveries.iter().any(|recovery| recovery.former_id == theirs) {
        // An election there must not bring the advice back.
        let has_led = &node.membership.formation.has_former_cluster_led;
        has_led
            .fetch_or(matches!(peer.state, ProbedState::Member { has_leader: true, .. }), Ordering::Relaxed);
        if has_led.load(Ordering::Relaxed) {
            return format!(
                "{name} at {address} is in the cluster from which this one was recovered, and that cluster has a leader; if this \
                 is a drill, restart this node without the discovery; otherwise keep clients at one of the two clusters, which never merge"
            );
        }
        return format!(
            "{name} at {address} runs on data from before the recovery of this cluster; save what it alone has with `store-admin backup \
             FILE --read local --node {address}`, stop it, and rebuild it with `store-admin recover --data-dir DIR --from-cluster {}`",
            replica.advertise
        );
    }

    let own_forming = system.cluster.as_ref().map(|cluster| cluster.formed_at_unix_ms);
    if matches!(peer.state, ProbedState::Member { formed_at_unix_ms, .. } if Some(formed_at_unix_ms) == own_forming)
    {
        if replica.hearing().leader(replica.node()).is_some() {
            return format!(
                "{name} at {address} runs a recovered copy of this cluster, as a drill does; keep clients away from that node, and \
                 restart it without this cluster's discovery"
            );
        }
        return format!(
            "the cluster was recovered without this node, and continues at {name}; `store-admin cluster status --node {address}` says how to rebuild this node"
        );
    }

    format!(
        "the cluster was formed twice: this node is in {ours:032x}, {name} at {address} in {theirs:032x}; they never merge: keep \
         the cluster that has your records, back up the other cluster, and start its nodes again with empty data directories"
    )
}

/// Notes that a member of the cluster `theirs` takes this node for a member too.
pub(crate) fn note_foreign_dialer(
    node: &NodeShared,
    system: &SystemState,
    hello: &Hello,
    ours: u128,
    theirs: u128,
) {
    let dialer = &hello.from;
    let Some(name) = dialer.name.as_ref().filter(|_| dialer.node_id != 0 && !node.has_left()) else { return };
    // A member that leaves founds a cluster of its own, and may dial its former peers once more.
    if hello.wants.is_none()
        && (system.member_named(name).is_some() || system.removed.values().any(|it| it.name == *name))
    {
        return;
    }

    let address = shortened(&dialer.advertise);
    let warning = format!(
        "{name} at {address} expects a member of cluster {theirs:032x} here, but this node is in cluster {ours:032x}; read \
         `store-admin cluster status --node {address}` before you give up either cluster"
    );
    warn_of_other_cluster(node, name, warning);
}

/// Shows a warning about this peer in the status, for some seconds.
pub(crate) fn warn_of_other_cluster(node: &NodeShared, name: &NodeName, text: String) {
    let mut others = node.membership.formation.other_clusters.lock();
    if others.len() < KNOWN_MAX || others.contains_key(name) {
        let until = runtime::now() + runtime::ms(FOREIGN_DIALER_MS);
        others.insert(name.clone(), OtherClusterWarning { text, until });
    }
}
