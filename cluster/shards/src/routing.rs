//! Which shard serves a slot, as far as this client knows. What it knows is only a hint: each request carries the fence of its shard.
//!
//! # Invariants
//!
//! Every connection to a shard checks the cluster's id (`cluster/src/remote/operating.rs`). A shard that a
//! later home has taken over refuses the former home.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use futures::StreamExt as _;
use futures::stream::FuturesUnordered;
use parking_lot::Mutex;
use tabularaft::admin::AdminClient;
use tabularaft::internal::Backoff;
use tabularaft::internal::raw::{self, Fence, RawTable, Selection, Slotted, UntypedTable as _};
use tabularaft::internal::sharded_rules::{TableFacts, table_facts};
use tabularaft::remote::{Client, RemoteTable};
use tabularaft::{ReadError, Rejection, RemoteError, Versioned, WriteError};
use tokio::sync::OnceCell;
use tokio::time::Instant;

use crate::error::{ShardError, refused};
use crate::home::{is_current, no_shards, not_reconciled};
use crate::records::{
    Catalog, Holding, Listed, ONLY, PART_SUFFIX, UNHELD_ADVICE, no_shard, stored_name, takeovers,
};

/// The pauses between two looks at a shard while a slot is not served.
const PAUSE_MIN: Duration = Duration::from_millis(5);
const PAUSE_MAX: Duration = Duration::from_millis(100);
/// A client reads the catalog again before it uses routes that are older, so that it leaves a shard that was given up.
pub(crate) const CATALOG_AGE_MAX: Duration = Duration::from_secs(1);
/// Tables keep working without their home: a request waits only so long for the catalog, and then none does for a while.
const CATALOG_PATIENCE: Duration = Duration::from_millis(300);
const CATALOG_PAUSE: Duration = Duration::from_secs(5);
/// How long the shards are asked for a slot that none of them has according to the catalog.
const UNHELD_PATIENCE: Duration = Duration::from_secs(1);

pub(crate) struct Shard {
    pub(crate) name: String,
    pub(crate) listed: Listed,
    pub(crate) client: Client,
    /// The epoch of the catalog that lists it.
    home_epoch: AtomicU64,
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
    /// It speaks only to the cluster with the listed id, whichever home that cluster obeys.
    pub(crate) fn new(home: &Client, name: &str, listed: Listed) -> Result<Self, ShardError> {
        Ok(Self::over(home.pinned(&listed.seeds, listed.id())?, name, listed))
    }

    fn over(client: Client, name: &str, listed: Listed) -> Self {
        Self {
            name: name.to_owned(),
            listed,
            client,
            home_epoch: AtomicU64::new(u64::MAX),
            table: OnceCell::new(),
            known: Mutex::default(),
            looked: Default::default(),
            problem: Mutex::default(),
        }
    }

    /// A connection for administrative requests, which has checked the id of the cluster.
    pub(crate) async fn admin(&self) -> Result<AdminClient, ShardError> {
        self.client.admin().await.map_err(|error| self.explain(error))
    }

    /// The tables of which it has a part.
    pub(crate) async fn part_names(&self) -> Result<Vec<String>, ShardError> {
        let tables = self.admin().await?.tables().await;
        let tables = tables.map_err(|error| ShardError::from(error).at(&self.name))?;
        let names = tables.iter().map(|table| &table.name);
        let parts = names.filter(|name| !name.is_being_restored());
        Ok(parts.filter_map(|name| name.as_str().strip_suffix(PART_SUFFIX)).map(str::to_owned).collect())
    }

    fn explain(&self, error: ReadError) -> ShardError {
        let name = &self.name;
        match error {
            ReadError::Remote(RemoteError::OtherCluster) => ShardError::Refused(format!(
                "the nodes at the seeds of shard {name} are in a cluster with another id; after a restore or a recovery run \
                 `store-admin shards reconcile`, and name other nodes with `shards set-seeds {name}=HOST:PORT`; if that \
                 cluster is empty, first restore the shard's backup there, or give the shard up with `shards remove {name} \
                 --force`"
            )),
            other => ShardError::from(other).at(name),
        }
    }

    pub(crate) async fn holdings(&self) -> Result<&RemoteTable<Holding>, ReadError> {
        self.table.get_or_try_init(async || Ok(raw::for_routing(&self.client.table().await?))).await
    }

    /// Its part of a table, without a fence. A shard that never held slots may have none.
    pub(crate) async fn part(&self, table: &str) -> Result<Option<RawTable>, ShardError> {
        match RawTable::open(&self.client, &stored_name(table)?, None).await {
            Err(ReadError::NoSuchTable(_)) => Ok(None),
            part => part.map(Some).map_err(|error| self.explain(error)),
        }
    }

    /// How many records that part has, or how many of them are in these slots.
    pub(crate) async fn count(&self, table: &str, slots: Option<Slotted>) -> Result<u64, ShardError> {
        let Some(part) = self.part(table).await? else { return Ok(0) };
        let mut selection = Selection::of_stored(part.shape());
        selection.slots = slots;
        Ok(part.count(selection).await?)
    }

    /// What the shard's cluster knows about its part of a table, also after a drop.
    pub(crate) async fn facts(&self, table: &str) -> Result<TableFacts, ShardError> {
        let all = table_facts(&self.admin().await?, vec![stored_name(table)?]).await;
        let all = all.map_err(|error| ShardError::from(error).at(&self.name))?;
        Ok(all.into_values().next().unwrap_or_default())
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

    /// What the shard holds now. That needs its quorum. A home that another home has replaced is refused.
    pub(crate) async fn read(&self) -> Result<Arc<Known>, ShardError> {
        let known = self.read_for_routing().await?;
        if takeovers(known.holding.decided) > takeovers(self.home_epoch.load(Ordering::Relaxed)) {
            return refused(format!(
                "another home cluster has taken over shard {}; use that home, or stop it and run `store-admin shards \
                 reconcile` here",
                self.name
            ));
        }
        Ok(known)
    }

    /// The running clients of a lost home keep their tables, also when another home takes over.
    async fn read_for_routing(&self) -> Result<Arc<Known>, ShardError> {
        let read = match self.read_once().await {
            // The client has followed the cluster to its present state.
            Err(ReadError::Remote(RemoteError::PositionLost)) => self.read_once().await,
            read => read,
        };
        match read.map_err(|error| self.explain(error))? {
            Some(known) => Ok(Arc::new(known)),
            None => refused(format!("the cluster of {} is no shard any more", self.name)),
        }
    }

    async fn read_once(&self) -> Result<Option<Known>, ReadError> {
        let table = self.holdings().await?;
        table.linearize().await?;
        let Some(Versioned { record, version }) = table.get_versioned(ONLY).await? else { return Ok(None) };
        Ok(Some(Known { holding: record, version, fence: raw::fence(table, ONLY, version) }))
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
        let read = self.read_for_routing().await;
        *self.problem.lock() = read.as_ref().err().map(ToString::to_string);
        match read {
            Ok(known) => *self.known.lock() = Some(known),
            Err(ShardError::Refused(_)) => *self.known.lock() = None,
            Err(_) => {}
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
    /// The newest catalog that was read. It is locked before `shards`.
    followed: Mutex<Option<Versioned<Catalog>>>,
    shards: Mutex<BTreeMap<String, Arc<Shard>>>,
    /// Until then a request does not wait for the catalog.
    trusted_until: Mutex<Instant>,
    /// Requests that wait here share one read of the catalog.
    rereading: tokio::sync::Mutex<()>,
}

impl Router {
    pub(crate) fn new(home: Client, catalogs: RemoteTable<Catalog>) -> Self {
        let catalogs = raw::for_routing(&catalogs);
        Self {
            home,
            catalogs,
            followed: Mutex::default(),
            shards: Mutex::default(),
            trusted_until: Mutex::new(Instant::now()),
            rereading: Default::default(),
        }
    }

    /// Reads the catalog at any node of the home cluster, and follows its shards. A home that was restored or recovered is
    /// refused, so it contacts no shard.
    pub(crate) async fn catalog(&self) -> Result<Versioned<Catalog>, ShardError> {
        match self.stored_catalog().await? {
            (catalog, true) => Ok(catalog),
            (_, false) => Err(not_reconciled()),
        }
    }

    /// The catalog, and whether this cluster may use it. Only then does the router follow its shards.
    pub(crate) async fn stored_catalog(&self) -> Result<(Versioned<Catalog>, bool), ShardError> {
        let began = Instant::now();
        let read = match self.catalogs.get_versioned(ONLY).await {
            // The client has followed the cluster to its present state.
            Err(ReadError::Remote(RemoteError::PositionLost)) => self.catalogs.get_versioned(ONLY).await,
            read => read,
        };
        let catalog = read?.ok_or_else(no_shards)?;
        if !self.home.position().is_some_and(|at| is_current(&catalog, at)) {
            return Ok((catalog, false));
        }

        let mut followed = self.followed.lock();
        // A concurrent read may have found a newer catalog.
        if followed.as_ref().is_none_or(|newest| newest.version < catalog.version) {
            let was_pinned = followed.as_ref().is_some_and(|before| before.record.home.is_some());
            self.follow(&catalog.record, was_pinned)?;
            *followed = Some(catalog.clone());
        }
        *self.trusted_until.lock() = began + CATALOG_AGE_MAX;
        Ok((catalog, true))
    }

    fn follow(&self, catalog: &Catalog, was_pinned: bool) -> Result<(), ShardError> {
        let mut shards = self.shards.lock();
        shards.retain(|name, _| catalog.shards.contains_key(name));
        for (name, listed) in &catalog.shards {
            let is_pinned = catalog.home.is_some();
            let same =
                shards.get(name).filter(|it| it.listed.cluster == listed.cluster && is_pinned == was_pinned);
            let client = match same {
                Some(shard) if shard.listed.seeds == listed.seeds => {
                    shard.home_epoch.store(catalog.epoch, Ordering::Relaxed);
                    continue;
                }
                Some(shard) => shard.client.at_seeds(&listed.seeds)?,
                None if is_pinned => self.home.pinned(&listed.seeds, listed.id())?,
                // A catalog without a home follows its shards through their recoveries, and does not list their new ids.
                None => self.home.beside(&listed.seeds, Some(listed.id()))?,
            };
            let shard = Shard::over(client, name, listed.clone());
            shard.home_epoch.store(catalog.epoch, Ordering::Relaxed);
            shards.insert(name.clone(), Arc::new(shard));
        }
        Ok(())
    }

    fn is_trusted(&self) -> bool {
        Instant::now() < *self.trusted_until.lock()
    }

    async fn reread_catalog(&self) {
        let _rereading = self.rereading.lock().await;
        if self.is_trusted() {
            return;
        }
        if !matches!(tokio::time::timeout(CATALOG_PATIENCE, self.catalog()).await, Ok(Ok(_))) {
            *self.trusted_until.lock() = Instant::now() + CATALOG_PAUSE;
        }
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
        (!known.holding.is_sealed(slot)).then(|| Route { shard: Arc::clone(shard), known })
    }

    pub(crate) async fn route(&self, slot: u16, deadline: Instant) -> Result<Route, RemoteError> {
        if !self.is_trusted() {
            Box::pin(self.reread_catalog()).await;
        }
        if let Some(route) = self.known(slot) {
            return Ok(route);
        }

        let is_unheld = self.is_listed_as_unheld(slot);
        let deadline = if is_unheld { deadline.min(Instant::now() + UNHELD_PATIENCE) } else { deadline };
        let found = Box::pin(self.search(slot, deadline, |_| true)).await;
        found.ok_or_else(|| RemoteError::Unavailable(self.why_unserved(slot)))
    }

    fn is_listed_as_unheld(&self, slot: u16) -> bool {
        let followed = self.followed.lock();
        let catalog = followed.as_ref().map(|catalog| &catalog.record);
        catalog.is_some_and(|catalog| catalog.shards.keys().all(|name| !catalog.can_hold(name, slot)))
    }

    fn why_unserved(&self, slot: u16) -> String {
        let shards = self.shards();
        let mut reasons: Vec<_> = shards.iter().filter_map(|shard| shard.problem.lock().clone()).collect();
        let lacks_slot =
            |shard: &Arc<Shard>| shard.known.lock().as_ref().is_some_and(|it| it.holding.epoch(slot) == 0);
        if self.is_listed_as_unheld(slot) || (reasons.is_empty() && shards.iter().all(lacks_slot)) {
            return format!("no shard serves slot {slot}, which has no holder; {}", UNHELD_ADVICE);
        }

        let unreconciled = self.followed.lock().as_ref().and_then(|it| it.record.check_reconciled().err());
        reasons.extend(unreconciled.map(|why| why.to_string()));
        reasons.push("`store-admin shards status` says more".to_owned());
        format!("no shard serves slot {slot}; {}", reasons.join("; "))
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
