//! A broker's routing without its listeners, so that `benches/broker` measures the code that serves clients.

use std::error::Error;
use std::net::Ipv4Addr;
use std::sync::Arc;

use tabularaft::{Node, ReadError, TransactionError};

use super::route_writer::RouteWriter;
use crate::clients::client::Client;
use crate::config::PartitionPolicy;
use crate::mqtt::message::Options;
use crate::mqtt::packet::Version;
use crate::mqtt::topic::{Filter, Interest};
use crate::status::Status;
use crate::store::routes::{Matches, Routes};
use crate::store::tables::{FilterRoute, Route};

/// The route tables of a node and their writer, with one client that has all subscriptions.
///
/// Each method fails with the store's error if the node lacks the broker's tables or cannot write.
pub struct Router {
    node: Node,
    routes: Routes,
    writer: RouteWriter,
    client: Arc<Client>,
}

impl Router {
    /// Opens the tables.
    pub fn open(node: &Node) -> Result<Self, ReadError> {
        let client = Arc::new(Client::new("", 0, (Ipv4Addr::LOCALHOST, 0).into(), Version::V5, 0));
        Ok(Self { node: node.clone(), routes: Routes::open(node)?, writer: RouteWriter::default(), client })
    }

    /// Runs the writer for which [`Router::set_subscribed`] waits. It never returns.
    pub async fn run(&self) {
        self.writer
            .run(
                &self.node,
                &self.routes,
                &Status::new(PartitionPolicy::Refuse, &tabularaft::NodeConfig::default()),
            )
            .await;
    }

    /// Subscribes or unsubscribes. Returns when the change of the route is committed, and applied on this node.
    pub async fn set_subscribed(
        &self,
        filter: &str,
        is_subscribed: bool,
    ) -> Result<(), Box<dyn Error + Send + Sync>> {
        let filter = Filter::parse(filter).ok_or("the filter is invalid")?;
        self.writer.change(|subscribers| match is_subscribed {
            true => subscribers.insert(&filter, &self.client, Options::default()),
            false => subscribers.remove(&filter, &self.client),
        });
        self.writer.sync().await.map_err(|reason| reason.name().into())
    }

    /// Adds routes to this node as its writer does, without subscribers.
    pub async fn load(&self, patterns: Vec<String>) -> Result<(), TransactionError> {
        let added = |pattern| (Interest::unshared(pattern), true);
        self.writer.write_routes(&self.routes, &patterns.into_iter().map(added).collect::<Vec<_>>()).await
    }

    /// Looks a topic up as a PUBLISH does. Returns how many records it has read.
    pub fn lookup(&self, topic: &str) -> Result<usize, ReadError> {
        let view = self.node.view()?;
        let Matches { exact, filters, durable } = std::hint::black_box(self.routes.lookup(&view, topic)?);
        let nodes = exact.into_iter().chain(filters.iter().map(|route| route.node));
        Ok(nodes.filter_map(|node| view.member_name(node)).count() + durable.len())
    }

    /// How many routes this node holds, once it has caught up with the leader.
    pub async fn count(&self) -> Result<u64, ReadError> {
        self.routes.catch_up().await?;
        let view = self.node.view()?;
        Ok(view.table::<Route>()?.count()? + view.table::<FilterRoute>()?.count()?)
    }
}
