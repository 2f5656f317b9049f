//! Reads several tables at one moment, without any network.

use std::sync::Arc;
use std::time::Duration;

use tabularaft_engine::base::debug::impl_debug;
use tabularaft_engine::base::runtime;
use tabularaft_engine::error::ReadError;
use tabularaft_schema::{NodeId, NodeName, Record};
use tabularaft_store::{LogIndex, View};

use super::read_table::ReadTable;
use super::reading::Reading;
use crate::data::table::Table;
use crate::node::shared::NodeShared;

/// All tables of this node at one moment. Taking one costs next to nothing; while it is held, records that are
/// overwritten or deleted are kept.
///
/// A record that [expires](crate::Record) while the view is held stays in the view.
///
/// It shows what this node has applied: its own writes, and those of others up to a moment ago. For a read of what the
/// whole cluster has acknowledged, wait with [`Node::linearize`](crate::Node::linearize) before taking the view.
///
/// A task may hold a view across an `.await`, but not a [`ReadTable`] of the view: open the table again after the `.await`.
pub struct ReadView {
    node: Arc<NodeShared>,
    view: Arc<View>,
    /// What the node's clock showed when the view was taken. `None`: the view hides nothing.
    taken_at: Option<Duration>,
}

impl_debug!(ReadView);

impl ReadView {
    pub(crate) fn at(node: &Arc<NodeShared>, view: Arc<View>) -> Self {
        Self { node: Arc::clone(node), view, taken_at: Some(runtime::unix_time()) }
    }

    /// With the expired records, whose deletions a subscriber will get.
    pub(crate) fn as_stored(node: &Arc<NodeShared>, view: Arc<View>) -> Self {
        Self { taken_at: None, ..Self::at(node, view) }
    }

    fn time(&self) -> Duration {
        self.taken_at.map_or(Duration::ZERO, |own| self.node.corrected(own))
    }

    /// The table of a record type.
    ///
    /// # Errors
    ///
    /// When there is no such table, or this node has no loaded copy of it.
    pub fn table<R: Record>(&self) -> Result<ReadTable<'_, R>, ReadError> {
        let copy = self.node.record_types.copy_of::<R>(&self.view)?;
        Ok(ReadTable::new(Reading::at(copy, || self.time())))
    }

    /// The table of a handle, which avoids the lookup by name.
    ///
    /// # Errors
    ///
    /// As [`ReadView::table`].
    pub fn open<R: Record>(&self, table: &Table<R>) -> Result<ReadTable<'_, R>, ReadError> {
        let copy = table.copy_in(&self.view)?;
        Ok(ReadTable::new(Reading::at(copy, || self.time())))
    }

    /// The name of the member with this id; `None` once it is removed. An id takes a byte or two in a record, so
    /// large tables refer to nodes by it. A node finds its own id in [`Node::incarnation`](crate::Node::incarnation).
    pub fn member_name(&self, id: NodeId) -> Option<&NodeName> {
        self.view.system().members.get(&id).map(|member| &member.name)
    }

    /// The log index of the view.
    pub fn log_index(&self) -> LogIndex {
        self.view.applied_index()
    }

    /// A number that rises with each write, and is the same on all nodes at one log index. It also rises across a recovery
    /// and a restore into another cluster, where log indexes begin again. So records that have it in their keys stay in
    /// order, as those of a queue must.
    pub fn logical_time(&self) -> u64 {
        logical_time(&self.view)
    }
}

/// It never falls below the log index, which is the time in records that were stored below feature level 4.
pub(super) fn logical_time(view: &View) -> u64 {
    view.applied_index().0.max(view.last_version())
}
