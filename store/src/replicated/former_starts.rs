//! The starts of a node that a history contains. A copy of a node's files contains the starts up to the moment of the copy.

use tabularaft_schema::NodeId;

use super::feature_level::FORMER_STARTS;
use super::membership::SystemState;
use crate::data_dir::incarnation::Incarnation;

/// Persistent: all nodes must keep the same number of starts.
const FORMER_STARTS_KEPT: usize = 16;

impl SystemState {
    /// An incarnation has ended when its node was removed, or has started a newer one.
    #[doc(hidden)]
    pub fn has_ended(&self, incarnation: Incarnation) -> bool {
        self.members.get(&incarnation.node).is_none_or(|member| !incarnation.is_current(member.start))
    }

    /// The last starts of a member or of a recently removed member, oldest first. Below feature level 5, only the newest start.
    #[doc(hidden)]
    pub fn starts_of(&self, node: NodeId) -> Vec<u64> {
        let of_member = self.members.get(&node).map(|member| member.start);
        let newest = of_member.or_else(|| self.removed.get(&node).map(|removed| removed.last_start));

        let mut starts = self.former_starts.get(&node).cloned().unwrap_or_default();
        starts.extend(newest.filter(|start| *start != 0));
        starts
    }

    /// Whether the feature level lets this state keep more than the newest start.
    pub fn keeps_former_starts(&self) -> bool {
        self.feature_level() >= FORMER_STARTS
    }

    pub(super) fn note_former_start(&mut self, node: NodeId, start: u64) {
        if start == 0 || !self.keeps_former_starts() {
            return;
        }

        let starts = self.former_starts.entry(node).or_default();
        starts.push(start);
        if starts.len() > FORMER_STARTS_KEPT {
            starts.remove(0);
        }
    }
}
