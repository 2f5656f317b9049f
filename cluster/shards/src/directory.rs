//! Gives each shard its copy of the catalog, from which a restored or rebuilt home learns the shards and the tables.

use std::time::Duration;

use futures::future::join_all;
use tabularaft::ReadError;

use crate::error::ShardError;
use crate::records::{Catalog, Directory, ONLY, takeovers};
use crate::routing::Shard;
use crate::shards::Shards;

/// A shard that takes longer gets its copy from the upkeep of the home.
const PATIENCE: Duration = Duration::from_secs(2);

impl Shards {
    /// After a change of the shards or the tables. The change stands also if a shard does not answer.
    pub(crate) async fn publish(&self) {
        if let Ok(catalog) = self.router.catalog().await {
            self.publish_catalog(&catalog.record).await;
        }
    }

    /// `catalog` is the one that the router has read last.
    pub(crate) async fn publish_catalog(&self, catalog: &Catalog) {
        let Some(directory) = &catalog.directory() else { return };
        let mut writes = Vec::new();
        for shard in self.router.shards() {
            // The copy of such a shard tells the reconciliation whose shard it has been.
            if !catalog.unreconciled.contains(&shard.name) {
                writes.push(tokio::time::timeout(PATIENCE, async move {
                    if let Err(error) = write_directory(&shard, directory).await {
                        tracing::debug!(shard = shard.name, %error, "a shard has not got the catalog");
                    }
                }));
            }
        }
        join_all(writes).await;
    }
}

/// Replaces only an earlier copy of the same home, or the copy of a home that has been taken over.
pub(crate) async fn write_directory(shard: &Shard, directory: &Directory) -> Result<(), ShardError> {
    if shard.read().await?.holding.home != directory.id {
        return Ok(());
    }
    let table = match shard.client.table::<Directory>().await {
        Err(ReadError::NoSuchTable(_)) => {
            shard.client.create_table::<Directory>().await?;
            shard.client.table().await?
        }
        table => table?,
    };

    let stored = table.get_versioned(ONLY).await?;
    if stored.as_ref().is_none_or(|stored| replaces(directory, &stored.record)) {
        table.compare_and_swap(stored.map_or(0, |stored| stored.version), directory).await?;
    }
    Ok(())
}

fn replaces(new: &Directory, stored: &Directory) -> bool {
    if new.id != stored.id {
        return true;
    }
    if new.home.cluster != stored.home.cluster {
        return takeovers(new.epoch) > takeovers(stored.epoch);
    }
    let has_changed = Directory { epoch: stored.epoch, ..new.clone() } != *stored;
    new.epoch >= stored.epoch && (has_changed || takeovers(new.epoch) > takeovers(stored.epoch))
}
