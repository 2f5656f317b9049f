//! Gives each shard its copy of the catalog, from which a restored or rebuilt home learns the shards and the tables.

use std::time::Duration;

use futures::future::join_all;
use tabularaft::ReadError;
use tabularaft::remote::RemoteTable;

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
                    if let Err(error) = self.publish_to(&shard, directory).await {
                        tracing::debug!(shard = shard.name, %error, "a shard has not got the catalog");
                    }
                }));
            }
        }
        join_all(writes).await;
    }

    /// A change of the tables raises no epoch, so only the home can tell that a delayed directory is outdated.
    async fn publish_to(&self, shard: &Shard, directory: &Directory) -> Result<(), ShardError> {
        let Some(outdated) = OutdatedDirectory::find(shard, directory).await? else { return Ok(()) };

        // After the read of the shard's copy: a newer directory is either in this catalog, or makes the write fail.
        let newest = self.catalog().await?.record.directory();
        if newest.is_none_or(|newest| differ(&newest, directory)) {
            return Ok(());
        }
        outdated.replace(directory).await
    }
}

/// For a reconciliation, during which the shard gets no other directory.
pub(crate) async fn write_directory(shard: &Shard, directory: &Directory) -> Result<(), ShardError> {
    match OutdatedDirectory::find(shard, directory).await? {
        Some(outdated) => outdated.replace(directory).await,
        None => Ok(()),
    }
}

/// A shard's copy that is missing, is an earlier copy of the same home, or is the copy of a home that has been taken over.
struct OutdatedDirectory {
    table: RemoteTable<Directory>,
    version: u64,
}

impl OutdatedDirectory {
    async fn find(shard: &Shard, newer: &Directory) -> Result<Option<Self>, ShardError> {
        if shard.read().await?.holding.home != newer.id {
            return Ok(None);
        }
        let table = match shard.client.table::<Directory>().await {
            Err(ReadError::NoSuchTable(_)) => {
                shard.client.create_table::<Directory>().await?;
                shard.client.table().await?
            }
            table => table?,
        };

        let stored = table.get_versioned(ONLY).await?;
        let is_outdated = stored.as_ref().is_none_or(|stored| replaces(newer, &stored.record));
        let version = stored.map_or(0, |stored| stored.version);
        Ok(is_outdated.then_some(Self { table, version }))
    }

    /// Fails if the copy has changed since it was found.
    async fn replace(self, newer: &Directory) -> Result<(), ShardError> {
        self.table.compare_and_swap(self.version, newer).await?;
        Ok(())
    }
}

fn replaces(new: &Directory, stored: &Directory) -> bool {
    if new.id != stored.id {
        return true;
    }
    if new.home.cluster != stored.home.cluster {
        return takeovers(new.epoch) > takeovers(stored.epoch);
    }
    new.epoch >= stored.epoch && (differ(new, stored) || takeovers(new.epoch) > takeovers(stored.epoch))
}

/// Ignores the epochs, because each move raises the epoch.
fn differ(one: &Directory, other: &Directory) -> bool {
    Directory { epoch: other.epoch, ..one.clone() } != *other
}
