//! The members that the leader removes by itself once they are down.

use tabularaft_schema::NodeId;

use super::feature_level::DISPOSABLE_MEMBERS;
use super::member::RemovalReason;
use super::membership::{DisposableMembers, MemberError, SystemState};

/// Persistent: all nodes must keep the same number of removals.
const DISPOSED_KEPT: usize = 1_024;

impl DisposableMembers {
    pub(super) fn note_removal(&mut self, node: NodeId, reason: RemovalReason) {
        if self.present.remove(&node) && reason == RemovalReason::Autoclean {
            self.disposed.push(node);
            self.disposed.drain(..self.disposed.len().saturating_sub(DISPOSED_KEPT));
        }
    }
}

impl SystemState {
    /// Whether this member is disposable: it has no disk, never votes, and is removed once it is down.
    #[doc(hidden)]
    pub fn is_disposable(&self, node: NodeId) -> bool {
        self.disposable.present.contains(&node)
    }

    /// Whether this id belonged to a disposable member, which the leader has removed by itself.
    #[doc(hidden)]
    pub fn was_disposed_of(&self, node: NodeId) -> bool {
        self.disposable.disposed.contains(&node)
    }

    pub(super) fn make_disposable(&mut self, node: NodeId) -> Result<(), MemberError> {
        self.require_level(DISPOSABLE_MEMBERS, "a disposable member")?;
        self.member_mut(node)?.may_vote = false;
        self.disposable.present.insert(node);
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    #[test]
    fn only_the_last_automatic_removals_of_disposable_members_are_kept() {
        let last = DISPOSED_KEPT as u64 + 3;
        let mut members = DisposableMembers { present: (1..=last).collect(), disposed: Vec::new() };

        (1..last).for_each(|node| members.note_removal(node, RemovalReason::Autoclean));
        members.note_removal(last, RemovalReason::Operator);
        members.note_removal(last + 1, RemovalReason::Autoclean);

        assert_eq!(members, DisposableMembers { present: BTreeSet::new(), disposed: (3..last).collect() });
    }
}
