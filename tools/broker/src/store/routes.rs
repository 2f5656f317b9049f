//! Who wants a topic. A look-up reads one view of the local copies.

use tabularaft::schema::CompoundKey;
use tabularaft::{Node, NodeId, ReadError, ReadTable, ReadView, Record, Table, TransactionError};

use super::tables::{FilterRoute, Route, Subscription};
use crate::bugs::Bug;
use crate::mqtt::topic::{self, Interest, hash};

pub(crate) struct Routes {
    node: Node,
    exact: Table<Route>,
    filters: Table<FilterRoute>,
    durable: Table<Subscription>,
}

pub(crate) struct Matches {
    /// The nodes that have a route of the topic itself.
    pub(crate) exact: Vec<NodeId>,
    pub(crate) filters: Vec<FilterRoute>,
    pub(crate) durable: Vec<Subscription>,
}

impl Routes {
    pub(crate) fn open(node: &Node) -> Result<Self, ReadError> {
        Ok(Self { node: node.clone(), exact: node.table()?, filters: node.table()?, durable: node.table()? })
    }

    pub(crate) fn lookup(&self, view: &ReadView, topic: &str) -> Result<Matches, ReadError> {
        Ok(Matches {
            exact: exact_routes(&view.open(&self.exact)?, topic)?,
            filters: matching(&view.open(&self.filters)?, topic)?,
            durable: matching(&view.open(&self.durable)?, topic)?,
        })
    }

    /// Adds (true) and deletes routes in one log entry. Those of plain topics go to the table that needs no search.
    pub(crate) async fn write(&self, changes: &[(Interest, bool)]) -> Result<(), TransactionError> {
        self.node
            .transaction(|tx| {
                let (exact, filters) = (tx.open(&self.exact)?, tx.open(&self.filters)?);
                let incarnation = self.node.incarnation().ok_or(ReadError::Stopped)?;
                let node = incarnation.node;
                let plain = |topic: String| Route { hash: hash(&topic), topic, node };
                changes.iter().try_for_each(|(interest, is_wanted)| {
                    let Interest { pattern, group, client } = interest.clone();
                    match (interest.is_plain(), is_wanted) {
                        (true, true) if Bug::RouteLostAtRestart.is_back() && incarnation.starts() > 1 => {
                            Ok(())
                        }
                        // A route that the node's former incarnation has left behind gets this incarnation as its owner.
                        (true, true) => exact.insert(&plain(pattern)),
                        (true, false) => exact.delete_object(&plain(pattern)),
                        (false, true) => filters.insert(&FilterRoute { pattern, node, group, client }),
                        (false, false) => filters.delete((pattern, node, group, client)),
                    }
                })
            })
            .await
    }

    /// Afterwards this node has all that was acknowledged anywhere before the call, in all tables.
    pub(crate) async fn catch_up(&self) -> Result<(), ReadError> {
        self.exact.linearize().await.map(drop)
    }
}

/// The nodes with a route of this topic. Each PUBLISH asks, so the stored topics are compared without a copy.
pub(crate) fn exact_routes(table: &ReadTable<'_, Route>, topic: &str) -> Result<Vec<NodeId>, ReadError> {
    let fields = Route::fields();
    let mut nodes = Vec::new();
    table.get_all_with(hash(topic), |route| {
        if route.borrow(fields.topic)? == topic {
            nodes.push(route.get(fields.node)?);
        }
        Ok(())
    })?;
    Ok(nodes)
}

fn matching<R>(table: &ReadTable<'_, R>, topic: &str) -> Result<Vec<R>, ReadError>
where
    R: Record<Key: CompoundKey<Leading = String>>,
{
    let mut records = Vec::new();
    if table.count()? > 0 {
        for found in topic::search(topic, |from| table.scan().leading(from..).first_leading())? {
            records.append(&mut table.scan().leading(&*found..=&*found).records()?);
        }
    }
    Ok(records)
}
