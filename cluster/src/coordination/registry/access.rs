//! How a node writes the system tables, and waits for them.

use std::sync::Arc;
use std::time::Duration;

use futures::future::BoxFuture;
use tabularaft_engine::base::runtime::{self, Boxed};
use tabularaft_engine::error::{ReadError, WriteError};
use tabularaft_engine::system::op::SystemOp;
use tabularaft_engine::write::{Op, Request};
use tabularaft_schema::{SchemaChange, TableDef};
use tabularaft_store::{MemberStatus, View};

use crate::node::shared::NodeShared;

/// The newest view, unless the node was removed: then the names and locks in it are out of date for good.
pub(crate) fn store_view(node: &NodeShared) -> Result<Arc<View>, ReadError> {
    let replica = node.replica_guard();
    let replica = replica.as_ref().ok_or_else(|| node.read_error_without_replica())?;
    replica.removal().map_or_else(
        || Ok(replica.store.view()),
        |reason| Err(ReadError::NotMember { reason: reason.to_owned() }),
    )
}

/// Waits until this node is a member whose incarnation is in the log, and not down.
pub(crate) async fn announced(node: &NodeShared) {
    let own = || {
        node.replica().filter(|replica| {
            replica.removal().is_none()
                && replica.own_status().is_some_and(|status| status != MemberStatus::Down)
        })
    };
    node.coordination.watchers.wait_for([], || own().map(drop)).await;
}

pub(crate) fn create_system_table(node: &NodeShared, def: TableDef) -> Boxed<'_, Result<(), WriteError>> {
    runtime::boxed(async move {
        if store_view(node).is_ok_and(|view| view.schema().table(def.name.as_str()).is_some()) {
            return Ok(());
        }
        node.write_op(Op::Schema(SchemaChange::from(def))).await.map(drop)
    })
}

/// Writes without a deadline, so that the outcome is known unless the replica stops. Returns whether the operation
/// had an effect.
pub(crate) fn write_system(node: &NodeShared, op: SystemOp) -> BoxFuture<'_, Result<bool, WriteError>> {
    Box::pin(async move {
        Ok(node.write(Request::one(Op::System(op)), runtime::after(Duration::MAX)).await?.had_effect())
    })
}
