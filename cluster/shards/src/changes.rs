//! Creating the shards, adding and removing one, and asking for moves.

use std::collections::BTreeMap;
use std::time::Duration;

use futures::future::try_join_all;
use tabularaft::remote::Client;
use tabularaft::remote::raw::{self, SLOTS};
use tabularaft::{ReadError, Rejection, Versioned, WriteError};

use crate::definitions::movable;
use crate::error::{ShardError, refused};
use crate::plan::balanced;
use crate::records::{Catalog, Holding, Import, Listed, Move, ONLY, Report};
use crate::routing::Shard;
use crate::shards::Shards;

const SHARDS_MAX: usize = 64;
const NAME_BYTES_MAX: usize = 64;

/// # Shards and moves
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
        let id = cluster_of(home).await?;
        let mut wanted = Catalog {
            key: ONLY,
            id,
            is_complete: false,
            shards: BTreeMap::new(),
            tables: BTreeMap::new(),
            dropped: BTreeMap::new(),
            epoch: 1,
            attempt: None,
            moves: Vec::new(),
        };
        for (name, seeds) in shards {
            list(home, &mut wanted, &name, seeds).await?;
        }
        home.create_table::<Report>().await?;
        home.create_table::<Catalog>().await?;
        let created = Self::of(home).await?;
        // The catalog comes first, so that two creations cannot hand out the slots in different ways.
        let mut catalog = match created.router.catalogs.insert_new(&wanted).await {
            Ok(_) => created.router.catalog().await.map_err(ShardError::after_earlier_steps)?,
            Err(WriteError::Rejected(Rejection::KeyExists { .. })) => created.router.catalog().await?,
            Err(error) => return Err(error.into()),
        };
        if catalog.record.shards != wanted.shards {
            return refused(
                "this cluster is the home of other shards already; `store-admin shards add` adds one",
            );
        }
        if !catalog.record.is_complete {
            for (number, shard) in created.router.shards().iter().enumerate() {
                let slots: Vec<_> = (0..SLOTS)
                    .filter(|slot| usize::from(*slot) * wanted.shards.len() / usize::from(SLOTS) == number)
                    .collect();
                claim(shard, &wanted, &slots)
                    .await
                    .map_err(|error| error.after_earlier_steps().at(&shard.name))?;
            }
            catalog.record.is_complete = true;
            created.save(&catalog).await.map_err(ShardError::after_earlier_steps)?;
        }
        Ok(created)
    }

    /// Adds a cluster as a shard without slots. [`rebalance`](Self::rebalance) gives it some.
    ///
    /// # Cancel safety
    /// If the future is dropped, a part may be done; the same call completes it.
    pub async fn add(&self, name: &str, seeds: Vec<String>) -> Result<(), ShardError> {
        let mut catalog = self.idle_catalog().await?;
        let shard = list(&self.router.home, &mut catalog.record, name, seeds).await?;
        for table in catalog.record.tables.keys() {
            shard.check_unused(table).await?;
        }
        claim(&shard, &catalog.record, &[]).await.map_err(|error| error.at(name))?;
        self.save(&catalog).await.map_err(ShardError::after_earlier_steps)
    }

    /// Gives a shard other addresses, as when its nodes have been replaced, or its cluster was restored from a backup.
    ///
    /// # Cancel safety
    /// If the future is dropped, a part may be done; the same call completes it.
    pub async fn set_seeds(&self, name: &str, seeds: Vec<String>) -> Result<(), ShardError> {
        let mut catalog = self.catalog().await?;
        let client = self.router.home.beside(&seeds, None)?;
        let cluster = cluster_of(&client).await?;
        if holding_of(&client)
            .await?
            .is_none_or(|holding| holding.home != catalog.record.id || holding.name != name)
        {
            return refused(format!("the cluster at these addresses is not the shard {name:?}"));
        }
        let listed = catalog.record.shard(name)?;
        *listed = Listed { cluster, seeds, ..*listed };
        self.save(&catalog).await
    }

    /// Removes a shard that holds no slot. Its cluster keeps running.
    ///
    /// # Cancel safety
    /// If the future is dropped, a part may be done; the same call completes it.
    pub async fn remove(&self, name: &str) -> Result<(), ShardError> {
        let mut catalog = self.idle_catalog().await?;
        let shard = self.router.shard(name)?;
        catalog.record.shards.remove(name);
        // The others are asked, so the shard itself may be gone.
        let left =
            usize::from(SLOTS).saturating_sub(self.held(&catalog.record).await?.values().map(Vec::len).sum());
        if left > 0 {
            return refused(format!(
                "shard {name} holds {left} slots; `store-admin shards drain {name}` moves them away"
            ));
        }
        self.save(&catalog).await?;
        let release = async { Ok::<_, ShardError>(shard.holdings().await?.delete(ONLY).await?) };
        if let Err(error) = release.await {
            tracing::warn!(name, %error, "a removed shard was not told");
        }
        Ok(())
    }

    /// The moves after which all shards hold equally many slots, and those that drain none. It changes nothing.
    ///
    /// # Cancel safety
    /// Safe: dropping the future changes nothing.
    pub async fn plan(&self, drain: Option<&str>) -> Result<Vec<Move>, ShardError> {
        Ok(self.planned(drain).await?.record.moves)
    }

    /// Asks the [mover](crate::run_mover) for the moves of [`plan`](Self::plan), and returns them.
    ///
    /// # Cancel safety
    /// If the future is dropped, a part may be done; the same call completes it.
    pub async fn rebalance(&self) -> Result<Vec<Move>, ShardError> {
        self.begin(self.planned(None).await?).await
    }

    /// As [`rebalance`](Self::rebalance), but this shard gives up all its slots, and gets none later.
    ///
    /// # Cancel safety
    /// If the future is dropped, a part may be done; the same call completes it.
    pub async fn drain(&self, name: &str) -> Result<Vec<Move>, ShardError> {
        self.begin(self.planned(Some(name)).await?).await
    }

    /// Asks the mover to bring these slots to a shard.
    ///
    /// # Cancel safety
    /// If the future is dropped, a part may be done; the same call completes it.
    pub async fn move_slots(&self, slots: &[u16], to: &str) -> Result<Vec<Move>, ShardError> {
        if let Some(slot) = slots.iter().find(|slot| **slot >= SLOTS) {
            return refused(format!("there is no slot {slot}: they are numbered from 0 to {}", SLOTS - 1));
        }
        let mut catalog = self.idle_catalog().await?;
        catalog.record.shard(to)?.is_draining = false;
        for (from, mut held) in self.held(&catalog.record).await? {
            held.retain(|slot| slots.contains(slot));
            if from != to && !held.is_empty() {
                catalog.record.moves.push(Move { from, to: to.to_owned(), slots: held });
            }
        }
        self.begin(catalog).await
    }

    /// Drops the moves that have not ended, and ends each drain. The mover undoes the one that runs, unless its slots have arrived.
    ///
    /// # Cancel safety
    /// If the future is dropped, a part may be done; the same call completes it.
    pub async fn cancel(&self) -> Result<(), ShardError> {
        let cancel = |catalog: &mut Catalog| {
            catalog.moves.clear();
            catalog.shards.values_mut().for_each(|listed| listed.is_draining = false);
        };
        self.router.catalogs.modify(ONLY, cancel).await?;
        Ok(())
    }

    /// Waits, without a time limit, until no move is left.
    ///
    /// # Cancel safety
    /// Safe: dropping the future changes nothing.
    pub async fn moved(&self) -> Result<(), ShardError> {
        loop {
            match self.idle_catalog().await {
                Err(error) if error.is_retryable() => tokio::time::sleep(Duration::from_millis(50)).await,
                idle => return idle.map(drop),
            }
        }
    }

    /// No shard changes its slots until this catalog does.
    pub(crate) async fn idle_catalog(&self) -> Result<Versioned<Catalog>, ShardError> {
        let catalog = self.catalog().await?;
        catalog.record.check_idle().map(|()| catalog)
    }

    async fn held(&self, catalog: &Catalog) -> Result<BTreeMap<String, Vec<u16>>, ShardError> {
        let held = |name: String| async {
            let known = self.router.shard(&name)?.read().await?;
            Ok::<_, ShardError>((name, known.holding.held().collect()))
        };
        let asked: Vec<_> = catalog.shards.keys().cloned().map(held).collect();
        Ok(try_join_all(asked).await?.into_iter().collect())
    }

    async fn planned(&self, drain: Option<&str>) -> Result<Versioned<Catalog>, ShardError> {
        let mut catalog = self.idle_catalog().await?;
        if let Some(name) = drain {
            catalog.record.shard(name)?.is_draining = true;
        }
        let shards = &catalog.record.shards;
        if shards.values().all(|listed| listed.is_draining) {
            return refused("no other shard could take the slots; `store-admin shards add` adds one");
        }
        catalog.record.moves = balanced(self.held(&catalog.record).await?, |name| {
            shards.get(name).is_some_and(|listed| listed.is_draining)
        });
        Ok(catalog)
    }

    async fn begin(&self, catalog: Versioned<Catalog>) -> Result<Vec<Move>, ShardError> {
        for Move { from, to, .. } in &catalog.record.moves {
            for table in catalog.record.tables.keys() {
                movable(&*self.router.shard(from)?, &*self.router.shard(to)?, table).await?;
            }
        }
        self.save(&catalog).await?;
        Ok(catalog.record.moves)
    }
}

async fn cluster_of(client: &Client) -> Result<String, ShardError> {
    Ok(format!("{:032x}", raw::linearize(client).await?.cluster_id()))
}

async fn holding_of(client: &Client) -> Result<Option<Holding>, ReadError> {
    match client.table::<Holding>().await {
        Err(ReadError::NoSuchTable(_)) => Ok(None),
        table => table?.get(ONLY).await,
    }
}

/// Checks a new shard, and adds it to this copy of the catalog.
async fn list(
    home: &Client,
    catalog: &mut Catalog,
    name: &str,
    seeds: Vec<String>,
) -> Result<Shard, ShardError> {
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
    let client = home.beside(&seeds, None)?;
    let cluster = cluster_of(&client).await.map_err(|error| error.at(name))?;
    if let Some((other, _)) = catalog.shards.iter().find(|(_, listed)| listed.cluster == cluster) {
        return refused(format!(
            "the cluster of {name} is the shard {other} already; each shard is a cluster of its own"
        ));
    }
    if let Some(holding) = holding_of(&client).await? {
        check_claim(&holding, catalog, name)?;
    }
    let listed = Listed { cluster, seeds, is_draining: false };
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
            "the cluster of {name} is the shard {} of the home cluster {} already; use an empty cluster",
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
            check_claim(&shard.read().await?.holding, catalog, &shard.name)
        }
        claimed => Ok(claimed.map(drop)?),
    }
}
