//! The secondary indexes that a node must build before it is ready.

use tabularaft_engine::base::text::size_text;
use tabularaft_schema::{NodeName, TableName};
use tabularaft_store::{IndexState, IndexView, TableView};

/// An active index that cannot be read until this node has built it.
pub(crate) struct AwaitedIndex<'a> {
    pub(crate) copy: &'a TableView,
    pub(crate) index: &'a IndexView,
    /// How much of the table has been read; `None` until the build begins. Indexes are built one after the other.
    pub(crate) percent: Option<u64>,
}

/// The awaited indexes of a loaded copy.
///
/// All nodes build a new index, or one whose table has changed its layout, at the same time. If those counted, a
/// load balancer would find no ready node. An index whose function the program lacks is never built.
pub(crate) fn awaited(copy: &TableView) -> impl Iterator<Item = AwaitedIndex<'_>> {
    let counted =
        copy.indexes().iter().filter(|index| copy.is_ready() && index.is_active() && !index.is_rebuilt());
    counted.filter_map(move |index| {
        let IndexState::Building { records, records_total } = index.state() else { return None };
        Some(AwaitedIndex { copy, index, percent: (100 * records).checked_div(records_total) })
    })
}

/// Why the build of a stored index does not begin, and both ways out.
pub(crate) fn awaiting_space_text(free_bytes: u64) -> String {
    format!(
        "the build waits until the data directory's volume has {} free; free some space, or switch the option off with \
         `store-admin table set TABLE --stored-indexes off`",
        size_text(free_bytes)
    )
}

/// The same with the names of the table and the node.
pub(crate) fn no_room_text(table: &TableName, node: &NodeName, free_bytes: u64) -> String {
    format!("an index of {table} does not fit on {node}: {}", awaiting_space_text(free_bytes))
}
