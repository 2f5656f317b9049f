//! All background tasks of an incarnation, and when each of them runs.
//!
//! Not here: the tasks that belong to a part of the replica and hold its queue, such as the sequencer's. Discovery
//! and downing outlive the incarnations, and the builder starts them.

use std::sync::{Arc, Weak};

use futures::FutureExt as _;
use futures::future::BoxFuture;
use tabularaft_engine::raft;
use tabularaft_engine::replica::reconcile::run;
use tabularaft_engine::replica::{Replica, background, failover, supervisor};

use crate::admin::monitoring::observer::Observer;
use crate::coordination::locks::expiry::{LockSweep, SessionExpiry};
use crate::data::ddl::renewal::Renewal;
use crate::data::indexes::IndexCompletion;
use crate::membership::changes::address_exchange::AddressExchange;
use crate::membership::changes::admissions::Admissions;
use crate::membership::changes::deleted_records::DeletedRecords;
use crate::membership::changes::departure_check::DiskSurvey;
use crate::membership::changes::disposal::Disposal;
use crate::membership::changes::held_tables::HeldTables;
use crate::membership::changes::incarnation::run_again;
use crate::membership::changes::remove::MemberChanges;
use crate::membership::changes::{LocalData, join};
use crate::membership::roster::autopilot::Autopilot;
use crate::membership::roster::full_volumes::FullVolumes;
use crate::membership::roster::own_status::OwnStatus;
use crate::membership::roster::placement::Placement;
use crate::membership::roster::settings_drift;
use crate::membership::roster::upgrade::LevelOnDisk;
use crate::membership::standing::history::comparison;
use crate::membership::standing::incarnation_check::IncarnationCheck;
use crate::membership::standing::node_standing::NodeStanding;
use crate::membership::standing::removal_watch::RemovalWatch;
use crate::membership::standing::rollback::{self, RequestNumberCheck};
use crate::membership::standing::{disk_recovery, diverged_copy};
use crate::node::missing_files::FileCheck;
use crate::node::reason::Reason;
use crate::node::shared::NodeShared;
use crate::node::wiring::{When, Wiring};
use crate::server::stop;

type Node = Weak<NodeShared>;
type Run = fn(Node, Weak<Replica>) -> BoxFuture<'static, ()>;

const TASKS: [(&str, When, Run); 42] = [
    ("supervisor", When::Raft, |_, replica| supervisor::run(replica)),
    ("log purge", When::Raft, |_, replica| background::log_purge(replica)),
    ("unsaved copies", When::Raft, |_, replica| background::unsaved_copies(replica)),
    ("postponed loads", When::Raft, |_, replica| background::postponed_loads(replica)),
    ("view ages", When::Raft, |_, replica| background::view_ages(replica)),
    ("commit index", When::Raft, |_, replica| background::commit_index(replica)),
    ("raft clock", When::Raft, |_, replica| raft_clock(replica).boxed()),
    ("failover", When::Raft, |_, replica| failover::run(replica)),
    ("copies", When::Raft, |_, replica| background::copy_loader(replica)),
    ("expiry", When::Raft, |_, replica| background::expiry(replica)),
    ("lock sessions", When::Raft, |node, replica| run(SessionExpiry::new(node), replica)),
    ("lock sweep", When::Raft, |_, replica| run(LockSweep::default(), replica)),
    ("clocks", When::Raft, |_, replica| background::clock_comparisons(replica)),
    ("record ends", When::Leading, |_, replica| background::record_ends(replica)),
    ("owned records", When::Leading, |_, replica| background::owner_cleanup(replica)),
    ("member changes", When::Leading, |_, replica| run(MemberChanges::default(), replica)),
    ("placement", When::Leading, |node, replica| run(Placement::new(node), replica)),
    ("index completion", When::Leading, |_, replica| run(IndexCompletion::default(), replica)),
    ("migrations", When::Leading, |_, replica| background::migrations(replica)),
    ("admissions", When::Raft, |node, replica| run(Admissions::new(node), replica)),
    ("feature level", When::Raft, |node, replica| run(LevelOnDisk(node), replica)),
    ("rollback", When::Raft, rollback::watch),
    ("request numbers", When::Raft, |_, replica| run(RequestNumberCheck, replica)),
    ("histories", When::Raft, comparison::run),
    ("removal", When::Member, |node, replica| run(RemovalWatch::new(node), replica)),
    ("incarnation check", When::Member, |node, replica| run(IncarnationCheck::of_member(node), replica)),
    ("incarnation check", When::HeldBack, |node, replica| run(IncarnationCheck::of_held_back(node), replica)),
    ("diverged copy", When::Member, |node, replica| diverged_copy::watch(node, replica).boxed()),
    ("deleted records", When::Member, |node, replica| run(DeletedRecords::new(node), replica)),
    ("addresses", When::Member, |node, replica| run(AddressExchange(node), replica)),
    ("failure detector", When::Member, |node, replica| {
        crate::membership::failure_detector::prober::run(node, replica).boxed()
    }),
    ("settings", When::Member, |node, replica| settings_drift::log_at_start(node, replica).boxed()),
    ("held tables", When::Member, |node, replica| run(HeldTables::new(node), replica)),
    ("disk survey", When::Member, |_, replica| run(DiskSurvey, replica)),
    ("own status", When::Member, |node, replica| run(OwnStatus(node), replica)),
    ("declarations", When::Member, |node, replica| run(Renewal::new(node), replica)),
    ("events", When::Member, |node, replica| run(Observer::new(node), replica)),
    ("autopilot", When::Leading, |node, replica| run(Autopilot::new(node), replica)),
    ("disposal", When::Leading, |_, replica| run(Disposal, replica)),
    ("full volumes", When::Leading, |_, replica| run(FullVolumes::default(), replica)),
    ("file check", When::Member, |node, replica| run(FileCheck::new(node), replica)),
    ("disk failure", When::Member, |node, replica| disk_recovery::watch(node, replica).boxed()),
];

pub(super) static WIRING: Wiring = Wiring {
    spawn_tasks,
    run_again: |node| run_again(node).boxed(),
    rejoin: |node, peer| join(node, peer, LocalData::Discard, Reason::Rejoin).boxed(),
    why_excluded: |node, replica| NodeStanding::with(node, Some(replica)).why_excluded(),
    stop: |node, leaves| stop::stop(node, leaves).boxed(),
    end_lock_session: |node| crate::coordination::locks::keeper::end_session(node).boxed(),
    finish_calls: |node| node.coordination.services.calls.finish().boxed(),
    wake_coordination: |node| node.coordination.wake_all(),
};

/// Starts the tasks that run from now on.
fn spawn_tasks(node: &Arc<NodeShared>, replica: &Arc<Replica>, now: &[When]) {
    for (name, when, run) in TASKS.into_iter().filter(|(_, when, _)| now.contains(when)) {
        let (node, own) = (Arc::downgrade(node), Arc::downgrade(replica));
        let task = match when {
            When::Leading => while_leading(node, own, run).boxed(),
            When::Raft | When::Member | When::HeldBack => run(node, own),
        };
        replica.tasks.spawn(name, task);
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
