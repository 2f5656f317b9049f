//! The listener of a node: which peers may connect, and what serves each connection.

use std::net::SocketAddr;
use std::sync::{Arc, Weak};

use futures::future::BoxFuture;
use parking_lot::Mutex;
use tabularaft_engine::base::executor::Executor;
use tabularaft_engine::error::StartError;
use tabularaft_engine::raft::{RaftSender, RaftSession};
use tabularaft_engine::rpc::client;
use tabularaft_engine::transfer::BulkSession;
use tabularaft_engine::transport::fault_log::{FaultLog, PeerFaults};
use tabularaft_engine::transport::{
    Admission, Hello, Lane, Listener, Peer, PeerIdentity, Refusal, Role, Session, SessionFactory,
    TransportConfig,
};
use tabularaft_schema::NodeName;
use tabularaft_store::feature_level;

use crate::coordination::services::server::ServicesSession;
use crate::coordination::state::Coordination;
use crate::membership::changes::join_checks::JoinChecks;
use crate::membership::changes::join_peer::JoinPeer;
use crate::membership::formation::probe;
use crate::membership::formation::restraint::FoundingRestore;
use crate::membership::formation::state::Formation;
use crate::membership::standing::history::lost_data;
use crate::membership::state::MembershipState;
use crate::node::handle::Node;
use crate::node::shared::{NodeParts, NodeShared};
use crate::node::storage::NodeStorage;
use crate::server::advertise::to_advertise;
use crate::server::background::WIRING;
use crate::server::builder::NodeBuilder;
use crate::server::rpc::CallsSession;

const STARTING: &str = "the node is starting";

/// Listens first, so that a port in use is known before anything on disk is touched.
pub(crate) async fn listen(
    builder: &NodeBuilder,
    name: NodeName,
    storage: NodeStorage,
    coordination: Coordination,
) -> Result<Arc<NodeShared>, StartError> {
    let NodeBuilder { config, discovery, join, transport, .. } = builder;
    let formation = Formation::new(&name, config, discovery.clone(), join.is_some())
        .map_err(StartError::Configuration)?;
    // Before any probe is answered: the peers would form an empty cluster with this node.
    if storage.has_interrupted_staging()? {
        formation.restraint.set_restore(Some(FoundingRestore::Interrupted));
    }
    let join_checks =
        JoinChecks::new(config, transport, &builder.join_checks).map_err(StartError::Configuration)?;
    let runtimes = &builder.transport.runtimes;
    let admission = Arc::new(PeerAdmission { executor: runtimes.own.clone(), ..PeerAdmission::default() });
    let transport = TransportConfig { witness: Arc::default(), ..transport.clone() };
    let listener =
        Listener::bind(&builder.listen, transport.clone(), admission.clone(), admission.clone()).await?;
    let listen_address = listener.local_addr();
    let advertise = to_advertise(builder.advertise.as_deref(), &name, listen_address)?;
    let parts = NodeParts {
        name,
        config: config.clone(),
        transport,
        listen_address,
        advertise,
        storage,
        wiring: &WIRING,
        membership: MembershipState {
            is_rebuild: builder.is_rebuild,
            ..MembershipState::new(formation, join_checks, builder.held_tables.clone())
        },
        coordination,
    };
    let inner = Arc::new(NodeShared {
        hint: join.as_deref().map(|peer| JoinPeer::of(peer).address.to_owned()),
        lifecycle: builder.lifecycle.clone(),
        listeners: Mutex::new(vec![listener]),
        ..NodeShared::new(parts)
    });
    *admission.node.lock() = Arc::downgrade(&inner);
    Ok(inner)
}

/// # Further addresses
impl Node {
    /// Listens on one more address, `IP:PORT`, until the node stops. It serves the same requests as the first
    /// address, and shares its limit on clients. Returns the address with the real port.
    ///
    /// # Errors
    ///
    /// If the address is in use, or outside of loopback while there is no secret, or the node stops.
    ///
    /// # Cancel safety
    ///
    /// Safe: dropping the future releases the address.
    pub async fn listen(&self, address: &str) -> Result<SocketAddr, StartError> {
        add_listener(&self.inner, address).await
    }
}

fn add_listener<'a>(
    node: &'a Arc<NodeShared>,
    address: &'a str,
) -> BoxFuture<'a, Result<SocketAddr, StartError>> {
    Box::pin(async move {
        let stopping = || StartError::Configuration("this node is stopping".to_owned());
        let admission = Arc::new(PeerAdmission {
            node: Mutex::new(Arc::downgrade(node)),
            executor: node.executor(),
            faults: Arc::default(),
        });
        let (address, transport) = (address.to_owned(), node.transport.clone());
        // A socket belongs to the runtime that binds it.
        let binding = async move { Listener::bind(&address, transport, admission.clone(), admission).await };
        let listener = node.executor().spawn_owned(binding).await.map_err(|_| stopping())??;
        let (bound, mut listeners) = (listener.local_addr(), node.listeners.lock());
        if node.is_stopping() {
            return Err(stopping());
        }
        listeners.push(listener);
        Ok(bound)
    })
}

/// Connects the listener to the node, which is created after its listener.
#[derive(Default)]
struct PeerAdmission {
    node: Mutex<Weak<NodeShared>>,
    executor: Executor,
    /// Decides what is logged about the messages of connected peers.
    faults: Arc<FaultLog>,
}

impl PeerAdmission {
    fn node(&self) -> Option<Arc<NodeShared>> {
        self.node.lock().upgrade()
    }
}

impl Admission for PeerAdmission {
    fn identity(&self) -> PeerIdentity {
        let Some(node) = self.node() else { return PeerIdentity::client() };
        // A removed node does not answer under its former id, which another node may use.
        let replica = node.replica_guard();
        let member = replica.as_ref().filter(|replica| replica.removal().is_none());
        let incarnation = member.map(|replica| replica.incarnation);
        node.introduction(incarnation.unwrap_or_default(), None).identity
    }

    fn feature_level(&self) -> u32 {
        self.node().map_or(feature_level::NEWEST, |node| node.transport.feature_level).into()
    }

    fn why_not_started_as(&self, wanted: u64) -> Option<String> {
        let Some(node) = self.node() else { return Some(STARTING.to_owned()) };
        let identity = node.storage.identity().filter(|identity| identity.removed.is_none())?;

        // This also covers a replica that has started since `identity` was called.
        let is_removed = node.replica().is_some_and(|replica| replica.removal().is_some());
        let why = node.reopening_failure.lock().clone().unwrap_or_else(|| STARTING.to_owned());
        (identity.node_id == wanted && !is_removed).then_some(why)
    }

    /// On old files, this node may have a former id, and know none of the members that dial it.
    fn note_misdirected(&self, hello: &Hello) {
        let Some(node) = self.node() else { return };
        lost_data::note_dialer(&node, hello);
        if let Some(replica) = node.replica().filter(|replica| replica.peers.cluster_id() == hello.cluster_id)
        {
            replica.peers.learn_from(&hello.from);
        }
    }

    fn admit(&self, hello: &Hello) -> Result<(), Refusal> {
        let Some(node) = self.node() else {
            return Err(Refusal::NotReady { why: STARTING.to_owned() });
        };
        if hello.role == Role::Client {
            return Ok(());
        }
        if hello.cluster_name != node.config.cluster_name {
            return Err(Refusal::ClusterName {
                ours: node.config.cluster_name.clone(),
                theirs: hello.cluster_name.clone(),
            });
        }
        node.membership.formation.dial_backs.note(hello);
        let Some(replica) = node.replica() else {
            lost_data::note_dialer(&node, hello);
            return Ok(());
        };
        let view = replica.store.view();
        let system = view.system();
        if let (Some(ours), Some(theirs)) = (&system.cluster, hello.cluster_id)
            && ours.id != theirs
            // A removed member of the cluster from which this one was recovered is rejected below, as removed.
            // Without its id it is admitted, to ask for the reason.
            && !(system.was(theirs) && (hello.from.node_id == 0 || system.removal(hello.from.node_id).is_some()))
        {
            lost_data::note_dialer(&node, hello);
            probe::note_foreign_dialer(&node, system, hello, ours.id, theirs);
            return Err(Refusal::ClusterId { ours: ours.id, theirs });
        }
        // A node that names no cluster only asks: its join is refused by the first step.
        if hello.cluster_id.is_some() {
            client::check_level(system, &hello.from, hello.feature_level)?;
        }
        let id = hello.from.node_id;
        let Some(at) = system.removal(id) else {
            // An outdated incarnation exchanges neither votes nor entries, but may ask for the reason.
            let is_raft = matches!(hello.lane, Lane::Raft | Lane::Heartbeats);
            return match is_raft && !client::is_current(&view, &hello.from) {
                true => Err(Refusal::Outdated { node: id }),
                false => Ok(()),
            };
        };
        // Of nodes that were removed long ago only the ids are known.
        let known = system.removed.get(&id).map(|removed| removed.name.clone());
        match known.or_else(|| hello.from.name.clone()) {
            Some(name) => Err(Refusal::Removed { name, at: at.0 }),
            None => Err(Refusal::Other(format!("node id {id} was removed from this cluster"))),
        }
    }
}

impl SessionFactory for PeerAdmission {
    fn open(&self, peer: Peer) -> Box<dyn Session> {
        let node = self.node.lock().clone();
        let replica = {
            let (node, cluster_id) = (node.clone(), peer.cluster_id);
            move || node.upgrade().and_then(|node| node.replica_for(cluster_id))
        };
        if let Some(replica) = replica().filter(|_| peer.role == Role::Member) {
            replica.peers.learn_from(&peer.identity);
            if peer.cluster_id == replica.peers.cluster_id() {
                replica.peers.note_connection(&peer.identity, peer.remote.ip());
            }
        }
        let faults = PeerFaults::new(peer.label(), &self.faults);
        match peer.lane {
            Lane::Raft | Lane::Heartbeats => {
                let raft = move || replica().and_then(|replica| replica.raft().cloned());
                let sender = RaftSender { incarnation: peer.identity.incarnation, lane: peer.lane };
                Box::new(RaftSession::open(&self.executor, sender, faults, Box::new(raft)))
            }
            Lane::Services => Box::new(ServicesSession::open(node, peer.identity.name, peer.remote)),
            Lane::Bulk => Box::new(BulkSession::open(self.executor.clone(), replica)),
            Lane::Calls | Lane::Probes => {
                Box::new(CallsSession::open(self.executor.clone(), node, peer, faults))
            }
        }
    }
}
