//! Gathers what the health of this node is decided from. It asks no other node, and reads no file.

use tabularaft_engine::raft::Hearing;
use tabularaft_engine::replica::Replica;
use tabularaft_store::TableView;

use super::indexes;
use super::verdict::{Facts, ReplicaFacts, Verdict, judge};
use crate::node::shared::NodeShared;

/// The health of this node now. The replica remembers when it was first found ready.
pub(crate) fn of(node: &NodeShared) -> Verdict {
    let has_left = node.storage.identity().is_some_and(|identity| identity.left);
    let failed_task = node.runtimes().failed.borrow().first().copied();
    let has_stopped = node.stopped.borrow().is_some();
    let replica = node.readable_replica();
    // Before the facts, so that they cover every copy that was added up to here.
    let applied = replica.as_ref().map(|replica| replica.store.view().applied_index());

    // In a statement of its own, because the standing of the replica takes the same lock.
    let reopening_failure = node.reopening_failure.lock().clone();

    let verdict = judge(&Facts {
        failed_task,
        has_stopped,
        is_stopping: node.is_stopping(),
        why_down: node.lifecycle.why_down(),
        is_draining: node.lifecycle.is_draining(),
        has_left,
        reopening_failure,
        is_unformed: node.is_unformed(),
        replica: replica.as_ref().map(|replica| of_replica(node, replica)),
    });
    if let Some((replica, applied)) = replica.zip(applied).filter(|_| verdict.why_not_ready().is_none()) {
        replica.loading.ready_at.get_or_init(|| applied);
    }
    verdict
}

/// Whether a learner has got the copy after it was ready, so that its clients have done without the table so far.
fn is_addition(replica: &Replica, copy: &TableView) -> bool {
    let is_later =
        copy.added_at().zip(replica.loading.ready_at.get()).is_some_and(|(added, ready)| added > *ready);
    is_later
        && replica.loading.hold_only.get().is_none_or(|list| !list.contains(&copy.def().name))
        && !replica.electorate().has(replica.node())
}

fn of_replica(node: &NodeShared, replica: &Replica) -> ReplicaFacts {
    // The leadership is read before the view, which then has all that a leader must have applied.
    let is_leading = replica.is_leading();
    let hearing = replica.hearing();
    let view = replica.store.view();
    let counted: Vec<_> = view.tables().filter(|copy| !is_addition(replica, copy)).collect();
    let awaited: Vec<_> = counted.iter().flat_map(|copy| indexes::awaited(copy)).collect();
    ReplicaFacts {
        why_excluded: (node.wiring.why_excluded)(node, replica),
        disk_failure: replica.disk_failure().map(|failure| failure.why),
        disk_hung_for: replica.disk_hung_for(),
        unloaded_tables: counted.iter().filter(|copy| !copy.is_ready()).count(),
        unbuilt_indexes: awaited.len(),
        index_percent: awaited.iter().find_map(|index| index.percent),
        index_free_bytes: awaited.iter().find_map(|awaited| awaited.index.awaited_free_bytes()),
        hearing,
        minority_leader: if let Hearing::Minority(id) = hearing {
            replica.name_of(id)
        } else {
            String::new()
        },
        is_leading,
        is_announced: replica.own_member(&view).is_some(),
        stall: replica.raft().and_then(|raft| raft.stalls.longest()),
        has_no_room_for_snapshot: replica.raft().is_some_and(|raft| raft.why_no_snapshot().is_some()),
        has_heard_commit: replica.raft().is_some_and(|raft| raft.has_heard_commit()),
        is_behind: replica.raft().is_some_and(|raft| raft.is_behind(view.applied())),
    }
}
