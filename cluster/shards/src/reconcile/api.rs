//! Reconciling the shards, and rebuilding their home.

use futures::future::BoxFuture;
use tabularaft::remote::Client;
use tabularaft::{Rejection, WriteError};

use super::execution::Execution;
use super::inquiry::Inquiry;
use super::options::{ReconcileOptions, ReconcileReport};
use crate::error::{ShardError, refused};
use crate::home::{create_tables, has_catalog_table, listing_of};
use crate::records::{Catalog, Holding, Listed, ONLY, only_record};
use crate::shards::Shards;

/// # After a restore, a recovery or a loss
impl Shards {
    /// Settles which shard holds each slot, after any of the clusters was restored, recovered or lost. Until then a
    /// cluster with a new id serves no slot and moves none.
    ///
    /// * Of the shards that claim a slot, the one that has got it last keeps it. The others export their records of the
    ///   slot, and delete them.
    /// * A slot that a silent shard may hold is withheld. Call this again when that shard answers, or to give it up.
    /// * A slot that no shard claims fails until it is refilled or [assigned](Self::assign).
    /// * All moves are dropped. A restored or recovered home learns the shards and the tables that it has missed.
    ///
    /// # Errors
    /// [`ShardError::Refused`] if a cluster that would be replaced or given up still answers, or if the shards have another
    /// home that does.
    ///
    /// # Cancel safety
    /// If the future is dropped, a part may be done; the same call completes it.
    pub async fn reconcile(&self, options: &ReconcileOptions) -> Result<ReconcileReport, ShardError> {
        self.boxed_reconcile(options).await
    }

    /// Boxed, so that callers do not compile the body again.
    fn boxed_reconcile<'a>(
        &'a self,
        options: &'a ReconcileOptions,
    ) -> BoxFuture<'a, Result<ReconcileReport, ShardError>> {
        Box::pin(async move {
            let (catalog, is_current) = self.stored_catalog().await?;
            let inquiry = inquire(&self.router.home, &catalog.record, is_current, options).await?;
            Execution::run(self, &catalog.record, inquiry, options).await
        })
    }

    /// Makes this cluster the home of shards whose home is lost, and [reconciles](Self::reconcile) them. One shard in
    /// [`ReconcileOptions::seeds`] tells of the others and of the tables. Shards without the table `shards.directory`
    /// must all be named.
    ///
    /// # Errors
    /// As [`reconcile`](Self::reconcile).
    ///
    /// # Cancel safety
    /// If the future is dropped, a part may be done; the same call completes it.
    pub async fn rebuild(home: &Client, options: &ReconcileOptions) -> Result<ReconcileReport, ShardError> {
        Self::boxed_rebuild(home, options).await
    }

    /// Boxed, so that callers do not compile the body again.
    fn boxed_rebuild<'a>(
        home: &'a Client,
        options: &'a ReconcileOptions,
    ) -> BoxFuture<'a, Result<ReconcileReport, ShardError>> {
        Box::pin(async move {
            home.check_secret()?;
            let empty = Catalog {
                key: ONLY,
                id: catalog_id(home, options).await?,
                is_complete: true,
                home: Some(Listed::new(Listed::NO_CLUSTER, Vec::new())),
                ..Catalog::default()
            };
            if has_catalog_table(home).await? {
                let shards = Self::of(home).await?;
                shards.router.catalogs.linearize().await?;
                match shards.router.catalogs.get(ONLY).await? {
                    Some(stored) if stored.id == empty.id => return shards.reconcile(options).await,
                    Some(_) => {
                        return refused("this cluster is the home of other shards; use another cluster");
                    }
                    None => {}
                }
            }

            // The inquiry comes first, so that a refusal leaves the cluster as it was.
            let inquiry = inquire(home, &empty, false, options).await?;
            create_tables(home).await?;
            let shards = Self::of(home).await?;
            match shards.router.catalogs.insert_new(&empty).await {
                Err(WriteError::Rejected(Rejection::KeyExists { .. })) => {
                    Err(ShardError::Busy("the cluster has become a home meanwhile; try again".to_owned()))
                }
                inserted => {
                    inserted?;
                    Execution::run(&shards, &empty, inquiry, options).await
                }
            }
        })
    }
}

async fn inquire(
    home: &Client,
    catalog: &Catalog,
    is_current: bool,
    options: &ReconcileOptions,
) -> Result<Inquiry, ShardError> {
    let mut inquiry = Box::pin(Inquiry::hold(home, catalog.clone(), is_current, options)).await?;
    Box::pin(inquiry.relearn_tables(options)).await?;
    Ok(inquiry)
}

/// The id of the catalog that has listed the first named shard.
async fn catalog_id(home: &Client, options: &ReconcileOptions) -> Result<String, ShardError> {
    let Some((name, seeds)) = options.seeds.first_key_value() else {
        return refused("name at least one shard");
    };
    let client = home.beside(seeds, None)?;
    let read = async {
        listing_of(&client).await?;
        only_record::<Holding>(&client).await
    };
    match read.await.map_err(|error| ShardError::from(error).at(name))? {
        Some(holding) if holding.name == *name => Ok(holding.home),
        Some(holding) => {
            refused(format!("the cluster of {name} is the shard {}; use that name", holding.name))
        }
        None => refused(format!(
            "the cluster of {name} is no shard; `store-admin shards create` makes new shards"
        )),
    }
}
