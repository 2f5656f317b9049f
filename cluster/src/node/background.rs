//! All background tasks of an incarnation, and when each of them runs.
//!
//! Not here: the tasks that belong to a part of the replica and hold its queue, such as the sequencer's. Discovery
//! and downing outlive the incarnations, and the builder starts them.

use std::sync::{Arc, Weak};

use futures::FutureExt as _;
use futures::future::BoxFuture;
use tracing::Instrument as _;

use crate::error::StartError;
use crate::indexes::IndexCompletion;
use crate::locks::expiry::{LockSweep, SessionExpiry};
use crate::members::autopilot::Autopilot;
use crate::members::full_volumes::FullVolumes;
use crate::members::own_status::OwnStatus;
use crate::members::settings_drift;
use crate::members::upgrade::LevelOnDisk;
use crate::membership::address_exchange::AddressExchange;
use crate::membership::admissions::Admissions;
use crate::membership::diverged_copy;
use crate::membership::incarnation_check::IncarnationCheck;
use crate::membership::removal_watch::RemovalWatch;
use crate::membership::remove::MemberChanges;
use crate::node::shared::NodeShared;
use crate::raft;
use crate::replica::commit_index::CommitIndex;
use crate::replica::copy_loader::CopyLoader;
use crate::replica::deleted_records::DeletedRecords;
use crate::replica::hung_disk::HungDisk;
use crate::replica::log_purge::LogPurge;
use crate::replica::migration::Migrations;
use crate::replica::owner_cleanup::OwnerCleanup;
use crate::replica::reconcile::run;
use crate::replica::ttl::Expiry;
use crate::replica::view_ages::ViewAges;
use crate::replica::{Replica, disk_failure, failover};
use crate::tables::declare::Ranges;

/// When a task runs.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum When {
    /// From the start of Raft on.
    Raft,
    /// Each time this node leads, for as long as it does.
    Leading,
    /// Once the node serves as a member.
    Member,
    /// While the node is excluded from Raft, because a member has not confirmed its incarnation.
    HeldBack,
}

type Node = Weak<NodeShared>;
type Run = fn(Node, Weak<Replica>) -> BoxFuture<'static, ()>;

const TASKS: [(&str, When, Run); 29] = [
    ("log purge", When::Raft, |_, replica| run(LogPurge::default(), replica)),
    ("view ages", When::Raft, |_, replica| run(ViewAges::default(), replica)),
    ("hung disk", When::Raft, |_, replica| run(HungDisk::default(), replica)),
    ("commit index", When::Raft, |_, replica| run(CommitIndex::default(), replica)),
    ("raft clock", When::Raft, |_, replica| raft_clock(replica).boxed()),
    ("failover", When::Raft, |_, replica| failover::run(replica).boxed()),
    ("copies", When::Raft, |_, replica| run(CopyLoader::default(), replica)),
    ("expiry", When::Raft, |_, replica| run(Expiry::default(), replica)),
    ("lock sessions", When::Raft, |node, replica| run(SessionExpiry::new(node), replica)),
    ("lock sweep", When::Raft, |_, replica| run(LockSweep::default(), replica)),
    ("owned records", When::Leading, |_, replica| run(OwnerCleanup::default(), replica)),
    ("member changes", When::Leading, |_, replica| run(MemberChanges, replica)),
    ("index completion", When::Leading, |_, replica| run(IndexCompletion::default(), replica)),
    ("migrations", When::Leading, |_, replica| run(Migrations, replica)),
    ("admissions", When::Raft, |node, replica| run(Admissions::new(node), replica)),
    ("feature level", When::Raft, |node, replica| run(LevelOnDisk(node), replica)),
    ("removal", When::Member, |node, replica| run(RemovalWatch::new(node), replica)),
    ("incarnation check", When::Member, |node, replica| run(IncarnationCheck::of_member(node), replica)),
    ("incarnation check", When::HeldBack, |node, replica| run(IncarnationCheck::of_held_back(node), replica)),
    ("diverged copy", When::Member, |node, replica| diverged_copy::watch(node, replica).boxed()),
    ("deleted records", When::Member, |node, replica| run(DeletedRecords::new(node), replica)),
    ("addresses", When::Member, |node, replica| run(AddressExchange(node), replica)),
    ("failure detector", When::Member, |node, replica| {
        crate::failure_detector::prober::run(node, replica).boxed()
    }),
    ("settings", When::Member, |node, replica| settings_drift::log_at_start(node, replica).boxed()),
    ("own status", When::Member, |node, replica| run(OwnStatus(node), replica)),
    ("ranges", When::Member, |node, replica| run(Ranges::new(node), replica)),
    ("autopilot", When::Leading, |node, replica| run(Autopilot::new(node), replica)),
    ("full volumes", When::Leading, |node, replica| run(FullVolumes(node), replica)),
    ("disk failure", When::Member, |node, replica| disk_failure::watch(node, replica).boxed()),
];

impl NodeShared {
    /// Starts Raft and its tasks. A node that does not campaign still votes, and waits for another to be elected.
    pub(crate) fn start_raft<'a>(
        self: &'a Arc<Self>,
        replica: &'a Arc<Replica>,
        campaigns: bool,
    ) -> BoxFuture<'a, Result<(), StartError>> {
        Box::pin(async move {
            if replica.start_raft(campaigns).await? {
                self.spawn_tasks(replica, &[When::Raft, When::Leading]);
            }
            Ok(())
        })
    }

    /// Starts the tasks that run from now on.
    pub(super) fn spawn_tasks(self: &Arc<Self>, replica: &Arc<Replica>, now: &[When]) {
        for (name, when, run) in TASKS.into_iter().filter(|(_, when, _)| now.contains(when)) {
            let (node, own) = (Arc::downgrade(self), Arc::downgrade(replica));
            let task = match when {
                When::Leading => while_leading(node, own, run).boxed(),
                When::Raft | When::Member | When::HeldBack => run(node, own),
            };
            replica.spawn(task.instrument(tracing::debug_span!("task", name)));
        }
    }
}

async fn raft_clock(replica: Weak<Replica>) {
    let parts = replica.upgrade().and_then(|now| Some((now.raft()?.clone(), now.config.clone())));
    if let Some((raft, config)) = parts {
        raft::keep_time(raft, config).await;
    }
}

/// The task starts without state each time: what it knew as an earlier leader may not hold any more.
async fn while_leading(node: Node, replica: Weak<Replica>, run: Run) {
    let Some(mut leadership) = replica.upgrade().map(|replica| replica.leadership.clone()) else { return };
    while leadership.wait_for(|now| now.is_leading()).await.is_ok() {
        tokio::select! {
            // Both may be dropped: the next leader completes what was begun.
            biased;
            _ = leadership.wait_for(|now| !now.is_leading()) => {}
            () = run(Weak::clone(&node), Weak::clone(&replica)) => return,
        }
    }
}
