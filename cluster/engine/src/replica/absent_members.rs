//! Disposable members come and go, so no command waits for a disposable member that is away.

use tabularaft_schema::NodeId;
use tabularaft_store::MemberStatus;

use super::Replica;
use crate::base::runtime;
use crate::rpc::client::KnownMember;

const POLL_MS: u64 = 100;

impl Replica {
    pub fn is_disposable(&self, node: NodeId) -> bool {
        self.store.read().system().is_disposable(node)
    }

    /// Whether this is another member that is disposable, and is still joining, is unreachable, or is down.
    pub fn is_disposable_and_away(&self, node: NodeId) -> bool {
        let view = self.store.view();
        let system = view.system();
        if node == self.node() || !system.is_disposable(node) {
            return false;
        }

        let status = |node| system.members.get(&node).map(|member| member.status);
        let is_witness = |node| status(node).is_some_and(MemberStatus::is_active);
        matches!(status(node), Some(MemberStatus::Joining | MemberStatus::Down))
            || self.matrix.borrow().reachable(self.node(), is_witness).get(&node) == Some(&false)
    }

    /// Returns once this disposable member is away or removed, so that a long call to the member can be given up.
    pub async fn until_away(&self, node: NodeId) {
        while self.is_disposable(node) && !self.is_disposable_and_away(node) {
            runtime::sleep(runtime::ms(POLL_MS)).await;
        }
    }

    /// The members that a command asks or waits for, this node included.
    pub fn awaited_members(&self) -> Vec<KnownMember> {
        let mut members = self.peers.members();
        members.retain(|member| !self.is_disposable_and_away(member.id));
        members
    }
}
