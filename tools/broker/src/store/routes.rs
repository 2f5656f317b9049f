//! Who wants a topic. A look-up reads one view of the local copies.

use tabularaft::schema::CompoundKey;
use tabularaft::{Node, ReadError, ReadTable, Record, Table, TransactionError};
use xxhash_rust::xxh3::xxh3_64;

use super::tables::{FilterRoute, Route, Subscription};
use crate::mqtt::topic;

pub(crate) struct Routes {
    node: Node,
    exact: Table<Route>,
    filters: Table<FilterRoute>,
    durable: Table<Subscription>,
}

pub(crate) struct Matches {
    pub(crate) exact: Vec<Route>,
    pub(crate) filters: Vec<FilterRoute>,
    pub(crate) durable: Vec<Subscription>,
}

impl Routes {
    pub(crate) fn open(node: &Node) -> Result<Self, ReadError> {
        Ok(Self { node: node.clone(), exact: node.table()?, filters: node.table()?, durable: node.table()? })
    }

    pub(crate) fn lookup(&self, topic: &str) -> Result<Matches, ReadError> {
        let view = self.node.view()?;
        Ok(Matches {
            exact: exact_routes(&view.open(&self.exact)?, topic)?,
            filters: matching(&view.open(&self.filters)?, topic)?,
            durable: matching(&view.open(&self.durable)?, topic)?,
        })
    }

    /// Adds (true) and deletes routes in one log entry. Those of plain topics go to the table that needs no search.
    pub(crate) async fn write(&self, changes: &[(FilterRoute, bool)]) -> Result<(), TransactionError> {
        self.node
            .transaction(|tx| {
                let (exact, filters) = (tx.open(&self.exact)?, tx.open(&self.filters)?);
                changes.iter().try_for_each(|(route, is_wanted)| {
                    let hash = xxh3_64(route.pattern.as_bytes());
                    let plain = || Route { topic: route.pattern.clone(), node: route.node.clone(), hash };
                    match (route.group.is_none() && !topic::has_wildcard(&route.pattern), is_wanted) {
                        (true, true) => exact.insert(&plain()),
                        (true, false) => exact.delete_object(&plain()),
                        (false, true) => filters.insert(route),
                        (false, false) => filters.delete_object(route),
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

pub(crate) fn exact_routes(table: &ReadTable<'_, Route>, topic: &str) -> Result<Vec<Route>, ReadError> {
    let mut routes = table.get_all(xxh3_64(topic.as_bytes()))?;
    routes.retain(|route| route.topic == topic);
    Ok(routes)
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
