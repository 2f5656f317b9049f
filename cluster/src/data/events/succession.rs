//! A caller's subscription outlasts the incarnation that it began with. The changes between two incarnations are unknown, so
//! the subscription goes on with `Compacted`, after which every subscriber takes a new view.

use std::sync::{Arc, Weak};

use tabularaft_engine::base::runtime;
use tabularaft_engine::replica::Replica;
use tabularaft_schema::{TableId, TableName};
use tabularaft_store::{Store, SystemState, View};

use super::selector::Selector;
use crate::node::shared::NodeShared;

const LOOK_EVERY_MS: u64 = 20;

/// No table has this id.
const NO_TABLE: TableId = TableId(u64::MAX);

/// How a feed finds the node's next incarnation.
#[derive(Clone)]
pub(super) struct Succession {
    pub(super) node: Weak<NodeShared>,
    /// The name of the followed table, by which the table is found in another cluster.
    pub(super) table: Option<TableName>,
}

/// What follows the incarnation of a feed.
pub(super) enum Successor {
    Ready(Arc<Replica>),
    Awaited,
    /// The node stops.
    None,
}

impl Succession {
    /// An incarnation is ready once a new view can be taken of it.
    pub(super) fn after(&self, former: &Weak<Store>) -> Successor {
        let Some(node) = self.node.upgrade().filter(|node| !node.is_stopping()) else {
            return Successor::None;
        };
        let is_loading = |view: &View| {
            self.table.as_ref().and_then(|name| view.table_named(name)).is_some_and(|copy| copy.is_loading())
        };
        let next = node.serving_replica().filter(|next| !std::ptr::eq(former.as_ptr(), &*next.store));
        next.filter(|next| !is_loading(&next.store.read())).map_or(Successor::Awaited, Successor::Ready)
    }

    /// Returns false if the node stops.
    pub(super) async fn until_after(&self, former: &Weak<Store>) -> bool {
        loop {
            match self.after(former) {
                Successor::Ready(_) => return true,
                Successor::None => return false,
                Successor::Awaited => {}
            }
            runtime::sleep(runtime::ms(LOOK_EVERY_MS)).await;
        }
    }

    /// The selector for the next incarnation. As a handle does, it stays with its table within one cluster.
    pub(super) fn selector_in(&self, view: &View, former: &SystemState, mut selector: Selector) -> Selector {
        if let Selector::Table { id, .. } = &mut selector {
            let schema = view.schema();
            let same = schema.table_by_id(*id).filter(|_| view.system().is_same_cluster(former));
            *id = same
                .or_else(|| schema.table(self.table.as_ref()?.as_str()))
                .map_or(NO_TABLE, |table| table.id);
        }
        selector
    }
}
