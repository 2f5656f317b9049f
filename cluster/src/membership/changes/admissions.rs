//! Ends the connections of nodes that the cluster has removed or replaced.

use std::sync::{Arc, Weak};

use tabularaft_engine::replica::Replica;
use tabularaft_engine::replica::reconcile::{Next, Reconcile};
use tabularaft_store::SystemState;

use crate::node::shared::NodeShared;

/// Checks the connected peers of this node again after every change of the members.
pub(crate) struct Admissions {
    node: Weak<NodeShared>,
    checked: Option<Arc<SystemState>>,
}

impl Admissions {
    pub(crate) fn new(node: Weak<NodeShared>) -> Self {
        Self { node, checked: None }
    }
}

impl Reconcile for Admissions {
    const PAUSE_MS: u64 = 100;

    async fn reconcile(&mut self, replica: &Arc<Replica>) -> Next {
        let view = replica.store.view();
        let is_checked = self.checked.as_ref().is_some_and(|checked| Arc::ptr_eq(checked, view.system()));
        if !is_checked && let Some(node) = self.node.upgrade() {
            node.check_admissions();
            self.checked = Some(Arc::clone(view.system()));
        }
        Next::OnChange
    }
}
