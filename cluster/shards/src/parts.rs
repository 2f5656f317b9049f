//! A sharded table without its record type: it finds the shard of a key, and merges the pages of all shards.
//!
//! # Invariants
//!
//! A page covers each slot exactly once. A request goes to another shard only if the request has certainly
//! not happened (`setback.rs`).

use std::collections::BTreeMap;
use std::ops::Bound;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures::future::{BoxFuture, join_all};
use parking_lot::Mutex;
use tabularaft::internal::raw::{
    self, Classified, RawTable, Rows, SLOTS, Selection, Shape, Slotted, UntypedTable, Writes, partition_of,
    slot_of,
};
use tabularaft::internal::store::IndexBounds;
use tabularaft::schema::__private::Declaration;
use tabularaft::schema::FieldType;
use tabularaft::{Durability, ReadError, RemoteError, WriteError};
use tokio::time::Instant;

use crate::routing::{Route, Router, Shard};
use crate::setback::{Setback, Verdict};

/// How long the other shards are asked whether they have got the slot of one that has failed.
const SEARCH: Duration = Duration::from_millis(500);
/// Slots of one shard, with the shard.
type Share = (Route, Vec<u16>);

/// The parts of a table on all shards. Not public API.
#[derive(Clone)]
pub struct Parts {
    pub(crate) router: Arc<Router>,
    /// That of one shard when the table was opened.
    pub shape: Shape,
    /// The types of the fields of the partition key.
    pub(crate) types: Arc<[FieldType]>,
    own: Option<&'static Declaration>,
    opened: Arc<Mutex<BTreeMap<String, Opened>>>,
    pub(crate) timeout: Duration,
    pub(crate) durability: Durability,
    /// Whether each read first waits for all acknowledged writes of its shard.
    pub is_linearizable: bool,
}

type Opened = (Arc<Shard>, RawTable);

/// Why a request to several shards has stopped.
pub(crate) struct Stopped<E> {
    /// If several shards have failed, the error that promises least.
    pub(crate) cause: E,
    /// Whether another shard has completed its share.
    is_partly_done: bool,
}

impl Stopped<WriteError> {
    /// Every error but `Unknown` promises that nothing was written, which holds only if no shard has written.
    pub(crate) fn into_error(self) -> WriteError {
        if self.is_partly_done && !self.cause.fate().may_have_happened() {
            WriteError::Unknown { why: format!("only some shards have made it: {}", self.cause) }
        } else {
            self.cause
        }
    }
}

impl std::fmt::Debug for Parts {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        self.shape.def.name.fmt(f)
    }
}

impl Parts {
    pub(crate) fn new(
        router: Arc<Router>,
        shape: Shape,
        fields: usize,
        own: Option<&'static Declaration>,
    ) -> Self {
        let field = |name: &String| shape.def.shape.fields.iter().find(|field| field.name == *name);
        let types = shape
            .def
            .key
            .iter()
            .take(fields)
            .filter_map(field)
            .map(|field| field.field_type.clone())
            .collect();
        Self {
            timeout: raw::timeout(&router.home),
            router,
            shape,
            types,
            own,
            opened: Arc::default(),
            durability: Durability::default(),
            is_linearizable: false,
        }
    }

    /// The partition key with which a key begins.
    pub(crate) fn partition<'k>(&self, key: &'k [u8]) -> Option<&'k [u8]> {
        partition_of(&self.shape.def, self.types.len(), key)
    }

    pub(crate) fn slot(&self, key: &[u8]) -> u16 {
        slot_of(self.partition(key).unwrap_or(key))
    }

    pub(crate) fn deadline(&self) -> Instant {
        Instant::now() + self.timeout.min(Duration::from_secs(u32::MAX.into()))
    }

    /// The shard's part, behind its fence.
    pub(crate) async fn on(&self, route: &Route, reads: bool) -> Result<RawTable, ReadError> {
        let shard = &route.shard;
        let client = || shard.client.with_timeout(self.timeout);
        let known = self
            .opened
            .lock()
            .get(&shard.name)
            .filter(|(of, _)| Arc::ptr_eq(of, shard))
            .map(|(_, table)| table.clone());
        let table = if let Some(table) = known {
            table
        } else {
            let table = RawTable::open(&client(), &self.shape.def.name, self.own).await?;
            self.opened.lock().insert(shard.name.clone(), (Arc::clone(shard), table.clone()));
            table
        };
        if reads && self.is_linearizable {
            raw::linearize(&client()).await?;
        }
        Ok(table.fenced(route.known.fence.clone()).limited(self.timeout, self.durability))
    }

    /// `None`: nothing has happened, and the slot is to be routed again.
    pub(crate) async fn judge<T, E: Setback>(
        &self,
        route: &Route,
        slot: u16,
        deadline: Instant,
        outcome: Result<T, E>,
    ) -> Result<Option<T>, E> {
        let error = match outcome {
            Ok(done) => return Ok(Some(done)),
            Err(error) => error,
        };
        let is_other = |other: &Route| !Arc::ptr_eq(&other.shard, &route.shard);
        match error.verdict() {
            Verdict::Fenced => {
                route.forget();
                let why = || {
                    RemoteError::Unavailable(format!(
                        "shard {} has changed its slots meanwhile",
                        route.shard.name
                    ))
                };
                if Instant::now() < deadline { Ok(None) } else { Err(E::of(why().into())) }
            }
            // The shard may have been drained and stopped since this client last used it.
            Verdict::Away
                if Box::pin(self.router.search(slot, Instant::now() + SEARCH, is_other)).await.is_some() =>
            {
                Ok(None)
            }
            Verdict::Away | Verdict::Final => Err(error),
        }
    }

    /// Runs a request at the shard of a key. It gets the slot's epoch too.
    pub(crate) async fn at<T, E: Setback, F: Future<Output = Result<T, E>>>(
        &self,
        key: &[u8],
        mut request: impl FnMut(RawTable, Route, u64) -> F,
    ) -> Result<T, E> {
        let slot = self.slot(key);
        let deadline = self.deadline();
        loop {
            let route = self.router.route(slot, deadline).await.map_err(|error| E::of(error.into()))?;
            let outcome = match self.on(&route, E::READS).await {
                Ok(table) => request(table, route.clone(), route.known.holding.epoch(slot)).await,
                Err(error) => Err(E::of(error)),
            };
            if let Some(done) = self.judge(&route, slot, deadline, outcome).await? {
                return Ok(done);
            }
        }
    }

    /// Runs a request at each shard for its share of the slots, until each slot is covered exactly once.
    pub(crate) async fn run_on_each_shard<T, E: Setback + Classified, F: Future<Output = Result<T, E>>>(
        &self,
        mut slots: Vec<u16>,
        request: impl Fn(RawTable, Route, Slotted) -> F,
    ) -> Result<Vec<T>, Stopped<E>> {
        let deadline = self.deadline();
        let request = &request;
        let mut all = Vec::new();
        while !slots.is_empty() {
            let shares = match self.shares(std::mem::take(&mut slots), deadline).await {
                Ok(shares) => shares,
                Err(error) => {
                    return Err(Stopped { cause: E::of(error.into()), is_partly_done: !all.is_empty() });
                }
            };
            let asked = shares.into_iter().map(|(route, slots): Share| async move {
                let slotted = Slotted::new(self.types.len(), slots.iter().copied());
                let outcome = match self.on(&route, E::READS).await {
                    Ok(table) => request(table, route.clone(), slotted).await,
                    Err(error) => Err(E::of(error)),
                };
                (self.judge(&route, slots.first().copied().unwrap_or(0), deadline, outcome).await, slots)
            });

            // Every shard is awaited, also after an error: a dropped write would have an unknown outcome.
            let mut errors = Vec::new();
            for (outcome, share) in join_all(asked).await {
                match outcome {
                    Ok(Some(done)) => all.push(done),
                    Ok(None) => slots.extend(share),
                    Err(error) => errors.push(error),
                }
            }
            if let Some(cause) = errors.into_iter().max_by_key(|error: &E| error.fate().applied) {
                return Err(Stopped { cause, is_partly_done: !all.is_empty() });
            }
        }
        Ok(all)
    }

    async fn shares(&self, mut slots: Vec<u16>, deadline: Instant) -> Result<Vec<Share>, RemoteError> {
        slots.sort_unstable();
        slots.dedup();
        let mut shares: Vec<Share> = Vec::new();
        for slot in slots {
            let route = self.router.route(slot, deadline).await?;
            match shares.iter_mut().find(|(other, _)| Arc::ptr_eq(&other.known, &route.known)) {
                Some((_, slots)) => slots.push(slot),
                None => shares.push((route, vec![slot])),
            }
        }
        Ok(shares)
    }

    /// Writes the records that the table lacks.
    pub(crate) async fn put_absent(
        &self,
        shape: Shape,
        records: Vec<Bytes>,
    ) -> Result<raw::Insertions, WriteError> {
        let keys = keys_of(&Writes::Put(shape.clone(), records.clone()))?;
        let slots = keys.iter().map(|key| self.slot(key)).collect();
        let counts = self.run_on_each_shard(slots, |table, _, share| {
            let own = records.iter().zip(&keys).filter(|(_, key)| share.has(&self.shape.def, key));
            let own = own.map(|(record, _)| record.clone()).collect();
            let shape = shape.clone();
            async move { table.put_absent(shape, own).await }
        });

        let mut all = raw::Insertions::default();
        counts.await.map_err(Stopped::into_error)?.into_iter().for_each(|of_shard| all.include(of_shard));
        Ok(all)
    }

    /// One slot if the bounds lie within one partition key.
    fn slots_of(&self, keys: &IndexBounds) -> Vec<u16> {
        let first = match &keys.low {
            Bound::Included(key) | Bound::Excluded(key) => self.partition(key),
            Bound::Unbounded => None,
        };
        match first.filter(|partition| keys.clone().and(IndexBounds::prefix(partition)) == *keys) {
            Some(partition) => vec![slot_of(partition)],
            None => (0..SLOTS).collect(),
        }
    }
}

impl UntypedTable for Parts {
    fn shape(&self) -> Shape {
        self.shape.clone()
    }

    fn page(&self, selection: Selection, after: Option<Vec<u8>>) -> BoxFuture<'_, Result<Rows, ReadError>> {
        Box::pin(async move {
            let pages = self.run_on_each_shard(self.slots_of(&selection.keys), |table, _, slots| {
                let selection = within(&selection, slots);
                let after = after.clone();
                async move { table.page(selection, after).await }
            });
            Ok(merge(pages.await.map_err(|stopped| stopped.cause)?, &selection))
        })
    }

    fn count(&self, selection: Selection) -> BoxFuture<'_, Result<u64, ReadError>> {
        Box::pin(async move {
            let counts = self.run_on_each_shard(self.slots_of(&selection.keys), |table, _, slots| {
                let selection = within(&selection, slots);
                async move { table.count(selection).await }
            });
            let count: u64 = counts.await.map_err(|stopped| stopped.cause)?.iter().sum();
            Ok(count.min(selection.count_limit()))
        })
    }

    /// The writes of each shard are atomic.
    fn write(&self, writes: Writes) -> BoxFuture<'_, Result<u64, WriteError>> {
        Box::pin(async move {
            let keys = keys_of(&writes)?;
            let slots = keys.iter().map(|key| self.slot(key)).collect();
            let counts = self.run_on_each_shard(slots, |table, _, share| {
                let mut own = writes.clone();
                let (Writes::Put(_, items)
                | Writes::Restore(_, items)
                | Writes::Delete(items)
                | Writes::DeleteRecords(_, items)) = &mut own;
                let mut keys = keys.iter();
                items.retain(|_| keys.next().is_some_and(|key| share.has(&self.shape.def, key)));
                async move { table.write(own).await }
            });
            Ok(counts.await.map_err(Stopped::into_error)?.iter().sum())
        })
    }
}

/// The key of each write, in their order.
fn keys_of(writes: &Writes) -> Result<Vec<Bytes>, WriteError> {
    match writes {
        Writes::Put(shape, records)
        | Writes::Restore(shape, records)
        | Writes::DeleteRecords(shape, records) => {
            records.iter().map(|record| Ok(raw::key_of(shape, record)?.into_bytes().into())).collect()
        }
        Writes::Delete(keys) => Ok(keys.clone()),
    }
}

fn within(selection: &Selection, slots: Slotted) -> Selection {
    let mut selection = selection.clone();
    selection.slots = Some(slots);
    selection
}

/// The merged page ends where the first shard that has more records does.
fn merge(pages: Vec<Rows>, selection: &Selection) -> Rows {
    let order = |a: &Vec<u8>, b: &Vec<u8>| if selection.reverse { b.cmp(a) } else { a.cmp(b) };
    let end = pages.iter().filter_map(|page| page.next.clone()).min_by(order);
    let mut rows: Vec<_> = pages.into_iter().flat_map(|page| page.rows).collect();
    rows.retain(|row| end.as_ref().is_none_or(|end| order(&row.place, end).is_le()));
    rows.sort_by(|a, b| order(&a.place, &b.place));
    let limit = selection.limit.max(1);
    let next = match (rows.get(limit - 1), rows.get(limit)) {
        (Some(last), Some(following)) => {
            Some(raw::place_after(&last.shape.def, &last.place, Some(&following.place), selection.reverse))
        }
        // That shard's page may be empty, or end behind its last row.
        _ => end,
    };
    rows.truncate(limit);
    Rows { rows, next }
}
