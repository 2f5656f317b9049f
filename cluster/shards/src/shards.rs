//! The handle on a set of shards.

use std::sync::Arc;

use tabularaft::Versioned;
use tabularaft::admin::AdminClient;
use tabularaft::remote::Client;

use crate::error::{ShardError, refused};
use crate::home::not_a_home;
use crate::records::{Catalog, open_expanded};
use crate::routing::Router;

/// The shards that a home cluster lists. Clones share their connections, and what they know about the slots.
#[derive(Clone)]
pub struct Shards {
    pub(crate) router: Arc<Router>,
}

impl std::fmt::Debug for Shards {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Shards").finish_non_exhaustive()
    }
}

impl Shards {
    /// The shards of the home cluster of this client or [member](tabularaft::Node::client). They are dialed with its secret, and
    /// their requests have its time limit.
    ///
    /// After a restore or a recovery of the home, its tables and moves are refused until [`reconcile`](Self::reconcile).
    ///
    /// # Cancel safety
    /// Safe: dropping the future changes nothing.
    pub async fn open(home: &Client) -> Result<Self, ShardError> {
        let shards = Self::of(home).await?;
        if !shards.router.stored_catalog().await.is_ok_and(|(catalog, _)| catalog.record.is_complete) {
            shards.stored_catalog().await?;
        }
        Ok(shards)
    }

    pub(crate) async fn of(home: &Client) -> Result<Self, ShardError> {
        home.check_secret()?;
        let Some(catalogs) = open_expanded(home).await? else { return Err(Box::pin(not_a_home(home)).await) };
        Ok(Self { router: Arc::new(Router::new(home.clone(), catalogs)) })
    }

    /// The newest catalog. That needs the home cluster's quorum.
    pub(crate) async fn catalog(&self) -> Result<Versioned<Catalog>, ShardError> {
        self.router.catalogs.linearize().await?;
        let catalog = self.router.catalog().await?;
        check_complete(&catalog.record).map(|()| catalog)
    }

    /// The newest catalog also of a home that was restored or recovered, and whether the home may use it.
    pub(crate) async fn stored_catalog(&self) -> Result<(Versioned<Catalog>, bool), ShardError> {
        self.router.catalogs.linearize().await?;
        let (catalog, is_current) = self.router.stored_catalog().await?;
        check_complete(&catalog.record).map(|()| (catalog, is_current))
    }

    /// No shard changes its slots until this catalog does.
    pub(crate) async fn idle_catalog(&self) -> Result<Versioned<Catalog>, ShardError> {
        let catalog = self.catalog().await?;
        catalog.record.check_reconciled()?;
        catalog.record.check_idle().map(|()| catalog)
    }

    /// A connection for administrative requests to a shard, which has checked the id of the shard's cluster.
    ///
    /// # Cancel safety
    /// Safe: dropping the future changes nothing.
    #[doc(hidden)]
    pub async fn admin_of(&self, shard: &str) -> Result<AdminClient, ShardError> {
        self.router.catalog().await?;
        self.router.shard(shard)?.admin().await
    }
}

fn check_complete(catalog: &Catalog) -> Result<(), ShardError> {
    match catalog.is_complete {
        true => Ok(()),
        false => refused(
            "the creation of the shards was interrupted; run the same `store-admin shards create` again",
        ),
    }
}
