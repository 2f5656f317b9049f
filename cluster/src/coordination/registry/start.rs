//! Starts the work on the system tables when a node first uses them.

use std::sync::Arc;

use tabularaft_schema::Record;

use super::owned::OwnedRecord;
use super::{changes, registrar};
use crate::coordination::error::RegisterError;
use crate::node::shared::NodeShared;

/// Starts the tasks for the system tables. A node that never uses them has no such tasks.
pub(crate) fn use_system_tables(node: &Arc<NodeShared>) {
    node.coordination.started.call_once(|| {
        node.coordination.spawn(changes::run(Arc::clone(node)));
        node.coordination.spawn(registrar::run(Arc::clone(node)));
    });
}

/// Keeps the record in its table for as long as the handle lives.
pub(crate) fn own(node: &Arc<NodeShared>, record: &impl Record) -> Result<OwnedRecord, RegisterError> {
    if node.coordination.is_closed() {
        return Err(RegisterError::Stopped);
    }
    use_system_tables(node);
    node.coordination.owned.insert(record)
}
