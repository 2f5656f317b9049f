//! Writes to tables with local content: decided and applied on this node, without the log.

use tabularaft_store::{Incarnation, LogIndex, Store, StoreError, View};

use super::decide::Decider;
use super::pending_effects::Rules;
use super::request::{Committed, Request};
use crate::error::WriteError;

/// Whether all that the request changes is private to this node.
pub(crate) fn is_local(view: &View, request: &Request) -> bool {
    let local = |table| view.table(table).is_some_and(|copy| copy.def().options.local_content);
    !request.ops.is_empty() && request.ops.iter().all(|op| op.table().is_some_and(local))
}

/// Decides and applies under the writer's lock, so that nothing comes between. Blocks: a disc copy is synced.
pub(crate) fn write_local(
    store: &Store,
    owner: Incarnation,
    record_bytes_max: u64,
    is_nearly_full: bool,
    request: &Request,
) -> Result<Committed, WriteError> {
    let mut writer = store.writer();
    let view = store.view();
    let rules = Rules { record_bytes_max, effects_bytes_max: usize::MAX, is_local: true };
    let mut effects = Vec::new();
    let mut decider = Decider::new(&view, writer.next_local_version(), rules);
    decider.space.is_nearly_full = is_nearly_full;
    let results = decider.decide(&view, 0, owner, request, &mut effects)?;
    writer.apply_local(&effects).map_err(|error| match error {
        StoreError::Closed => WriteError::Stopped,
        error => WriteError::Store(error.to_string()),
    })?;
    writer.publish();
    Ok(Committed { index: LogIndex(view.applied_index().0), results: results.as_slice().into() })
}
