//! Whether a node lives, and whether it should get traffic.

use serde::{Deserialize, Serialize};

use crate::node::handle::Node;
use crate::node::health;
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

    /// Whether all checks pass: the node is [ready](Node::is_ready), and it is not drained, down, or alone
    /// after a leave although it has a discovery.
    pub fn is_ready(&self) -> bool {
        self.checks.iter().all(|check| check.problem.is_none())
    }
}

/// # Health
impl Node {
    /// The health of this node, from memory.
    ///
    #[doc = crate::node::example::example!("assert!(node.health().is_live());")]
    pub fn health(&self) -> Health {
        of(&self.inner)
    }
}

pub(super) fn of(node: &NodeShared) -> Health {
    let verdict = health::of(node);
    let checks = [
        ("process", verdict.process),
        ("tables", verdict.tables),
        ("member", verdict.member),
        ("disk", verdict.disk),
        ("quorum", verdict.quorum),
        ("caught-up", verdict.caught_up),
        ("serving", verdict.serving),
    ];
    Health { checks: checks.map(|(name, problem)| HealthCheck { name: name.to_owned(), problem }).into() }
}
