//! Which shard serves a slot, as far as this client knows. What it knows is only a hint: each request carries the fence of its shard.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use futures::StreamExt as _;
use futures::stream::FuturesUnordered;
use parking_lot::Mutex;
use tabularaft::remote::raw::{self, Fence, RawTable, Selection, Slotted, UntypedTable as _};
use tabularaft::remote::{Client, RemoteTable};
use tabularaft::store::IndexBounds;
use tabularaft::{Backoff, ReadError, Rejection, RemoteError, Versioned, WriteError};
use tokio::sync::OnceCell;
use tokio::time::Instant;

use crate::error::{ShardError, refused};
use crate::records::{Catalog, Holding, Listed, ONLY, no_shard, stored_name};

/// The pauses between two looks at a shard while a slot is not served.
const PAUSE_MIN: Duration = Duration::from_millis(5);
const PAUSE_MAX: Duration = Duration::from_millis(100);

pub(crate) struct Shard {
    pub(crate) name: String,
    pub(crate) listed: Listed,
    pub(crate) client: Client,
    table: OnceCell<RemoteTable<Holding>>,
    known: Mutex<Option<Arc<Known>>>,
    /// When the last look began. Callers that wait here share the next look.
    looked: tokio::sync::Mutex<Option<Instant>>,
    problem: Mutex<Option<String>>,
}

pub(crate) struct Known {
    pub(crate) holding: Holding,
    pub(crate) version: u64,
    pub(crate) fence: Fence,
}

/// A shard, and what it was last known to hold.
#[derive(Clone)]
pub(crate) struct Route {
    pub(crate) shard: Arc<Shard>,
    pub(crate) known: Arc<Known>,
}

impl Shard {
    pub(crate) fn new(home: &Client, name: &str, listed: Listed) -> Result<Self, ShardError> {
        let client = home.beside(&listed.seeds, u128::from_str_radix(&listed.cluster, 16).ok())?;
        Ok(Self {
            name: name.to_owned(),
            listed,
            client,
            table: OnceCell::new(),
            known: Mutex::default(),
            looked: Default::default(),
            problem: Mutex::default(),
        })
    }

    pub(crate) async fn holdings(&self) -> Result<&RemoteTable<Holding>, ReadError> {
        self.table.get_or_try_init(|| self.client.table()).await
    }

    /// Its part of a table, without a fence. A shard that never held slots may have none.
    pub(crate) async fn part(&self, table: &str) -> Result<Option<RawTable>, ShardError> {
        match RawTable::open(&self.client, &stored_name(table)?, None).await {
            Err(ReadError::NoSuchTable(_)) => Ok(None),
            part => part.map(Some).map_err(|error| ShardError::from(error).at(&self.name)),
        }
    }

    /// How many records that part has, or how many of them are in these slots.
    pub(crate) async fn count(&self, table: &str, slots: Option<Slotted>) -> Result<u64, ShardError> {
        let Some(part) = self.part(table).await? else { return Ok(0) };
        let mut selection = Selection::of_keys(part.shape(), IndexBounds::ALL);
        selection.slots = slots;
        Ok(part.count(selection).await?)
    }

    /// Records that were written without a fence must not become those of a sharded table.
    pub(crate) async fn check_unused(&self, table: &str) -> Result<(), ShardError> {
        match self.count(table, None).await? {
            0 => Ok(()),
            _ => refused(format!(
                "the cluster of {} has records in a table {}; rename or drop that",
                self.name,
                stored_name(table)?
            )),
        }
    }

    /// What the shard holds now. That needs its quorum.
    pub(crate) async fn read(&self) -> Result<Arc<Known>, ShardError> {
        let read = async {
            let table = self.holdings().await?;
            table.linearize().await?;
            let Some(Versioned { record, version }) = table.get_versioned(ONLY).await? else {
                return refused(format!("the cluster of {} is no shard any more", self.name));
            };
            Ok(Arc::new(Known { holding: record, version, fence: raw::fence(table, ONLY, version) }))
        };
        read.await.map_err(|error| error.at(&self.name))
    }

    /// Changes the shard's record, and returns it. `change` may run several times.
    pub(crate) async fn change(&self, change: impl Fn(&mut Holding)) -> Result<Arc<Known>, ShardError> {
        loop {
            let known = self.read().await?;
            let mut holding = known.holding.clone();
            change(&mut holding);
            if holding == known.holding {
                return Ok(known);
            }
            match self.holdings().await?.compare_and_swap(known.version, &holding).await {
                Ok(_)
                | Err(WriteError::Unknown { .. } | WriteError::Rejected(Rejection::VersionDiffers { .. })) => {
                }
                Err(error) => return Err(ShardError::from(error).at(&self.name)),
            }
        }
    }

    async fn look(&self, since: Instant) {
        let mut looked = self.looked.lock().await;
        if looked.is_some_and(|at| at > since) {
            return;
        }
        let began = Instant::now();
        *self.problem.lock() = Some(format!("shard {} has no quorum, or does not answer", self.name));
        let read = self.read().await;
        *self.problem.lock() = read.as_ref().err().map(ToString::to_string);
        if let Ok(known) = read {
            *self.known.lock() = Some(known);
        }
        *looked = Some(began);
    }
}

impl Route {
    /// Its fence has failed.
    pub(crate) fn forget(&self) {
        self.shard.known.lock().take_if(|known| Arc::ptr_eq(known, &self.known));
    }
}

pub(crate) struct Router {
    pub(crate) home: Client,
    pub(crate) catalogs: RemoteTable<Catalog>,
    shards: Mutex<BTreeMap<String, Arc<Shard>>>,
}

impl Router {
    pub(crate) fn new(home: Client, catalogs: RemoteTable<Catalog>) -> Self {
        Self { home, catalogs, shards: Mutex::default() }
    }

    /// Reads the catalog at any node of the home cluster, and follows its shards.
    pub(crate) async fn catalog(&self) -> Result<Versioned<Catalog>, ShardError> {
        let catalog = self.catalogs.get_versioned(ONLY).await?.ok_or_else(no_shards)?;
        let listed = &catalog.record.shards;
        let mut shards = self.shards.lock();
        shards.retain(|name, shard| {
            listed
                .get(name)
                .is_some_and(|it| it.cluster == shard.listed.cluster && it.seeds == shard.listed.seeds)
        });
        for (name, listed) in listed {
            if !shards.contains_key(name) {
                shards.insert(name.clone(), Arc::new(Shard::new(&self.home, name, listed.clone())?));
            }
        }
        Ok(catalog)
    }

    pub(crate) fn shards(&self) -> Vec<Arc<Shard>> {
        self.shards.lock().values().cloned().collect()
    }

    pub(crate) fn shard(&self, name: &str) -> Result<Arc<Shard>, ShardError> {
        self.shards.lock().get(name).cloned().ok_or_else(|| no_shard(name))
    }

    /// The shard with the highest epoch, unless it has sealed the slot.
    pub(crate) fn known(&self, slot: u16) -> Option<Route> {
        let shards = self.shards.lock();
        let holders = shards.values().filter_map(|shard| {
            Some((shard, shard.known.lock().as_ref().filter(|known| known.holding.epoch(slot) > 0).cloned()?))
        });
        let (shard, known) = holders.max_by_key(|(_, known)| known.holding.epoch(slot))?;
        known.holding.sealed.binary_search(&slot).is_err().then(|| Route { shard: Arc::clone(shard), known })
    }

    pub(crate) async fn route(&self, slot: u16, deadline: Instant) -> Result<Route, RemoteError> {
        if let Some(route) = self.known(slot) {
            return Ok(route);
        }
        Box::pin(self.search(slot, deadline, |_| true)).await.ok_or_else(|| {
            let problems: Vec<_> = self
                .shards()
                .iter()
                .filter_map(|shard| shard.problem.lock().clone())
                .map(|why| why + "; ")
                .collect();
            RemoteError::Unavailable(format!(
                "no shard serves slot {slot}; {}`store-admin shards status` says more",
                problems.concat()
            ))
        })
    }

    /// Asks the home cluster and each shard, again and again, until an accepted shard serves the slot. None waits for another.
    pub(crate) async fn search(
        &self,
        slot: u16,
        deadline: Instant,
        accepts: impl Fn(&Route) -> bool,
    ) -> Option<Route> {
        let look = |shard: Option<Arc<Shard>>, pause: Option<Duration>| async move {
            let since = Instant::now();
            if let Some(pause) = pause {
                tokio::time::sleep(pause).await;
            }
            match &shard {
                Some(shard) => shard.look(since).await,
                None => drop(self.catalog().await),
            }
            shard
        };
        let mut backoff = Backoff::new(PAUSE_MIN, PAUSE_MAX);
        let mut asked: Vec<Arc<Shard>> = Vec::new();
        let mut looks = FuturesUnordered::from_iter([look(None, None)]);
        loop {
            for shard in self.shards() {
                if !asked.iter().any(|other| Arc::ptr_eq(other, &shard)) {
                    asked.push(Arc::clone(&shard));
                    looks.push(look(Some(shard), None));
                }
            }
            let done = tokio::time::timeout_at(deadline, looks.next()).await.ok()??;
            if let Some(route) = self.known(slot).filter(&accepts) {
                return Some(route);
            }
            looks.push(look(done, Some(backoff.pause())));
        }
    }
}

pub(crate) fn no_shards() -> ShardError {
    ShardError::Refused(
        "this cluster is the home of no shards; ask a node of the home cluster, or make it one with `store-admin shards create`".to_owned(),
    )
}
