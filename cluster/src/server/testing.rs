//! What the test cluster needs of a node beyond its public API: a simulated process crash, and its internal state.

use std::sync::{Arc, Weak};

use tabularaft_engine::error::MembershipError;
use tabularaft_engine::transport::{Links, Network};
use tabularaft_schema::NodeId;
use tabularaft_store::log::SyncedMark;
use tabularaft_store::os::files::FileSystem;
use tabularaft_store::os::threads::Threads;
use tabularaft_store::{MemberChange, Store, View, batch_needs_sync, feature_level};

use crate::admin::AdminError;
use crate::admin::protocol::{AdminReply, AdminRequest};
use crate::node::handle::Node;
use crate::node::shared::NodeShared;
use crate::server::builder::NodeBuilder;

/// The Raft state of a node, for the invariants of a simulation. Indexes are 0 where there is nothing yet.
#[derive(Debug, Clone)]
pub struct Standing {
    /// The number of its cluster.
    pub cluster: u128,
    /// Its id in it.
    pub node: NodeId,
    /// The term it is in.
    pub term: u64,
    /// Whether it leads in that term.
    pub leads: bool,
    /// The last index that it knows to be committed.
    pub committed: u64,
    /// The last index that it has applied.
    pub applied: u64,
    /// The last index in its checkpoint.
    pub checkpointed: u64,
    /// The last index that its log has purged.
    pub purged: u64,
    /// The last index of its log.
    pub last: u64,
    /// Why it has failed, if it has.
    pub failure: Option<String>,
    /// Whether its disk has failed: the node restarts by itself once the disk works.
    pub disk_failed: bool,
}

/// An entry of the log, for comparison.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Entry {
    /// Its index.
    pub index: u64,
    /// The term in which it was logged.
    pub term: u64,
    /// How large its payload is.
    pub bytes: usize,
    /// A checksum of its payload.
    pub checksum: u32,
    /// Whether it is acknowledged only once it is synced, and with it all entries before.
    pub synced: bool,
}

/// What is left of a node that died.
pub struct Remains {
    node: Arc<NodeShared>,
    store: Option<Weak<Store>>,
    /// Up to where its log was synced: what a crash of its machine would have left. `None` while it restarts.
    pub synced: Option<SyncedMark>,
}

#[doc(hidden)]
impl NodeBuilder {
    /// Faults of the links between the nodes of a test cluster.
    pub fn links(mut self, links: Arc<Links>) -> Self {
        self.transport.links = Some(links);
        self
    }

    /// The network of a simulation.
    pub fn network(mut self, network: Arc<dyn Network>) -> Self {
        self.transport.network = Some(network);
        self
    }

    /// Diskless, although the test cluster has given it a data directory.
    pub fn without_disk(mut self) -> Self {
        self.data_dir = None;
        self.diskless()
    }

    /// Faults of the disk.
    pub fn disk(mut self, disk: Arc<dyn FileSystem>) -> Self {
        self.seams.disk = disk;
        self
    }

    /// The threads of a simulation.
    pub fn threads(mut self, threads: Arc<dyn Threads>) -> Self {
        self.seams.threads = threads;
        self
    }

    /// The machine's boot id, as a test cluster simulates it.
    pub fn boot_id(mut self, boot_id: impl Into<String>) -> Self {
        self.seams.boot_id = Some(boot_id.into());
        self
    }

    /// The node understands the feature level that exists only for tests, as a later release would. For a process,
    /// set `TABULARAFT_TRIAL_LEVEL`.
    pub fn understands_trial_level(mut self) -> Self {
        self.transport.feature_level = feature_level::TRIAL;
        self
    }

    /// Switches off the rule that a crashed machine's node must not vote; a test shows the loss that follows.
    pub fn forget_crashes(mut self) -> Self {
        self.seams.forget_crashes = true;
        self
    }
}

#[doc(hidden)]
impl Node {
    /// Stops the log at once, as a crash of the process does: entries that wait to be written are lost, and nothing
    /// is checkpointed. The caller then ends the runtime that the node was started on, and with it the node's tasks
    /// and sockets, and calls [`Remains::bury`].
    ///
    /// Blocks until the write that is under way has ended.
    pub fn die(&self) -> Remains {
        let replica = self.inner.replica();
        let synced = replica.as_ref().map(|replica| {
            replica.log.abandon();
            replica.log.synced()
        });
        let store = replica.map(|replica| Arc::downgrade(&replica.store));
        Remains { node: Arc::clone(&self.inner), store, synced }
    }

    /// Writes an entry that only nodes with the trial level can read, as a feature of a later release would.
    ///
    /// # Cancel safety
    ///
    /// The entry may be written all the same.
    pub async fn use_trial_feature(&self) -> Result<(), MembershipError> {
        let (replica, level) = (self.inner.member_replica()?, feature_level::TRIAL);
        let allowed = replica.store.view().system().require_level(level, "the trial feature");
        allowed.map_err(|why| MembershipError::Refused(why.to_string()))?;
        replica.change_members(vec![MemberChange::RaiseLevel { level, understood_by: Vec::new() }]).await
    }

    /// Answers an administrative request as the node's port does, without a connection.
    ///
    /// # Cancel safety
    ///
    /// A change may be carried out all the same.
    pub async fn administer(&self, request: &AdminRequest) -> Result<AdminReply, AdminError> {
        AdminReply::decode(&crate::admin::serve(&self.inner, self.listen_address(), request.encode()).await.0)
    }

    /// Everything that this node holds at this moment; `None` while it restarts.
    pub fn store_view(&self) -> Option<Arc<View>> {
        self.inner.replica().map(|replica| replica.store.view())
    }

    /// The same as a lease.
    pub fn store_lease(&self) -> Option<Arc<View>> {
        self.inner.replica().map(|replica| replica.store.lease())
    }

    /// The id of the node that leads, as far as this one knows.
    pub fn leader_id(&self) -> Option<NodeId> {
        let replica = self.inner.replica()?;
        if replica.is_leading() {
            return Some(replica.node());
        }
        replica.leadership.borrow().leader().map(|(id, _)| id)
    }

    /// The voters of the newest membership that this node knows of.
    pub fn voters(&self) -> Vec<NodeId> {
        let replica = self.inner.replica();
        let raft = replica.as_ref().and_then(|replica| replica.raft());
        raft.map(|raft| raft.membership().voters.into_iter().collect()).unwrap_or_default()
    }

    /// Voters and learners of the newest membership that this node knows of.
    pub fn raft_group(&self) -> Vec<NodeId> {
        let replica = self.inner.replica();
        let membership = replica.as_ref().and_then(|replica| replica.raft()).map(|raft| raft.membership());
        membership.map(|group| group.voters.into_iter().chain(group.learners).collect()).unwrap_or_default()
    }

    /// The last index that the log no longer has, if it was purged.
    pub fn purged(&self) -> Option<u64> {
        self.inner.replica()?.log.bounds().purged.map(|purged| purged.index)
    }
}

#[doc(hidden)]
impl Node {
    /// The Raft state of this node; `None` while it restarts, and while it does not participate in Raft.
    pub fn standing(&self) -> Option<Standing> {
        let replica = self.inner.replica()?;
        let raft = replica.raft()?;
        let status = raft.status();
        let (view, bounds) = (replica.store.view(), replica.log.bounds());
        let failure = replica.store.poisoned().map(|cause| cause.to_string()).or(status.fatal);
        Some(Standing {
            cluster: view.system().cluster.as_ref().map_or(0, |cluster| cluster.id),
            node: replica.node(),
            term: status.term,
            leads: raft.leads(),
            committed: status.committed,
            applied: view.applied_index().0,
            checkpointed: replica.store.checkpointed().map_or(0, |position| position.index),
            purged: bounds.purged.map_or(0, |purged| purged.index),
            last: bounds.last.map_or(0, |last| last.index),
            failure,
            disk_failed: replica.disk_failure().is_some(),
        })
    }

    /// The entries that the log has in this range; none if it cannot be read.
    pub fn log_entries(&self, range: std::ops::Range<u64>) -> Vec<Entry> {
        let read = self.inner.replica().map(|replica| replica.log.read(range, usize::MAX));
        let entries = read.and_then(Result::ok).unwrap_or_default();
        let entry = |entry: tabularaft_store::log::LogEntry| Entry {
            index: entry.position.index,
            term: entry.position.term,
            bytes: entry.payload.len(),
            checksum: crc32c::crc32c(&entry.payload),
            synced: batch_needs_sync(&entry.payload),
        };
        entries.into_iter().map(entry).collect()
    }
}

impl Remains {
    /// Releases the data directory and closes the checkpoint, after the node's runtime has ended.
    pub fn bury(&self) {
        self.node.replica.store(None);
        self.node.coordination.services.close();
        self.node.storage.close();
    }

    /// Whether nothing holds the node's files open any more.
    pub fn is_gone(&self) -> bool {
        self.store.as_ref().is_none_or(|store| store.strong_count() == 0)
    }
}
