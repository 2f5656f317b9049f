//! Which members have a data directory, as far as they have told this node.

use std::collections::{BTreeMap, BTreeSet};

use parking_lot::Mutex;
use tabularaft_schema::NodeId;
use tabularaft_store::SystemState;

/// An answer stays true, because a node that gains or loses its data directory joins under a new id.
#[derive(Default)]
pub struct MemberDisks(Mutex<BTreeMap<NodeId, bool>>);

impl MemberDisks {
    pub fn note(&self, node: NodeId, has_disk: bool) {
        self.0.lock().insert(node, has_disk);
    }

    /// `None`: the member has not answered yet.
    pub fn has_disk(&self, node: NodeId) -> Option<bool> {
        self.0.lock().get(&node).copied()
    }

    pub fn knows_of_disk(&self) -> bool {
        self.0.lock().values().any(|has_disk| *has_disk)
    }

    /// Whether the learner may have a disk, while no voter is known to have a disk.
    pub fn may_be_only_disk(&self, learner: NodeId, voters: &BTreeSet<NodeId>) -> bool {
        self.has_disk(learner) != Some(false)
            && voters.iter().all(|voter| self.has_disk(*voter) != Some(true))
    }

    /// Each restart of a diskless node leaves an id behind.
    pub fn forget_former_members(&self, own: NodeId, system: &SystemState) {
        self.0.lock().retain(|node, _| *node == own || system.members.contains_key(node));
    }
}
