//! What `tabularaft-shards` needs to know and to operate the cluster of a client. Not public API.

use std::sync::Arc;

use tabularaft_engine::base::runtime;
use tabularaft_engine::base::simulation::{self, Mutation};
use tabularaft_engine::error::{ReadError, RemoteError};

use super::client::{Client, addresses};
use super::message::Ask;
use super::route::Route;
use super::seen::Seen;
use super::server;
use crate::admin::AdminClient;
use crate::admin::client::link::Direct;
use crate::data::events::ClusterPosition;

#[doc(hidden)]
impl Client {
    /// As [`Client::beside`], for one history of a cluster: a recovery gives the cluster another id, and this client then fails
    /// with [`RemoteError::OtherCluster`].
    pub fn pinned(&self, seeds: &[String], cluster: u128) -> Result<Self, RemoteError> {
        Ok(self.over_link(self.link.pinned(addresses(seeds)?, self.transport()?.clone(), cluster)))
    }

    /// A client of the same cluster that begins at other seeds. The two read each other's writes.
    pub fn at_seeds(&self, seeds: &[String]) -> Result<Self, RemoteError> {
        Ok(self.over_link(self.link.at_seeds(addresses(seeds)?, self.transport()?.clone())))
    }

    /// Whether the simulation lets every shard keep the slots that it claims.
    pub fn trusts_restored_shards() -> bool {
        simulation::has(Mutation::RestoredShardTrusted)
    }

    /// The newest state that an answer has shown.
    pub fn position(&self) -> Option<ClusterPosition> {
        self.link.newest_seen().map(Seen::to_position)
    }

    /// The addresses of the voters that serve, as of a recent request. Empty for a client with a URL.
    pub fn voters(&self) -> Vec<String> {
        match &self.link.route {
            Route::Member(node) => {
                node.replica().map(|replica| server::voters(node, &replica)).unwrap_or_default()
            }
            Route::Watched(watcher) => watcher.health().voters().iter().map(ToString::to_string).collect(),
            Route::Url { .. } => Vec::new(),
        }
    }

    /// A connection for administrative requests, to the leader if it answers. Whenever it connects, it checks that the node is
    /// in this client's cluster.
    ///
    /// # Cancel safety
    /// Safe: dropping the future changes nothing.
    pub async fn admin(&self) -> Result<AdminClient, ReadError> {
        let config = self.transport()?;
        let (_, at) = self.link.ask(&Ask::Greet, runtime::after(self.timeout)).await?;
        let cluster = at.cluster;
        let candidates: Vec<Arc<str>> = match &self.link.route {
            Route::Watched(watcher) => watcher.health().answering(false),
            Route::Member(_) | Route::Url { .. } => self.voters().into_iter().map(Arc::from).collect(),
        };

        let mut why = "no node answers".to_owned();
        for address in candidates {
            match Box::pin(Direct::connect_to_cluster(&address, config.clone(), self.timeout, cluster)).await
            {
                Ok(link) => return Ok(AdminClient::over(link, &address, self.timeout)),
                Err(error) => why = error.to_string(),
            }
        }
        Err(RemoteError::Unavailable(why).into())
    }
}
