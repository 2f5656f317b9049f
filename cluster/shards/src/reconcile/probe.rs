//! Asks one cluster whether it is a shard, and what it knows. It changes nothing.

use std::sync::Arc;

use futures::future::{Either, select};
use tabularaft::remote::Client;
use tabularaft::{ReadError, RemoteError};

use crate::error::{ShardError, refused};
use crate::home::{has_catalog_table, listing_of};
use crate::records::{Directory, Holding, Listed, only_record};
use crate::routing::Shard;

/// A shard that answers.
pub(super) struct Found {
    /// It is listed with the id that its cluster has now.
    pub(super) shard: Arc<Shard>,
    pub(super) holding: Holding,
    pub(super) directory: Option<Directory>,
    /// The tables of which it has a part.
    pub(super) parts: Vec<String>,
}

pub(super) enum Answer {
    Found(Box<Found>),
    /// The cluster answers, and is not this shard.
    NoShard,
    Silent(ShardError),
}

/// Looks for the shards of one catalog.
#[derive(Clone, Copy)]
pub(super) struct Prober<'a> {
    pub(super) home: &'a Client,
    /// The id of the catalog.
    pub(super) id: &'a str,
}

impl Prober<'_> {
    /// The cluster with the listed id.
    pub(super) async fn listed(self, name: &str, listed: &Listed) -> Answer {
        let found =
            async { self.inspect(name, listed, &self.home.pinned(&listed.seeds, listed.id())?).await };
        match found.await {
            Ok(Some(found)) => Answer::Found(Box::new(found)),
            Ok(None) => Answer::NoShard,
            Err(error) => Answer::Silent(error.at(name)),
        }
    }

    /// The cluster with the listed id, or else the shard that was restored or recovered at the same seeds.
    pub(super) async fn listed_or_successor(self, name: &str, listed: &Listed) -> Answer {
        // Together, so that a lost shard takes the time limit only once.
        let mut original = Box::pin(self.listed(name, listed));
        let mut successor = Box::pin(self.named(name, &listed.seeds));
        let (original, successor) = match select(&mut original, &mut successor).await {
            Either::Left((silent @ Answer::Silent(_), successor)) => (silent, successor.await),
            Either::Left((answer, _)) => return answer,
            Either::Right((successor, original)) => (original.await, successor),
        };
        match (original, successor) {
            (Answer::Silent(_), Ok(found)) => Answer::Found(Box::new(found)),
            (original, _) => original,
        }
    }

    /// The cluster at these seeds, which must be this shard.
    pub(super) async fn named(self, name: &str, seeds: &[String]) -> Result<Found, ShardError> {
        let listed = Listed::new(Listed::NO_CLUSTER, seeds.to_vec());
        let found = self.inspect(name, &listed, &self.home.beside(seeds, None)?).await;
        match found.map_err(|error| error.at(name))? {
            Some(found) => Ok(found),
            None => refused(format!(
                "the cluster at these addresses is not the shard {name:?}; restore a backup of that shard with its table \
                 shards.holding there, or give the shard up with `store-admin shards remove {name} --force`"
            )),
        }
    }

    async fn inspect(
        self,
        name: &str,
        listed: &Listed,
        client: &Client,
    ) -> Result<Option<Found>, ShardError> {
        let present = match listing_of(client).await {
            Err(ReadError::Remote(RemoteError::OtherCluster)) => {
                return refused(format!(
                    "the nodes at the seeds of shard {name} are in another cluster; restore the shard's backup into that \
                     cluster first, or give the shard up with `store-admin shards remove {name} --force`"
                ));
            }
            present => present?,
        };
        let holding = only_record::<Holding>(client).await?;
        let Some(holding) = holding.filter(|it| it.home == self.id && it.name == name) else {
            return Ok(None);
        };

        let mut listed = Listed { cluster: present.cluster, ..listed.clone() };
        listed.add_seeds(present.seeds);
        let shard = Arc::new(Shard::new(self.home, name, listed)?);
        let directory = only_record::<Directory>(client).await?.filter(|directory| directory.id == self.id);
        let parts = shard.part_names().await?;
        Ok(Some(Found { shard, holding, directory, parts }))
    }

    /// Whether that cluster has a quorum, and a catalog.
    pub(super) async fn is_running_home(self, listed: &Listed) -> bool {
        let Ok(client) = self.home.pinned(&listed.seeds, listed.id()) else { return false };
        listing_of(&client).await.is_ok() && has_catalog_table(&client).await != Ok(false)
    }
}

impl Found {
    pub(super) fn cluster(&self) -> &str {
        &self.shard.listed.cluster
    }

    pub(super) fn holds_slots(&self) -> bool {
        self.holding.held().next().is_some()
    }
}
