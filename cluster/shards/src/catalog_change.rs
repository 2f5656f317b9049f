//! The one way to change the catalog.
//!
//! Commands, the mover and the home's upkeep write the catalog without a lock. Each writer reads the catalog, edits its copy, and
//! saves the copy unless another writer has come first. The loser begins again at the read:
//!
//! ```text
//! remove b                              move slot 7 to b
//! reads version 4; b holds no slot      reads version 4
//!                                       saves version 5, with the move
//! cannot save over version 4
//! reads version 5, and is refused       (saving the first copy now would drop a shard that gets slots)
//! ```
//!
//! # Invariants
//!
//! An edit makes every check that depends on the catalog itself, so each try checks again. What an edit does to a shard MUST be
//! safe to repeat.

use futures::future::BoxFuture;
use tabularaft::{Rejection, Versioned, WriteError};

use crate::error::ShardError;
use crate::records::Catalog;
use crate::shards::Shards;

/// A try is lost only to a change that has succeeded, and a program may create all its tables at once.
const TRIES_MAX: u32 = 1_000;

/// What a change needs of the stored catalog.
#[derive(Clone, Copy)]
pub(crate) enum Needs {
    /// The home may use the catalog, every shard is reconciled, and no move is planned.
    Idle,
    /// The home may use the catalog.
    Current,
    /// The home may use the catalog, but the creation of the shards may be unfinished.
    Begun,
    /// Nothing: the home may be restored or recovered.
    Nothing,
}

/// The edited catalog, and what the edit has found out for its caller.
pub(crate) type Edited<T = ()> = Result<(Catalog, T), ShardError>;

impl Shards {
    /// Saves what `edit` makes of the newest catalog, and returns the result of the last try. An unchanged catalog is not written.
    pub(crate) async fn change_catalog<'a, T>(
        &self,
        needs: Needs,
        edit: &(dyn Fn(Catalog) -> BoxFuture<'a, Edited<T>> + Sync),
    ) -> Edited<T> {
        for _ in 0..TRIES_MAX {
            let before = self.catalog_with(needs).await?;
            let (after, found) = edit(before.record.clone()).await?;
            if after == before.record || self.try_save(before.version, &after).await? {
                return Ok((after, found));
            }
        }
        Err(ShardError::Busy("the shards were changed meanwhile; try again".to_owned()))
    }

    async fn catalog_with(&self, needs: Needs) -> Result<Versioned<Catalog>, ShardError> {
        match needs {
            Needs::Idle => self.idle_catalog().await,
            Needs::Current => self.catalog().await,
            Needs::Begun => {
                self.router.catalogs.linearize().await?;
                self.router.catalog().await
            }
            Needs::Nothing => {
                self.router.catalogs.linearize().await?;
                Ok(self.router.stored_catalog().await?.0)
            }
        }
    }

    /// False if the stored catalog has another version by now.
    async fn try_save(&self, version: u64, catalog: &Catalog) -> Result<bool, ShardError> {
        match self.router.catalogs.compare_and_swap(version, catalog).await {
            Ok(_) => Ok(true),
            Err(WriteError::Rejected(Rejection::VersionDiffers { .. })) => Ok(false),
            Err(error) => Err(error.into()),
        }
    }
}
