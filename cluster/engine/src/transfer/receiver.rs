//! The receiving side of a copy.

use std::collections::{BTreeSet, VecDeque};
use std::sync::Arc;
use std::time::{Duration, Instant};

use bytes::Bytes;
use futures::stream::{self, BoxStream, StreamExt as _};
use parking_lot::Mutex;
use tabularaft_schema::__private::LeanCollect;
use tabularaft_schema::{TableId, TableName};
use tabularaft_store::{
    LoadedTable, LogIndex, NoRoom, Staging, Store, StoreError, TableBuilder, TableDigest, UncheckedTable,
    View,
};

use super::message::{BulkAnswer, BulkCall};
use super::offered_table::OfferedTable;
use super::outage::Outage;
use super::room::take_least_room;
use super::stride::Stride;
use super::view_leases::IDLE;
use crate::base::concurrent::join_all;
use crate::base::progress::{OnProgress, Progress};
use crate::base::runtime::{self, Boxed};
use crate::base::simulation::{self, Mutation};
use crate::base::task::OwnedTask;
use crate::rpc::client::Peers;
use crate::rpc::error::PeerError;
use crate::rpc::message::{self, GROUP};
use crate::transport::{Lane, Order, Refusal};

const CHUNK_BYTES_MIN: usize = 256 * 1024;
/// Small tables that are copied at once. Each takes a thread for a moment.
const TABLES_AT_ONCE: usize = 32;
/// How long to wait for a chunk while no part of it arrives, before the request is sent again.
const CHUNK_IDLE_TIMEOUT: Duration = Duration::from_secs(20);
/// How long a source may be unreachable before the copy has begun. Another source may do then.
const OPENING_PATIENCE: Duration = Duration::from_secs(5);
const RETRY_PAUSE: Duration = Duration::from_millis(100);
/// The longest that a source may take to apply the requested index, or to compute the digest of a table.
const SLOW_CALL: Duration = Duration::from_secs(120);

/// Why a copy failed. What was received so far is discarded.
#[derive(Debug, thiserror::Error)]
pub enum CopyError {
    #[error("the source {address} is unreachable: {source}")]
    Source { address: String, source: PeerError },
    #[error("the source {address} no longer holds the view that was being copied")]
    ViewGone { address: String },
    #[error("the source {address} failed: {why}")]
    Failed { address: String, why: String },
    #[error(
        "the source {address} failed: too many concurrent copies are being made from this node; try again later"
    )]
    Busy { address: String },
    #[error("{address} has not loaded table {table}, so this node keeps its own copy on disk")]
    WouldLoseCopy { address: String, table: TableName },
    #[error("the tables do not fit on this node: {0}")]
    NoRoom(#[from] NoRoom),
    #[error(transparent)]
    Store(StoreError),
}

impl From<StoreError> for CopyError {
    fn from(error: StoreError) -> Self {
        if let StoreError::NoRoom(why) = error { Self::NoRoom(why) } else { Self::Store(error) }
    }
}

/// A view held at a source, and what is in it.
pub struct OpenedCopy {
    pub(crate) peers: Arc<Peers>,
    pub(crate) address: String,
    pub(crate) token: u64,
    /// The index of the view.
    pub(crate) at: LogIndex,
    /// Schema, members and windows as of the view.
    pub(crate) meta: Bytes,
    pub(crate) tables: Vec<OfferedTable>,
    stride: Mutex<Stride>,
    began: Instant,
    /// Keeps the source's view alive while this node writes a table, and so asks for no chunk.
    _renewal: OwnedTask,
}

impl OpenedCopy {
    /// Asks the node at `address` to hold a view of at least this index. If that node is not a voter, it must have
    /// an entry of `term`, in which the receiver knows a leader, or of a later one.
    pub fn open(
        peers: Arc<Peers>,
        address: &str,
        at_least: LogIndex,
        term: u64,
    ) -> Boxed<'_, Result<Self, CopyError>> {
        runtime::boxed(async move { Self::open_view(peers, address, at_least, term, None).await })
    }

    /// As [`open`](Self::open), perhaps for `only` some tables, so that the source keeps no former records of the others.
    pub(crate) async fn open_view(
        peers: Arc<Peers>,
        address: &str,
        at_least: LogIndex,
        term: u64,
        only: Option<BTreeSet<TableId>>,
    ) -> Result<Self, CopyError> {
        let call = BulkCall::Open { group: GROUP, at_least, term, only };
        let address = address.to_owned();
        let answer = runtime::retry_until(runtime::after(OPENING_PATIENCE), RETRY_PAUSE, may_repeat, || {
            once(&peers, &address, &call, SLOW_CALL)
        });

        match answer.await.map_err(|source| CopyError::Source { address: address.clone(), source })? {
            BulkAnswer::Opened { token, at, meta, tables } => {
                Ok(Self::new(peers, address, token, at, meta, tables))
            }
            other => Err(unexpected(&address, other)),
        }
    }

    /// A view that the source holds already.
    pub(crate) fn new(
        peers: Arc<Peers>,
        address: String,
        token: u64,
        at: LogIndex,
        meta: Bytes,
        tables: Vec<OfferedTable>,
    ) -> Self {
        let renewal =
            peers.runtimes().own.spawn_owned(keep_renewing(Arc::clone(&peers), address.clone(), token));
        let stride = Mutex::new(Stride::new(CHUNK_BYTES_MIN));
        Self { peers, address, token, at, meta, tables, stride, began: runtime::now(), _renewal: renewal }
    }

    pub(crate) fn offers(&self, table: TableId) -> Option<&OfferedTable> {
        self.tables.iter().find(|offered| offered.id == table)
    }

    /// Copies those of the tables that the source offers, in their order. As many as fit into a stride travel together.
    pub(crate) fn fetch_all<'a>(
        &'a self,
        builders: Vec<TableBuilder>,
        on_progress: &'a (dyn Fn(TableId, Progress) + Send + Sync),
    ) -> BoxStream<'a, Result<LoadedTable, CopyError>> {
        let offered: VecDeque<_> = builders
            .into_iter()
            .filter_map(|builder| Some((self.offers(builder.table())?, builder)))
            .collect();
        let batches = stream::unfold(offered, move |mut left| async move {
            let room = self.stride.lock().bytes() as u64;
            let mut bytes = left.front()?.0.bytes;
            let mut count = 1;
            while let Some((table, _)) =
                left.get(count).filter(|(table, _)| count < TABLES_AT_ONCE && bytes + table.bytes <= room)
            {
                bytes += table.bytes;
                count += 1;
            }
            let began = runtime::now();
            let mut fetches = Vec::new();
            for (table, builder) in left.drain(..count) {
                fetches.push(async move {
                    self.fetch(table, builder, &|progress| on_progress(table.id, progress)).await
                });
            }
            let fetched = join_all(fetches).await;
            if count > 1 {
                self.stride.lock().note(bytes as usize, runtime::now() - began);
            }
            Some((stream::iter(fetched), left))
        });
        batches.flatten().boxed()
    }

    /// Calls the source, and learns about the link.
    async fn ask(&self, request: &BulkCall, timeout: Duration) -> Result<BulkAnswer, CopyError> {
        let began = runtime::now();
        let answer = self.call(request, timeout).await?;
        let bytes = if let BulkAnswer::Chunk { chunk, .. } = &answer { chunk.len() } else { 0 };
        self.stride.lock().note(bytes, runtime::now() - began);
        Ok(answer)
    }

    /// Calls the source until it answers, or has been unreachable for too long.
    async fn call(&self, request: &BulkCall, timeout: Duration) -> Result<BulkAnswer, CopyError> {
        let mut outage = Outage::of_copy_since(self.began);
        loop {
            match once(&self.peers, &self.address, request, timeout).await {
                Err(error) if may_repeat(&error) && outage.is_bearable() => runtime::sleep(RETRY_PAUSE).await,
                answer => {
                    return answer
                        .map_err(|source| CopyError::Source { address: self.address.clone(), source });
                }
            }
        }
    }

    /// Copies one table and checks it against the source's digest.
    async fn fetch(
        &self,
        table: &OfferedTable,
        builder: TableBuilder,
        on_progress: &OnProgress<'_>,
    ) -> Result<LoadedTable, CopyError> {
        // The source reads all its records for the digest while it sends them. A broken connection ends only this early call.
        let early = async { Ok(self.digest(table.id).await.ok()) };
        let (built, digest) =
            futures::future::try_join(self.build(table, builder, on_progress), early).await?;
        let digest = match digest {
            _ if simulation::has(Mutation::CopyUnchecked) => built.digest(),
            Some(digest) => digest,
            None => self.digest(table.id).await?,
        };
        let checked = blocking(move || built.check(digest)).await;
        if let Err(CopyError::Store(StoreError::CopyDiffers { .. })) = &checked {
            simulation::mark!("copy refused for its digest");
        }
        if checked.is_ok() {
            simulation::mark!("table copied");
        }
        checked
    }

    async fn build(
        &self,
        table: &OfferedTable,
        mut builder: TableBuilder,
        on_progress: &OnProgress<'_>,
    ) -> Result<UncheckedTable, CopyError> {
        let mut progress =
            Progress { records_total: table.records, bytes_total: table.bytes, ..Progress::default() };
        builder.expect_size(table.size())?;
        on_progress(progress);
        if table.bytes > CHUNK_BYTES_MIN as u64 {
            let seed = BulkCall::Seed { token: self.token, table: table.id };
            if let BulkAnswer::Seed(Some(seed)) = self.ask(&seed, CHUNK_IDLE_TIMEOUT).await? {
                builder.expect_order(seed);
            }
        }
        let mut arrived = Some(self.chunk(table.id, None).await?);
        while let Some((chunk, next)) = arrived {
            let take = blocking(move || {
                builder.push(&chunk)?;
                Ok(builder)
            });
            // The source reads the next chunk while this one is added to the table.
            let (taken, following) = tokio::join!(take, self.chunk_after(table.id, next));
            builder = taken?;
            progress.records = builder.progress().records;
            progress.bytes = builder.progress().bytes;
            arrived = following?;
            on_progress(progress);
        }
        blocking(move || builder.build()).await
    }

    /// Copies every table that this node is to hold. Tables that the source has not loaded are loaded later.
    /// It fails if one of those is among `on_disk`: the copy that it would replace may be the last one. It also
    /// fails, before it copies anything, if the tables do not fit on the volume.
    pub fn fetch_store<'a>(
        &'a self,
        store: &'a Arc<Store>,
        on_disk: &'a BTreeSet<TableId>,
        on_progress: &'a (dyn Fn(&TableName, Progress) + Send + Sync),
    ) -> Boxed<'a, Result<Staging, CopyError>> {
        runtime::boxed(async move {
            let (opened, meta) = (Arc::clone(store), self.meta.clone());
            let mut staging = blocking(move || opened.begin_install(&meta)).await?;
            for held in staging.tables() {
                if held.mode.is_on_disk() && on_disk.contains(&held.id) && self.offers(held.id).is_none() {
                    return Err(CopyError::WouldLoseCopy {
                        address: self.address.clone(),
                        table: held.def.name.clone(),
                    });
                }
            }
            self.check_room(store, &staging)?;
            let tables = staging.tables();
            let builders = tables.iter().map(|held| staging.builder(held.id)).collect::<Result<_, _>>()?;
            let on_progress = |id, progress| {
                if let Some(held) = tables.iter().find(|held| held.id == id) {
                    on_progress(&held.def.name, progress);
                }
            };
            let mut fetched = self.fetch_all(builders, &on_progress);
            while let Some(loaded) = fetched.next().await {
                staging.add(loaded?)?;
            }
            Ok(staging)
        })
    }

    /// The node keeps the copies that it has until all new ones are complete.
    fn check_room(&self, store: &Store, staging: &Staging) -> Result<(), NoRoom> {
        let mut room = store.room();
        let mut on_disk = staging.tables();
        on_disk.retain(|held| held.mode.is_on_disk());
        // A refusal names the space with which all tables are likely to fit.
        let offered = on_disk.iter().filter_map(|held| self.offers(held.id));
        let mut further_bytes =
            offered.map(|offered| offered.size().likely_bytes()).fold(0, u64::saturating_add);

        for held in on_disk {
            if let Some((table, offered)) = staging.schema().table_by_id(held.id).zip(self.offers(held.id)) {
                further_bytes = further_bytes.saturating_sub(offered.size().packed_bytes());
                take_least_room(&mut room, staging.schema(), table, held.mode, offered.size())
                    .map_err(|refusal| refusal.with_further(further_bytes))?;
            }
        }
        Ok(())
    }

    /// Fetches one chunk, and retries when the connection breaks: this is where an interrupted copy resumes.
    async fn chunk(
        &self,
        table: TableId,
        cursor: Option<Bytes>,
    ) -> Result<(Bytes, Option<Bytes>), CopyError> {
        if self.stride.lock().begin_remeasuring() {
            self.ask(&BulkCall::Seed { token: self.token, table }, CHUNK_IDLE_TIMEOUT).await?;
        }

        let call = BulkCall::Chunk {
            token: self.token,
            table,
            cursor,
            bytes_max: self.stride.lock().bytes() as u32,
        };
        match self.ask(&call, CHUNK_IDLE_TIMEOUT).await? {
            BulkAnswer::Chunk { chunk, next } => Ok((chunk, next)),
            other => Err(unexpected(&self.address, other)),
        }
    }

    /// The chunk at the cursor, unless the one before was the last.
    async fn chunk_after(
        &self,
        table: TableId,
        cursor: Option<Bytes>,
    ) -> Result<Option<(Bytes, Option<Bytes>)>, CopyError> {
        match cursor {
            Some(cursor) => self.chunk(table, Some(cursor)).await.map(Some),
            None => Ok(None),
        }
    }

    async fn digest(&self, table: TableId) -> Result<TableDigest, CopyError> {
        let call = BulkCall::Digest { token: self.token, table };
        match self.ask(&call, SLOW_CALL).await? {
            BulkAnswer::Digest(digest) => Ok(digest),
            other => Err(unexpected(&self.address, other)),
        }
    }

    /// Asks the source to release the view. If the request is lost, the source releases it after a timeout.
    pub fn close(self) -> Boxed<'static, ()> {
        runtime::boxed(async move {
            let call = BulkCall::Close { token: self.token };
            let timeout = Duration::from_secs(1);
            let closing = once(&self.peers, &self.address, &call, timeout);
            let _ = runtime::within(timeout, closing).await;
        })
    }
}

/// The tables whose records this node has on its disk.
pub fn copies_on_disk(view: &View) -> BTreeSet<TableId> {
    view.tables()
        .filter(|copy| copy.is_ready() && copy.effective_mode().is_on_disk())
        .map(|copy| copy.id())
        .lean_collect()
}

/// Any use of a view renews it, and asking for a seed is the cheapest use.
async fn keep_renewing(peers: Arc<Peers>, address: String, token: u64) {
    let call = BulkCall::Seed { token, table: TableId(0) };
    loop {
        runtime::sleep(IDLE / 8).await;
        let _ = once(&peers, &address, &call, CHUNK_IDLE_TIMEOUT).await;
    }
}

/// A source whose process is gone has lost the view.
fn may_repeat(error: &PeerError) -> bool {
    match error {
        _ if is_removal(error) => false,
        PeerError::Connect(error) => !error.says_process_is_gone(),
        PeerError::Call(error) => !error.is_too_large(),
        PeerError::Message(_) | PeerError::TimedOut(_) => true,
    }
}

/// Whether the source refuses this node because it was removed, which is how an operator cancels a join.
pub fn is_removal(error: &PeerError) -> bool {
    matches!(error, PeerError::Connect(error) if matches!(error.refusal(), Some(Refusal::Removed { .. })))
}

async fn once(
    peers: &Peers,
    address: &str,
    call: &BulkCall,
    timeout: Duration,
) -> Result<BulkAnswer, PeerError> {
    let connection = peers.connect(address, Lane::Bulk, None).await?;
    let answer = connection.call_unless_idle(message::encode(call)?, Order::Any, timeout).await?;
    message::decode(&answer)
}

fn unexpected(address: &str, answer: BulkAnswer) -> CopyError {
    let address = address.to_owned();
    match answer {
        BulkAnswer::UnknownView => CopyError::ViewGone { address },
        BulkAnswer::Busy => CopyError::Busy { address },
        BulkAnswer::Failed(why) => CopyError::Failed { address, why },
        other => CopyError::Failed { address, why: format!("it answered {other:?}") },
    }
}

/// Runs work on the store on a thread for blocking work.
pub(crate) async fn blocking<T: Send + 'static>(
    work: impl FnOnce() -> Result<T, tabularaft_store::StoreError> + Send + 'static,
) -> Result<T, CopyError> {
    match runtime::blocking(work).await {
        Ok(done) => Ok(done?),
        Err(error) => Err(CopyError::Failed { address: "this node".to_owned(), why: error.to_string() }),
    }
}
