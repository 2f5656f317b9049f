//! Takes a node out of Raft when a task has ended without which it can neither lead nor follow. Otherwise its
//! heartbeats would keep the others from electing a leader that works.

use std::sync::Weak;
use std::sync::atomic::Ordering;

use super::Replica;
use crate::base::runtime::{self, Boxed};
use crate::base::simulation::{self, Mutation};

/// The tasks whose panic ends the engine.
const VITAL: [&str; 6] = ["raft", "raft clock", "sequencer", "confirmations", "proposer", "read index"];

pub fn run(replica: Weak<Replica>) -> Boxed<'static, ()> {
    runtime::boxed(async move {
        let Some(task) = ended(&replica).await else { return };
        let Some(replica) = replica.upgrade() else { return };
        // A failed disk has its own recovery, which keeps the ram tables.
        let is_expected = replica.is_pausing.load(Ordering::Acquire) || replica.disk_failure().is_some();
        if is_expected || simulation::has(Mutation::DeadEngineUnnoticed) {
            return;
        }
        replica.peers.runtimes().report_failure(task);
        replica.stop_raft().await;
    })
}

/// Waits for the end of a vital task, and returns its name.
async fn ended(replica: &Weak<Replica>) -> Option<&'static str> {
    let running = replica.upgrade()?;
    let mut failed = running.peers.runtimes().failed.subscribe();
    let mut leadership = running.leadership.clone();
    let mut applied = running.system_applied.clone();
    let sequencer = running.work.clone();
    drop(running);
    let vital = |failed: &[&'static str]| failed.iter().copied().find(|task| VITAL.contains(task));
    tokio::select! {
        // All arms only wait. The sequencer comes last, because it also ends when Raft does.
        biased;
        failed = failed.wait_for(|failed| vital(failed).is_some()) => vital(&failed.ok()?),
        _ = leadership.wait_for(|_| false) => Some("raft"),
        _ = applied.wait_for(|_| false) => Some("raft"),
        () = sequencer.closed() => Some("sequencer"),
    }
}
