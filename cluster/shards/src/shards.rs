//! The handle on a set of shards.

use std::sync::Arc;

use tabularaft::remote::Client;
use tabularaft::{ReadError, Rejection, Versioned, WriteError};

use crate::error::{ShardError, refused};
use crate::records::Catalog;
use crate::routing::{Router, no_shards};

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
    /// # Cancel safety
    /// Safe: dropping the future changes nothing.
    pub async fn open(home: &Client) -> Result<Self, ShardError> {
        let shards = Self::of(home).await?;
        if !shards.router.catalog().await.is_ok_and(|catalog| catalog.record.is_complete) {
            shards.catalog().await?;
        }
        Ok(shards)
    }

    pub(crate) async fn of(home: &Client) -> Result<Self, ShardError> {
        home.check_secret()?;
        let catalogs = home.table().await.map_err(|error| {
            if matches!(error, ReadError::NoSuchTable(_)) { no_shards() } else { error.into() }
        })?;
        Ok(Self { router: Arc::new(Router::new(home.clone(), catalogs)) })
    }

    /// The newest catalog. That needs the home cluster's quorum.
    pub(crate) async fn catalog(&self) -> Result<Versioned<Catalog>, ShardError> {
        self.router.catalogs.linearize().await?;
        let catalog = self.router.catalog().await?;
        match catalog.record.is_complete {
            true => Ok(catalog),
            false => refused(
                "the creation of the shards was interrupted; run the same `store-admin shards create` again",
            ),
        }
    }

    /// Writes the catalog, unless it has changed since it was read.
    pub(crate) async fn save(&self, catalog: &Versioned<Catalog>) -> Result<(), ShardError> {
        match self.router.catalogs.compare_and_swap(catalog.version, &catalog.record).await {
            Ok(_) => Ok(()),
            Err(WriteError::Rejected(Rejection::VersionDiffers { .. })) => {
                Err(ShardError::Busy("the shards were changed meanwhile; try again".to_owned()))
            }
            Err(error) => Err(error.into()),
        }
    }
}
