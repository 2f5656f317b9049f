//! Whether a node lives, and whether it should get traffic.

use serde::{Deserialize, Serialize};

use crate::base::text::duration_text;
use crate::engine::replica::Replica;
use crate::node::handle::Node;
use crate::node::readiness;
use crate::node::shared::NodeShared;

/// The named checks of one node. Their texts name no table, so they may be shown without authentication.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Health {
    /// `process`, `tables`, `member`, `disk`, `quorum`, `caught-up` and `serving`.
    pub checks: Vec<HealthCheck>,
}

/// One check of [`Health`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct HealthCheck {
    /// Its name.
    pub name: String,
    /// Why it fails; `None` if it passes.
    pub problem: Option<String>,
}

impl Health {
    /// Whether the check `process` passes. If not, the process should be restarted. It depends on no other node.
    pub fn is_live(&self) -> bool {
        self.checks.iter().all(|check| check.name != "process" || check.problem.is_none())
    }

    /// Whether all checks pass: the node is [ready](Node::is_ready), its disk works, and it neither drains nor is down.
    pub fn is_ready(&self) -> bool {
        self.checks.iter().all(|check| check.problem.is_none())
    }
}

impl Node {
    /// The health of this node, from memory.
    ///
    #[doc = crate::base::example::example!("assert!(node.health().is_live());")]
    pub fn health(&self) -> Health {
        of(&self.inner)
    }
}

pub(super) fn of(node: &NodeShared) -> Health {
    let replica = node.replica();
    let absent =
        || if node.is_unformed() { "this node is in no cluster yet" } else { "this node is restarting" };
    let of_replica = |check: &dyn Fn(&Replica) -> Option<String>| {
        replica.as_deref().map_or_else(|| Some(absent().to_owned()), check)
    };
    let behind = || "this node has not caught up with the log yet".to_owned();
    let checks = [
        ("process", process(node)),
        ("tables", of_replica(&loading)),
        ("member", of_replica(&|replica| readiness::stopped_by(node, replica))),
        ("disk", replica.as_deref().and_then(disk)),
        ("quorum", of_replica(&readiness::why_unled)),
        ("caught-up", of_replica(&|replica| (!readiness::has_caught_up(replica)).then(behind))),
        ("serving", serving(node)),
    ];
    Health { checks: checks.map(|(name, problem)| HealthCheck { name: name.to_owned(), problem }).into() }
}

/// A failed disk is no reason for a restart: the node recovers by itself, and keeps its ram tables.
fn process(node: &NodeShared) -> Option<String> {
    let panicked =
        node.runtimes().failed.borrow().first().map(|task| format!("the task `{task}` has panicked"));
    panicked.or_else(|| node.stopped.borrow().is_some().then(|| "this node has stopped".to_owned()))
}

fn loading(replica: &Replica) -> Option<String> {
    let count = readiness::not_loaded(replica, &[]).len();
    (count > 0).then(|| format!("tables that are still being loaded: {count}"))
}

fn disk(replica: &Replica) -> Option<String> {
    let hung = |waited| format!("an fsync of the log has been pending for {}", duration_text(waited));
    replica.disk_failure().map(|failure| failure.why).or_else(|| replica.disk_hung_for().map(hung))
}

fn serving(node: &NodeShared) -> Option<String> {
    if node.is_stopping() {
        return Some("this node is stopping".to_owned());
    }
    let down = node.lifecycle.why_down().map(|why| format!("the services of this node are down: {why}"));
    down.or_else(|| node.lifecycle.is_draining().then(|| "this node is drained".to_owned()))
}
