//! A sharded table without its record type: it finds the shard of a key, and merges the pages of all shards.

use std::collections::BTreeMap;
use std::ops::Bound;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures::future::{BoxFuture, try_join_all};
use parking_lot::Mutex;
use tabularaft::remote::raw::{
    self, Edit, Merged, RawTable, Rows, SLOTS, Selection, Shape, Slotted, partition_of, slot_of,
};
use tabularaft::schema::__private::Declaration;
use tabularaft::schema::FieldType;
use tabularaft::store::IndexBounds;
use tabularaft::{Durability, ReadError, RemoteError, TransactionError, WriteError};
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
    pub(crate) async fn over<T, E: Setback, F: Future<Output = Result<T, E>>>(
        &self,
        mut slots: Vec<u16>,
        request: impl Fn(RawTable, Route, Slotted) -> F,
    ) -> Result<Vec<T>, E> {
        let deadline = self.deadline();
        let mut all = Vec::new();
        while !slots.is_empty() {
            let shares = self
                .shares(std::mem::take(&mut slots), deadline)
                .await
                .map_err(|error| E::of(error.into()))?;
            let request = &request;
            let ask = |(route, slots): Share| async move {
                let slotted = Slotted::new(self.types.len(), slots.iter().copied());
                let outcome = async {
                    request(self.on(&route, E::READS).await.map_err(E::of)?, route.clone(), slotted).await
                }
                .await;
                Ok::<_, E>(
                    self.judge(&route, slots.first().copied().unwrap_or(0), deadline, outcome)
                        .await?
                        .ok_or(slots),
                )
            };
            for outcome in try_join_all(shares.into_iter().map(ask)).await? {
                match outcome {
                    Ok(done) => all.push(done),
                    Err(again) => slots.extend(again),
                }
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

    /// Deletes the records under the keys, and returns their number.
    ///
    /// # Cancel safety
    /// A write whose future is dropped may or may not happen, but never twice.
    pub async fn delete(&self, keys: &[Bytes]) -> Result<u64, WriteError> {
        let deleted = self.over(keys.iter().map(|key| self.slot(key)).collect(), |table, _, slots| {
            let own = keys.iter().filter(|key| slots.has(&self.shape.def, key)).cloned().collect();
            async move { table.delete(own).await }
        });
        Ok(deleted.await?.iter().sum())
    }

    /// Makes the edits, those of each shard atomically. After an error the other shards may have made theirs.
    ///
    /// # Cancel safety
    /// A write whose future is dropped may or may not happen, but never twice.
    pub async fn edit(&self, edits: &[Edit]) -> Result<(), TransactionError> {
        fn key(edit: &Edit) -> &[u8] {
            let (Edit::Put(row) | Edit::Delete(row)) = edit;
            &row.place
        }
        let slots = edits.iter().map(|edit| self.slot(key(edit))).collect();
        let edited = self.over(slots, |table, route, slots| async move {
            let own: Vec<_> =
                edits.iter().filter(|edit| slots.has(&self.shape.def, key(edit))).cloned().collect();
            route.shard.client.transaction(|tx| std::future::ready(table.edit(&tx, &own))).await
        });
        edited.await.map(drop)
    }
}

impl Merged for Parts {
    fn page(&self, selection: Selection, after: Option<Vec<u8>>) -> BoxFuture<'_, Result<Rows, ReadError>> {
        Box::pin(async move {
            let page = |table: RawTable, _, slots| {
                let mut selection = selection.clone();
                selection.slots = Some(slots);
                let after = after.clone();
                async move { table.page(selection, after).await.map(|(rows, _)| rows) }
            };
            Ok(merge(self.over(self.slots_of(&selection.keys), page).await?, &selection))
        })
    }

    fn count(&self, selection: Selection) -> BoxFuture<'_, Result<u64, ReadError>> {
        Box::pin(async move {
            let count = |table: RawTable, _, slots| {
                let mut selection = selection.clone();
                selection.slots = Some(slots);
                async move { table.count(selection).await }
            };
            Ok(self
                .over(self.slots_of(&selection.keys), count)
                .await?
                .iter()
                .sum::<u64>()
                .min(selection.limit as u64))
        })
    }
}

/// The merged page ends where the first shard that has more records does.
fn merge(pages: Vec<Rows>, selection: &Selection) -> Rows {
    let order = |a: &Vec<u8>, b: &Vec<u8>| if selection.reverse { b.cmp(a) } else { a.cmp(b) };
    let end = pages.iter().filter_map(|page| page.next.clone()).min_by(order);
    let mut rows: Vec<_> = pages.into_iter().flat_map(|page| page.rows).collect();
    rows.retain(|row| end.as_ref().is_none_or(|end| order(&row.place, end).is_le()));
    rows.sort_by(|a, b| order(&a.place, &b.place));
    let limit = selection.limit.max(1);
    let has_more = end.is_some() || rows.len() > limit;
    rows.truncate(limit);
    Rows { next: rows.last().filter(|_| has_more).map(|row| row.place.clone()), rows }
}
