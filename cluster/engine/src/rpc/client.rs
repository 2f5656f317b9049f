//! Connections from this incarnation of the node to the other nodes.

use std::collections::BTreeSet;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::{Duration, Instant};

use litemap::LiteMap;
use tabularaft_schema::{NodeId, NodeName};
use tabularaft_store::{Incarnation, Store, SystemState, View};
use tokio::sync::watch;

use crate::base::counters::Counters;
use crate::base::runtime::Boxed;
use crate::base::runtimes::Runtimes;
use crate::base::simulation::{self, Mutation};
use crate::base::{logging, runtime};
pub use crate::rpc::callee::{Callee, KnownMember};
use crate::rpc::dial_log::observer;
use crate::rpc::error::PeerError;
use crate::rpc::learned_addresses::{ADDRESSES_MAX, LearnedAddresses, NodeAddress};
use crate::rpc::message::{Answer, Call, Presence, decode};
use crate::transport::fault_log::FaultLog;
use crate::transport::{
    ConnectError, Connection, Greeting, Hello, Lane, PeerIdentity, Pool, Refusal, Role, TransportConfig,
    Wanted,
};

/// How long to wait for the answer to a call without a deadline, unless a large message is still being
/// transferred.
const CALL_IDLE_TIMEOUT: Duration = Duration::from_secs(30);

/// Connections to the peers, and their addresses by node id.
pub struct Peers {
    pool: Pool,
    /// Decides what is logged about unreachable peers, by their names.
    pub(crate) faults: Arc<FaultLog>,
    config: TransportConfig,
    introduction: Introduction,
    /// Empty for a node that only asks whether it may join.
    store: Option<Arc<Store>>,
    book: LearnedAddresses,
}

/// How this node introduces itself.
#[derive(Debug, Clone)]
pub struct Introduction {
    pub cluster_name: String,
    /// Left out by a node that wants to join: its own cluster, if it has one, is not the peer's.
    pub cluster_id: Option<u128>,
    pub identity: PeerIdentity,
}

impl Introduction {
    /// The same node without its id, so that no peer looks for the member with that id at its address.
    pub fn anonymous(&self) -> Self {
        let mut anonymous = self.clone();
        anonymous.identity.node_id = 0;
        anonymous.identity.incarnation = Incarnation::default();
        anonymous
    }
}

impl Peers {
    pub fn new(config: TransportConfig, introduction: Introduction, store: Option<Arc<Store>>) -> Self {
        let (known, introduced) = (store.clone(), introduction.clone());
        let feature_level = config.feature_level.into();
        let greeting: Greeting = Arc::new(move |lane, wants| Hello {
            feature_level,
            cluster_name: introduced.cluster_name.clone(),
            cluster_id: cluster_id(known.as_deref()).or(introduced.cluster_id),
            from: introduced.identity.clone(),
            role: Role::Member,
            lane,
            wants,
        });
        let faults = Arc::new(FaultLog::default());
        let observer = match &store {
            Some(store) => observer(Arc::clone(&faults), Arc::clone(store)),
            // A node that asks whether it may join learns of a failure from the answer.
            None => Arc::new(|_: &str, _: &Wanted, _: Result<(), &ConnectError>| ()),
        };
        let pool = Pool::new(config.clone(), greeting, observer);
        Self { pool, faults, config, introduction, store, book: LearnedAddresses::default() }
    }

    /// Separate connections under the same name, but without a node id. If `cluster_id` is given, only nodes of
    /// that cluster accept them.
    pub fn anonymous(&self, cluster_id: Option<u128>) -> Self {
        let introduction = Introduction { cluster_id, ..self.introduction.anonymous() };
        Self::new(self.config.clone(), introduction, None)
    }

    /// As [`Self::anonymous`], and a host name counts only where the name servers say that it leads.
    pub fn anonymous_without_detours(&self) -> Self {
        let config = TransportConfig { sightings: Arc::default(), ..self.config.clone() };
        Self::new(config, Introduction { cluster_id: None, ..self.introduction.anonymous() }, None)
    }

    pub(crate) fn counters(&self) -> &Arc<Counters> {
        &self.config.counters
    }

    pub fn runtimes(&self) -> &Runtimes {
        &self.config.runtimes
    }

    /// The cluster that this node introduces itself with.
    pub fn cluster_id(&self) -> Option<u128> {
        self.introduction.cluster_id
    }

    /// The member with this id.
    pub fn member(&self, id: NodeId) -> Option<KnownMember> {
        let name = self.store.as_ref()?.view().system().members.get(&id)?.name.clone();
        Some(KnownMember { id, name, address: self.address_of(id)? })
    }

    /// The address of the node's newest incarnation that this node knows of.
    pub fn address_of(&self, node: NodeId) -> Option<String> {
        let view = self.store.as_ref()?.view();
        let member = view.system().members.get(&node);
        let logged = member.map(|member| (member.start, member.address.as_str()));
        self.book.newest(node, logged).map(|(_, address)| address)
    }

    /// All members, this node included.
    pub fn members(&self) -> Vec<KnownMember> {
        let Some(view) = self.store.as_ref().map(|store| store.view()) else { return Vec::new() };
        let members = view.system().members.iter().map(|(id, member)| {
            let address = self.address_of(*id).unwrap_or_else(|| member.address.clone());
            KnownMember { id: *id, name: member.name.clone(), address }
        });
        members.collect()
    }

    /// This node's address.
    pub fn own_address(&self) -> &str {
        &self.introduction.identity.advertise
    }

    /// The id of this node; 0 as long as it has none.
    fn own(&self) -> NodeId {
        self.introduction.identity.node_id
    }

    /// The addresses of the other nodes, from the log and from handshakes.
    pub fn addresses(&self) -> Vec<NodeAddress> {
        let Some(view) = self.store.as_ref().map(|store| store.view()) else { return Vec::new() };
        let members = &view.system().members;
        let nodes: BTreeSet<NodeId> = members.keys().copied().chain(self.book.nodes()).collect();
        let others = nodes.into_iter().filter(|node| *node != self.own());
        let newest = others.filter_map(|node| {
            let logged = members.get(&node).map(|member| (member.start, member.address.as_str()));
            let (start, address) = self.book.newest(node, logged)?;
            Some(NodeAddress { node, start, address })
        });
        newest.take(ADDRESSES_MAX).collect()
    }

    /// Signals when an address is learned or found to be wrong.
    pub fn learned(&self) -> watch::Receiver<LiteMap<NodeId, (u64, String)>> {
        self.book.changes()
    }

    /// Records the address of a node. The peer that reports it has proven that it knows the secret. That the node
    /// is there is proven by the handshake with it, which names the wanted node.
    pub fn learn(&self, reported: &NodeAddress) {
        let Some(store) = self.store.as_ref().filter(|_| reported.node != self.own()) else { return };
        let is_removed = || store.view().system().removed.contains_key(&reported.node);
        if self.book.is_news(reported) && !is_removed() && self.book.learn(reported) {
            let view = store.view();
            let logged = view.system().members.get(&reported.node);
            // The book forgets an address at which another node runs, and the peers report that address again.
            if logged.is_none_or(|member| member.address != reported.address) {
                logging::info!(node = reported.node, address = reported.address, "a node is at this address");
            }

            // The writes of a node that has just restarted wait until the leader has dialed it again.
            if logged.is_some_and(|member| member.start < reported.start) {
                self.pool.end_backoff(&reported.address);
            }
            self.pool.repeat_dials(&reported.address);
        }
    }

    /// Whether this node's log contains no incarnation of the peer that has replaced this one.
    pub(crate) fn is_current(&self, peer: &PeerIdentity) -> bool {
        self.store.as_ref().is_none_or(|store| is_current(&store.view(), peer))
    }

    /// As [`Peers::learn`], for a node that has introduced itself.
    pub fn learn_from(&self, peer: &PeerIdentity) {
        if peer.node_id == 0 || peer.name.is_none() {
            return;
        }
        let start = peer.incarnation.start;
        self.learn(&NodeAddress { node: peer.node_id, start, address: peer.advertise.clone() });
    }

    /// Notes from where a member of this cluster has connected, for the time in which its host name leads elsewhere.
    pub fn note_connection(&self, peer: &PeerIdentity, ip: IpAddr) {
        if peer.node_id != 0 && peer.node_id != self.own() && self.is_current(peer) {
            self.config.sightings.note_connection(&peer.advertise, ip);
        }
    }

    pub async fn connect(
        &self,
        address: &str,
        lane: Lane,
        wants: Option<NodeId>,
    ) -> Result<Connection, ConnectError> {
        self.learn_outcome(address, wants, self.pool.get(address, lane, wants).await)
    }

    /// As [`Peers::connect`], but tries again until `deadline` as long as that may help.
    pub fn connect_until<'a>(
        &'a self,
        address: &'a str,
        lane: Lane,
        wants: Option<NodeId>,
        deadline: Instant,
    ) -> Boxed<'a, Result<Connection, ConnectError>> {
        runtime::boxed(async move {
            self.learn_outcome(address, wants, self.pool.get_until(address, lane, wants, deadline).await)
        })
    }

    fn learn_outcome(
        &self,
        address: &str,
        wants: Option<NodeId>,
        connected: Result<Connection, ConnectError>,
    ) -> Result<Connection, ConnectError> {
        if let (Err(ConnectError::Refused { refusal: Refusal::WrongNode { .. }, .. }), Some(wanted)) =
            (&connected, wants)
        {
            self.book.forget(wanted, address);
        }
        let connection = connected?;
        if let Some(store) = &self.store {
            check_level(store.read().system(), connection.peer(), connection.peer_level())
                .map_err(|refusal| ConnectError::Refused { addr: address.to_owned(), refusal })?;
        }
        self.learn_from(connection.peer());
        Ok(connection)
    }

    /// The connection for the calls to a node.
    pub async fn connect_for_calls(&self, to: Callee<'_>) -> Result<Connection, ConnectError> {
        self.learn_outcome(to.address, None, self.pool.get_for(to.address, Lane::Calls, to.wanted()).await)
    }

    pub fn call<'a>(
        &'a self,
        to: impl Into<Callee<'a>>,
        call: &'a Call,
    ) -> Boxed<'a, Result<Answer, PeerError>> {
        self.call_unless_idle(to.into(), call)
    }

    fn call_unless_idle<'a>(
        &'a self,
        to: Callee<'a>,
        call: &'a Call,
    ) -> Boxed<'a, Result<Answer, PeerError>> {
        runtime::boxed(async move {
            let connection = self.connect_for_calls(to).await?;
            decode(&connection.call_unless_idle(call.encode()?, call.order(), CALL_IDLE_TIMEOUT).await?)
        })
    }

    pub fn call_within<'a>(
        &'a self,
        to: impl Into<Callee<'a>>,
        call: &'a Call,
        ms: u64,
    ) -> Boxed<'a, Result<Answer, PeerError>> {
        self.call_for_ms(to.into(), call, ms)
    }

    fn call_for_ms<'a>(
        &'a self,
        to: Callee<'a>,
        call: &'a Call,
        ms: u64,
    ) -> Boxed<'a, Result<Answer, PeerError>> {
        runtime::boxed(async move { self.call_until(to, call, runtime::now() + runtime::ms(ms)).await })
    }

    pub(crate) async fn call_until(
        &self,
        to: Callee<'_>,
        call: &Call,
        deadline: Instant,
    ) -> Result<Answer, PeerError> {
        let waited = deadline.saturating_duration_since(runtime::now());
        let exchange = async {
            let connection = self.connect_for_calls(to).await?;
            let answer = connection.start(call.encode()?, call.order()).await?;
            decode(&answer.await?)
        };
        runtime::until(deadline, exchange).await.unwrap_or(Err(PeerError::TimedOut(waited)))
    }

    /// What the node reports about itself within `ms`, under whichever id the node runs.
    pub fn presence_at<'a>(&'a self, to: impl Into<Callee<'a>>, ms: u64) -> Boxed<'a, Option<Presence>> {
        self.presence_of(to.into(), ms)
    }

    fn presence_of<'a>(&'a self, to: Callee<'a>, ms: u64) -> Boxed<'a, Option<Presence>> {
        runtime::boxed(async move {
            match self.call_for_ms(to, &Call::Presence, ms).await {
                Ok(Answer::Presence(presence)) => Some(presence),
                _ => None,
            }
        })
    }

    pub fn close(&self) -> Boxed<'_, ()> {
        runtime::boxed(async move {
            self.pool.close_all().await;
        })
    }
}

/// Whether the node that introduces itself may be running: this view contains no incarnation that has replaced it.
pub fn is_current(view: &View, peer: &PeerIdentity) -> bool {
    let newest = view.system().members.get(&peer.node_id).map(|member| member.start);
    newest.is_none_or(|newest| peer.incarnation.is_current(newest))
        || simulation::has(Mutation::CopiesTrusted)
}

/// Refuses a node that does not understand the cluster's feature level, whichever side has dialed.
pub fn check_level(system: &SystemState, peer: &PeerIdentity, understood: u32) -> Result<(), Refusal> {
    let level = system.feature_level();
    if understood >= level.into() {
        return Ok(());
    }
    let name = peer.name.as_ref().map_or("the other node", NodeName::as_str);
    Err(Refusal::Other(format!(
        "the cluster is at feature level {level}, and {name} runs a release that understands only level {understood}: \
         upgrade that node"
    )))
}

fn cluster_id(store: Option<&Store>) -> Option<u128> {
    store?.view().system().cluster.as_ref().map(|cluster| cluster.id)
}
