//! What each change of a table begins with.

use std::sync::Arc;

use tabularaft_engine::base::runtime::{self, Boxed};
use tabularaft_engine::error::WriteError;
use tabularaft_engine::write::Rejection;
use tabularaft_store::View;

use crate::node::shared::NodeShared;

pub(super) fn refused(why: impl ToString) -> WriteError {
    WriteError::Rejected(Rejection::Schema(why.to_string()))
}

pub(super) fn view_of(node: &NodeShared) -> Result<Arc<View>, WriteError> {
    Ok(node.replica_to_write()?.store.view())
}

/// Waits until this node has applied all that is committed.
pub(crate) fn catch_up(node: &NodeShared) -> Boxed<'_, Result<(), WriteError>> {
    runtime::boxed(async move {
        let replica = node.replica_to_write()?;
        let read_index = replica.read_index().ok_or(WriteError::NoLeader)?;
        read_index
            .wait(runtime::after(node.config.write_timeout()))
            .await
            .map_err(|_| WriteError::NoLeader)?;
        Ok(())
    })
}
