//! What all handles on a node share.

use std::net::SocketAddr;
use std::sync::atomic::Ordering;
use std::sync::{Arc, Weak};
use std::time::{Duration, Instant};

use arc_swap::ArcSwapOption;
use parking_lot::Mutex;
use tabularaft_discovery::LocalNode;
use tabularaft_engine::base::executor::Executor;
use tabularaft_engine::base::runtime::{self, Boxed};
use tabularaft_engine::base::runtimes::{Runtimes, Tasks};
use tabularaft_engine::config::node::NodeConfig;
use tabularaft_engine::error::{MembershipError, ReadError, WriteError};
use tabularaft_engine::replica::Replica;
use tabularaft_engine::rpc::client::{Introduction, Peers};
use tabularaft_engine::transport::{Listener, PeerIdentity, TransportConfig};
use tabularaft_schema::NodeName;
use tabularaft_store::{Incarnation, Member, MemberStatus, View};
use tokio::sync::{Mutex as AsyncMutex, watch};

use super::owned_loss::OwnedLoss;
use super::queued_writes::QueuedWrites;
use super::reason::{Reason, StopCause};
use crate::coordination::state::Coordination;
use crate::data::ddl::record_types::RecordTypes;
use crate::membership::state::MembershipState;
use crate::node::lifecycle::{Lifecycle, LifecycleHub};
use crate::node::storage::NodeStorage;
use crate::node::wiring::Wiring;
use crate::remote::state::RemoteState;

/// A node's lasting parts; the replica is replaced by each reboot cycle.
pub(crate) struct NodeShared {
    pub(crate) name: NodeName,
    pub(crate) started: Instant,
    pub(crate) config: NodeConfig,
    pub(crate) transport: TransportConfig,
    pub(crate) listen_address: SocketAddr,
    /// The address for the next incarnation, and so for the present one unless it is about to end.
    pub(crate) advertise: Mutex<String>,
    /// An address at which a member may be, if one was configured.
    pub(crate) hint: Option<String>,
    pub(crate) storage: NodeStorage,
    pub(crate) lifecycle: LifecycleHub,
    /// Held during a membership change of this node: there is one at a time.
    pub(crate) cycle: Arc<AsyncMutex<()>>,
    /// True from the moment at which the node is to stop for good.
    pub(crate) stopping: watch::Sender<bool>,
    pub(crate) stopped: watch::Sender<Option<StopCause>>,
    /// The tasks that outlive the incarnations.
    pub(crate) tasks: Tasks,
    pub(crate) queued_writes: QueuedWrites,
    pub(crate) owned_loss: OwnedLoss,
    pub(crate) wiring: &'static Wiring,
    // The state of each higher layer. These five are the only imports that point upwards.
    pub(crate) record_types: Arc<RecordTypes>,
    pub(crate) membership: MembershipState,
    pub(crate) coordination: Coordination,
    pub(crate) admin: crate::admin::AdminState,
    pub(crate) remote: RemoteState,
    pub(crate) replica: ArcSwapOption<Replica>,
    /// The former replica, which answers reads until the next replica has loaded the same data.
    pub(crate) former_replica: ArcSwapOption<Replica>,
    /// Why the last attempt to open the data again after a disk failure has failed, until a replica runs.
    pub(crate) reopening_failure: Mutex<Option<String>>,
    pub(crate) listeners: Mutex<Vec<Listener>>,
}

/// The fields of [`NodeShared`] that have no default.
pub(crate) struct NodeParts {
    pub(crate) name: NodeName,
    pub(crate) config: NodeConfig,
    pub(crate) transport: TransportConfig,
    pub(crate) listen_address: SocketAddr,
    pub(crate) advertise: String,
    pub(crate) storage: NodeStorage,
    pub(crate) wiring: &'static Wiring,
    pub(crate) membership: MembershipState,
    pub(crate) coordination: Coordination,
}

impl NodeShared {
    /// A node without a replica, listeners, hooks or record types.
    pub(crate) fn new(parts: NodeParts) -> Self {
        Self {
            started: tabularaft_engine::base::runtime::now(),
            tasks: Tasks::new(&parts.transport.runtimes),
            admin: crate::admin::AdminState::new(&parts.transport.runtimes.own),
            name: parts.name,
            config: parts.config,
            transport: parts.transport,
            listen_address: parts.listen_address,
            advertise: Mutex::new(parts.advertise),
            storage: parts.storage,
            wiring: parts.wiring,
            membership: parts.membership,
            coordination: parts.coordination,
            hint: None,
            remote: RemoteState::default(),
            lifecycle: LifecycleHub::new(),
            cycle: Arc::default(),
            stopping: watch::Sender::new(false),
            stopped: watch::Sender::new(None),
            record_types: Arc::default(),
            queued_writes: QueuedWrites::default(),
            owned_loss: OwnedLoss::default(),
            replica: ArcSwapOption::empty(),
            former_replica: ArcSwapOption::empty(),
            reopening_failure: Mutex::default(),
            listeners: Mutex::default(),
        }
    }

    pub(crate) fn runtimes(&self) -> &Runtimes {
        &self.transport.runtimes
    }

    /// The node's own runtime, for work that ends by itself.
    pub(crate) fn executor(&self) -> Executor {
        self.runtimes().own.clone()
    }

    /// The current replica; `None` while the node restarts.
    pub(crate) fn replica(&self) -> Option<Arc<Replica>> {
        self.replica.load_full()
    }

    /// The current replica, for a peer that takes this node for a member of that cluster. Connections outlive a
    /// replica: one that was accepted while the node left its cluster must not reach the next one, where the same
    /// ids are other nodes.
    pub(crate) fn replica_for(&self, cluster_id: Option<u128>) -> Option<Arc<Replica>> {
        self.replica().filter(|replica| {
            let is_former = |theirs| replica.store.view().system().was(theirs);
            cluster_id.is_none_or(|theirs| replica.peers.cluster_id() == Some(theirs) || is_former(theirs))
        })
    }

    /// As [`NodeShared::replica`], without a reference count: for reads in the caller's thread.
    pub(crate) fn replica_guard(&self) -> arc_swap::Guard<Option<Arc<Replica>>> {
        self.replica.load()
    }

    /// The newest state, for a local read.
    pub(crate) fn newest_view(&self) -> Result<Arc<View>, ReadError> {
        let of_replica = || self.replica_guard().as_ref().map(|replica| replica.store.view());
        let of_former = || self.former_replica.load().as_ref().map(|former| former.store.view());
        // The restart may end between the first two looks.
        of_replica().or_else(of_former).or_else(of_replica).ok_or_else(|| self.read_error_without_replica())
    }

    /// Ends the incarnation for the application's handles. The leader will delete the incarnation's records.
    pub(super) fn take_replica(&self) -> Option<Arc<Replica>> {
        let replica = self.replica.swap(None)?;
        self.owned_loss.note_ended(replica.store.read().schema());
        Some(replica)
    }

    /// Sends the event of an ended incarnation, if the next incarnation can write.
    pub(crate) fn tell_owned_loss(&self) {
        if self.serving_replica().is_some() {
            self.owned_loss.tell_once(|| self.lifecycle.emit(Lifecycle::unnamed_loss()));
        }
    }

    /// Runs the reboot hooks of a new incarnation, when it can write or the write timeout is over.
    pub(crate) fn rebooted(&self, reason: Reason) -> Boxed<'_, ()> {
        runtime::boxed(async move {
            let is_member = |replica: &Arc<Replica>| !self.is_unformed() && replica.removal().is_none();
            if let Some(replica) = self.replica().filter(is_member) {
                replica.announced(self.config.write_timeout()).await;
            }
            // The loss comes first. After the hooks, the application would take it for a loss of what it has begun
            // since: a broker would disconnect the clients that have just connected.
            self.tell_owned_loss();
            self.lifecycle.run_reboot_hooks(reason).await;
        })
    }

    /// The current replica, once its incarnation is a member that can write.
    pub(crate) fn serving_replica(&self) -> Option<Arc<Replica>> {
        let replica = self.replica().filter(|_| !self.is_unformed())?;
        let is_up = |own: &Member| own.start == replica.incarnation.start && own.status != MemberStatus::Down;
        let is_serving = replica.store.read().system().members.get(&replica.node()).is_some_and(is_up);
        is_serving.then_some(replica)
    }

    /// The time since 1970 by which reads hide expired records.
    pub(crate) fn time(&self) -> Duration {
        self.corrected(runtime::unix_time())
    }

    /// As [`time`](Self::time), for an earlier time of this node's clock.
    pub(crate) fn corrected(&self, own: Duration) -> Duration {
        self.replica_guard().as_ref().map_or(own, |replica| replica.clocks.correct(own))
    }

    /// The current replica, or the former replica while the node waits for its disk to open the data again.
    pub(crate) fn readable_replica(&self) -> Option<Arc<Replica>> {
        self.replica().or_else(|| {
            let is_damaged = !self.runtimes().failed.borrow().is_empty();
            self.former_replica.load_full().filter(|former| former.disk_failure().is_some() && !is_damaged)
        })
    }

    /// Lets local reads continue after the current replica has stopped, until the next one runs.
    pub(crate) fn keep_readable(&self) {
        if let Some(replica) = self.replica() {
            self.former_replica.store(Some(replica));
        }
    }

    pub(crate) fn set_replica(&self, replica: &Arc<Replica>) {
        self.transport.witness.set(Arc::downgrade(replica) as _);

        // In this order, so that a read finds one of the two.
        self.replica.store(Some(Arc::clone(replica)));
        self.former_replica.store(None);
    }

    pub(crate) fn introduction(&self, incarnation: Incarnation, cluster_id: Option<u128>) -> Introduction {
        Introduction {
            cluster_name: self.config.cluster_name.clone(),
            cluster_id,
            identity: PeerIdentity {
                name: Some(self.name.clone()),
                node_id: incarnation.node,
                incarnation,
                advertise: self.advertise(),
            },
        }
    }

    /// Connections of a node that is not a member yet. A peer that does not belong to the given cluster refuses them.
    pub(crate) fn peers_without_id(&self, cluster_id: Option<u128>) -> Peers {
        Peers::new(self.transport.clone(), self.introduction(Incarnation::default(), cluster_id), None)
    }

    pub(crate) fn advertise(&self) -> String {
        self.advertise.lock().clone()
    }

    /// This node, for a discovery or a lease.
    pub(crate) fn local_node(&self) -> LocalNode {
        LocalNode {
            cluster_name: self.config.cluster_name.clone(),
            name: self.name.to_string(),
            address: self.advertise(),
            key: self.transport.secret.derived_keys("discovery").first().copied().unwrap_or_default(),
        }
    }

    /// Whether this node was removed, or has left and is still alone.
    pub(crate) fn has_left(&self) -> bool {
        self.storage.identity().is_some_and(|identity| identity.removed.is_some() || identity.left)
    }

    /// Whether this node waits for its first cluster.
    pub(crate) fn is_unformed(&self) -> bool {
        self.replica().is_none() && !self.membership.formation.has_served.load(Ordering::Relaxed)
    }

    pub(crate) fn why_no_replica(&self) -> String {
        if self.is_unformed() {
            self.membership.formation.why_no_cluster()
        } else if self.is_stopping() {
            "this node has stopped".to_owned()
        } else if let Some(why) = self.reopening_failure.lock().clone() {
            why
        } else if let Some(why) = &self.membership.rejoins.lock().last_error {
            format!("this node is restarting: {why}")
        } else {
            "this node is restarting; try again".to_owned()
        }
    }

    pub(crate) fn replica_to_read(&self) -> Result<Arc<Replica>, ReadError> {
        self.replica().ok_or_else(|| self.read_error_without_replica())
    }

    pub(crate) fn replica_to_write(&self) -> Result<Arc<Replica>, WriteError> {
        self.replica().ok_or_else(|| self.write_error_without_replica())
    }

    #[cold]
    pub(crate) fn read_error_without_replica(&self) -> ReadError {
        self.why_no_cluster().map_or(ReadError::Stopped, |why| ReadError::NoCluster { why })
    }

    #[cold]
    pub(crate) fn write_error_without_replica(&self) -> WriteError {
        self.why_no_cluster().map_or(WriteError::Stopped, |why| WriteError::NoCluster { why })
    }

    fn why_no_cluster(&self) -> Option<String> {
        (self.is_unformed() && !self.is_stopping()).then(|| self.membership.formation.why_no_cluster())
    }

    /// The current replica, for a change of the members.
    pub(crate) fn member_replica(&self) -> Result<Arc<Replica>, MembershipError> {
        self.replica().ok_or_else(|| MembershipError::Refused(self.why_no_replica()))
    }

    pub(crate) fn disconnect_all(&self) {
        self.listeners.lock().iter().for_each(Listener::disconnect_all);
    }

    /// See [`Listener::check_admissions`](crate::transport::Listener::check_admissions).
    pub(crate) fn check_admissions(&self) {
        self.listeners.lock().iter().for_each(Listener::check_admissions);
    }

    /// Stops the current replica, and disconnects all peers so that they introduce themselves again. Its files can then
    /// be moved away or opened again, whatever views are still held.
    pub(crate) fn stop_replica(&self) -> Boxed<'_, ()> {
        runtime::boxed(async move {
            if let Some(replica) = self.take_replica() {
                let is_clean = replica.stop().await;
                self.storage.retain(Some(replica.store.retained()));
                replica.peers.close().await;
                if is_clean {
                    self.storage.end_incarnation();
                }
            }
            self.admin.release_views();
            self.disconnect_all();
            self.lifecycle.emit(Lifecycle::Stopped);
        })
    }

    /// Whether this is still the node's replica.
    pub(crate) fn is_run_by(&self, replica: &Weak<Replica>) -> bool {
        self.replica().is_some_and(|now| std::ptr::eq(replica.as_ptr(), Arc::as_ptr(&now)))
    }
}
