//! Creating the shards, adding and removing one, and giving one other seeds.

use std::future::ready;
use std::path::PathBuf;

use tabularaft::internal::raw::SLOTS;
use tabularaft::remote::Client;
use tabularaft::{Rejection, WriteError};

use crate::catalog_change::{Edited, Needs};
use crate::error::{ShardError, Steps, refused};
use crate::home::{create_tables, listing_of};
use crate::reconcile::{ReconcileOptions, ReconcileReport};
use crate::records::{Catalog, Holding, Import, Listed, ONLY, no_shard, only_record};
use crate::routing::{Route, Shard};
use crate::shards::Shards;

const SHARDS_MAX: usize = 64;
const NAME_BYTES_MAX: usize = 64;

/// # Creating, adding and removing shards
impl Shards {
    /// Makes this cluster the home of these shards, each a name and the addresses of some members of a cluster.
    ///
    /// # Cancel safety
    /// If the future is dropped, a part may be done; the same call completes it.
    pub async fn create(
        home: &Client,
        shards: impl IntoIterator<Item = (impl Into<String>, Vec<String>)>,
    ) -> Result<Self, ShardError> {
        let shards: Vec<(String, _)> = shards.into_iter().map(|(name, seeds)| (name.into(), seeds)).collect();
        if shards.is_empty() {
            return refused("name at least one shard");
        }
        home.check_secret()?;
        let own = listing_of(home).await?;
        let mut wanted =
            Catalog { key: ONLY, id: own.cluster.clone(), epoch: 1, home: Some(own), ..Catalog::default() };
        for (name, seeds) in shards {
            list(home, &mut wanted, &name, seeds).await?;
        }
        create_tables(home).await?;
        let created = Self::of(home).await?;
        // The catalog comes first, so that two creations cannot hand out the slots in different ways.
        let steps = Steps::default();
        match created.router.catalogs.insert_new(&wanted).await {
            Ok(_) => steps.note_one(),
            Err(WriteError::Rejected(Rejection::KeyExists { .. })) => {}
            Err(error) => return Err(error.into()),
        }

        let completed = created
            .change_catalog(Needs::Begun, &|catalog| Box::pin(created.completed(catalog, &wanted, &steps)))
            .await;
        steps.check(completed)?;
        created.publish().await;
        Ok(created)
    }

    /// Hands the slots out to the first shards, unless an earlier call has completed the catalog.
    async fn completed(&self, mut catalog: Catalog, wanted: &Catalog, steps: &Steps) -> Edited {
        if catalog.clusters() != wanted.clusters() {
            return refused(
                "this cluster is the home of other shards already; `store-admin shards add` adds one",
            );
        }
        if catalog.is_complete {
            return Ok((catalog, ()));
        }

        steps.note_one();
        for (number, shard) in self.router.shards().iter().enumerate() {
            let slots: Vec<_> = (0..SLOTS)
                .filter(|slot| usize::from(*slot) * wanted.shards.len() / usize::from(SLOTS) == number)
                .collect();
            claim(shard, wanted, &slots).await.map_err(|error| error.at(&shard.name))?;
            catalog.note_slots(&shard.name, slots);
        }
        catalog.is_complete = true;
        Ok((catalog, ()))
    }

    /// Adds a cluster as a shard without slots. [`rebalance`](Self::rebalance) gives it some.
    ///
    /// A cluster that has been this shard, and still has slots or records, is [reconciled](Self::reconcile) instead: it
    /// keeps the slots that no other shard has got since.
    ///
    /// # Cancel safety
    /// If the future is dropped, a part may be done; the same call completes it.
    pub async fn add(&self, name: &str, seeds: Vec<String>) -> Result<(), ShardError> {
        self.add_or_adopt(name, seeds, None).await.map(log_report)
    }

    /// As [`add`](Self::add), with the export folder and the report of its reconciliation.
    ///
    /// # Cancel safety
    /// If the future is dropped, a part may be done; the same call completes it.
    #[doc(hidden)]
    pub async fn add_or_adopt(
        &self,
        name: &str,
        seeds: Vec<String>,
        export_folder: Option<PathBuf>,
    ) -> Result<Option<ReconcileReport>, ShardError> {
        let (stored, is_current) = self.stored_catalog().await?;
        if is_current && !stored.record.unreconciled.iter().any(|other| other == name) {
            stored.record.check_idle()?;
            check_new(&stored.record, name)?;
        }
        let has_past = has_past(&self.router.home, &stored.record, name, &seeds)
            .await
            .map_err(|error| error.at(name))?;
        if has_past == Some(true) || (has_past.is_some() && !is_current) {
            return self.reconcile_with(name, seeds, export_folder).await.map(Some);
        }

        // Unreconciled shards do not stand in the way: the last of them can be given up only beside another shard.
        let steps = Steps::default();
        let added = self
            .change_catalog(Needs::Current, &|catalog| {
                Box::pin(self.with_shard(catalog, name, &seeds, &steps))
            })
            .await;
        steps.check(added)?;
        self.publish().await;
        Ok(None)
    }

    /// Claims a cluster, and lists the cluster as a shard without slots.
    async fn with_shard(&self, mut catalog: Catalog, name: &str, seeds: &[String], steps: &Steps) -> Edited {
        catalog.check_idle()?;
        let shard = list(&self.router.home, &mut catalog, name, seeds.to_vec()).await?;
        for table in catalog.tables.keys() {
            shard.check_unused(table).await?;
        }
        claim(&shard, &catalog, &[]).await.map_err(|error| error.at(name))?;
        steps.note_one();

        catalog.note_slots(name, []);
        catalog.retired.retain(|retired| retired.listed.cluster != shard.listed.cluster);
        Ok((catalog, ()))
    }

    /// Gives a shard other addresses, as when its nodes have been replaced.
    ///
    /// If the shard's cluster or the home was restored or recovered, the shards are [reconciled](Self::reconcile). Records
    /// that have to be exported then stay, and no slot moves until a reconciliation with an export folder.
    ///
    /// # Cancel safety
    /// If the future is dropped, a part may be done; the same call completes it.
    pub async fn set_seeds(&self, name: &str, seeds: Vec<String>) -> Result<(), ShardError> {
        self.set_seeds_or_replace(name, seeds, None).await.map(log_report)
    }

    /// As [`set_seeds`](Self::set_seeds), with the export folder and the report of its reconciliation.
    ///
    /// # Cancel safety
    /// If the future is dropped, a part may be done; the same call completes it.
    #[doc(hidden)]
    pub async fn set_seeds_or_replace(
        &self,
        name: &str,
        seeds: Vec<String>,
        export_folder: Option<PathBuf>,
    ) -> Result<Option<ReconcileReport>, ShardError> {
        let present = listing_of(&self.router.home.beside(&seeds, None)?).await;
        let present = present.map_err(|error| ShardError::from(error).at(name))?;
        let (_, is_current) = self.stored_catalog().await?;
        if is_current {
            let edit = |catalog| with_seeds(catalog, name, &seeds, &present);
            let (_, is_set) =
                self.change_catalog(Needs::Current, &|catalog| Box::pin(ready(edit(catalog)))).await?;
            if is_set {
                self.publish().await;
                return Ok(None);
            }
        }
        self.reconcile_with(name, seeds, export_folder).await.map(Some)
    }

    async fn reconcile_with(
        &self,
        name: &str,
        seeds: Vec<String>,
        export_folder: Option<PathBuf>,
    ) -> Result<ReconcileReport, ShardError> {
        let seeds = [(name.to_owned(), seeds)].into();
        Box::pin(self.reconcile(&ReconcileOptions { seeds, export_folder, ..ReconcileOptions::default() }))
            .await
    }

    /// Removes a shard that holds no slot. Its cluster keeps running. [`ReconcileOptions::give_up`] removes a lost shard
    /// with slots.
    ///
    /// # Cancel safety
    /// If the future is dropped, a part may be done; the same call completes it.
    pub async fn remove(&self, name: &str) -> Result<(), ShardError> {
        let (_, own) =
            self.change_catalog(Needs::Idle, &|catalog| Box::pin(self.without_shard(catalog, name))).await?;
        self.publish().await;

        if let Some(route) = own {
            let release = async { Ok::<_, ShardError>(route.shard.holdings().await?.delete(ONLY).await?) };
            if let Err(error) = release.await {
                tracing::warn!(name, %error, "a removed shard was not told");
            }
        }
        Ok(())
    }

    /// Unlists a shard that holds no slot. The route is there if the shard has answered.
    async fn without_shard(&self, mut catalog: Catalog, name: &str) -> Edited<Option<Route>> {
        catalog.shards.remove(name).ok_or_else(|| no_shard(name))?;
        let mut survey = self.survey().await;
        let held = survey.answered.get(name).map_or(0, |route| route.known.holding.held().count());
        if held > 0 {
            return refused(format!(
                "shard {name} holds {held} slots; `store-admin shards drain {name}` moves them away"
            ));
        }
        if let Some(why) = survey.silent.get(name) {
            let is_in_doubt = |slot: &u16| survey.holders(*slot).is_empty() && catalog.can_hold(name, *slot);
            let doubtful = (0..SLOTS).filter(is_in_doubt).count();
            if doubtful > 0 {
                return refused(format!(
                    "shard {name} may hold {doubtful} slots, and does not answer ({why}); if it is lost for good, \
                     `store-admin shards remove {name} --force` gives its records up"
                ));
            }
        }
        Ok((catalog, survey.answered.remove(name)))
    }
}

/// False, with the catalog unchanged, if the cluster at the seeds needs a reconciliation instead.
fn with_seeds(mut catalog: Catalog, name: &str, seeds: &[String], present: &Listed) -> Edited<bool> {
    let is_reconciled = !catalog.unreconciled.iter().any(|other| other == name);
    let listed = catalog.shard(name)?;
    let is_same_cluster = is_reconciled && listed.cluster == present.cluster;
    if is_same_cluster {
        listed.seeds = seeds.to_vec();
        listed.add_seeds(present.seeds.clone());
    }
    Ok((catalog, is_same_cluster))
}

fn log_report(report: Option<ReconcileReport>) {
    if let Some(report) = report.filter(|report| !report.unreconciled.is_empty()) {
        tracing::warn!(shards = ?report.unreconciled, notes = ?report.notes, "the shards need another reconciliation");
    }
}

/// Whether the cluster has slots or records; `None` if it has never been this shard.
async fn has_past(
    home: &Client,
    catalog: &Catalog,
    name: &str,
    seeds: &[String],
) -> Result<Option<bool>, ShardError> {
    let client = home.beside(seeds, None)?;
    let cluster = listing_of(&client).await?.id();
    let holding = only_record::<Holding>(&client).await?;
    let Some(holding) = holding.filter(|it| it.home == catalog.id && it.name == name) else {
        return Ok(None);
    };

    let shard = Shard::new(home, name, Listed::new(cluster, seeds.to_vec()))?;
    let mut has_past = holding.held().next().is_some();
    for table in catalog.tables.keys() {
        has_past = has_past || shard.count(table, None).await? > 0;
    }
    Ok(Some(has_past))
}

fn check_new(catalog: &Catalog, name: &str) -> Result<(), ShardError> {
    if !(1..=NAME_BYTES_MAX).contains(&name.len())
        || !name.bytes().all(|it| it.is_ascii_alphanumeric() || b"-_".contains(&it))
    {
        return refused(format!(
            "the name of a shard has 1 to {NAME_BYTES_MAX} letters, digits, `-` and `_`"
        ));
    }
    if catalog.shards.contains_key(name) {
        return refused(format!("there is a shard {name} already; choose another name"));
    }
    if catalog.shards.len() >= SHARDS_MAX {
        return refused(format!("there can be at most {SHARDS_MAX} shards"));
    }
    Ok(())
}

/// Checks a new shard, and adds it to this copy of the catalog.
async fn list(
    home: &Client,
    catalog: &mut Catalog,
    name: &str,
    seeds: Vec<String>,
) -> Result<Shard, ShardError> {
    check_new(catalog, name)?;
    let client = home.beside(&seeds, None)?;
    let present = listing_of(&client).await.map_err(|error| ShardError::from(error).at(name))?;
    if let Some((other, _)) = catalog.shards.iter().find(|(_, listed)| listed.cluster == present.cluster) {
        return refused(format!(
            "the cluster of {name} is the shard {other} already; each shard is a cluster of its own"
        ));
    }
    if let Some(holding) = only_record::<Holding>(&client).await? {
        check_claim(&holding, catalog, name)?;
    }

    let mut listed = Listed::new(present.id(), seeds);
    listed.add_seeds(present.seeds);
    catalog.shards.insert(name.to_owned(), listed.clone());
    Shard::new(home, name, listed)
}

fn check_claim(holding: &Holding, catalog: &Catalog, name: &str) -> Result<(), ShardError> {
    // A new shard with slots is from an old backup.
    match holding.home == catalog.id
        && holding.name == name
        && !(catalog.is_complete && holding.held().next().is_some())
    {
        true => Ok(()),
        false => refused(format!(
            "the cluster of {name} is the shard {} of the home cluster {} already; use an empty cluster, or \
             `store-admin shards rebuild` if that home is lost",
            holding.name, holding.home
        )),
    }
}

/// Gives a cluster its record, unless an interrupted call has.
async fn claim(shard: &Shard, catalog: &Catalog, slots: &[u16]) -> Result<(), ShardError> {
    shard.client.create_table::<Holding>().await?;
    shard.client.create_table::<Import>().await?;
    let mut holding = Holding {
        key: ONLY,
        home: catalog.id.clone(),
        name: shard.name.clone(),
        epochs: vec![0; SLOTS.into()],
        sealed: Vec::new(),
        is_importing: false,
        decided: catalog.epoch,
    };
    holding.set(slots, catalog.epoch);
    match shard.holdings().await?.insert_new(&holding).await {
        Err(WriteError::Rejected(Rejection::KeyExists { .. })) => {
            check_claim(&shard.read().await?.holding, catalog, &shard.name)?;
            // It may have been removed in the middle of a move to it.
            let ended = shard.change(|holding| {
                if holding.held().next().is_none() {
                    holding.decide(catalog.epoch);
                }
            });
            ended.await.map(drop)
        }
        claimed => Ok(claimed.map(drop)?),
    }
}
