//! What `tabularaft-shards` needs beyond the typed handles: fences, and records as bytes. Not public API.

mod absent;

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures::future::BoxFuture;
pub use tabularaft_engine::base::bulk_window::BulkWindow;
use tabularaft_engine::base::debug::impl_debug;
use tabularaft_engine::base::runtime;
use tabularaft_engine::base::simulation::{self, Mutation};
pub use tabularaft_engine::error::fate::{Applied, Classified, Fate, Retry};
use tabularaft_engine::error::{ReadError, WriteError};
pub use tabularaft_engine::write::absent::Insertions;
use tabularaft_engine::write::{Durability, Op, Request, not_applicable};
use tabularaft_schema::__private::Declaration;
use tabularaft_schema::{FieldUpdate, Key, KeyFor, Record, TableId, TableKind, TableName};
use tabularaft_store::{IndexBounds, OpResult};

pub use super::content::Content;
use super::failure::Failure;
use super::message::{Ask, Outcome, What};
pub use super::message::{Fence, Tally};
use super::query::Scanned;
pub use super::selection::Selection;
pub use super::shape::Shape;
pub use super::slots::{SLOTS, Slotted, partition_of, slot_of};
use super::source::Source;
use super::transaction::Run;
pub use super::untyped::{Row, Rows, UntypedTable, Writes};
use super::{Client, RemoteIndex, RemoteQuery, RemoteSubscription, RemoteTable, RemoteTx};
use crate::admin::protocol::{WatchCursor, WatchedKind};
use crate::data::events::{ClusterPosition, SubscribeError};
pub use crate::data::paging::place_after;
use crate::data::table::changes::{failed_change, typed};
pub use crate::data::table::requests::Encoded;
use crate::data::table::sum::{Sum, sum};
use crate::data::table::write::{bytes, write_error};
use crate::data::transaction::TxError;

/// A change of one record, whose place begins with its key.
#[derive(Debug, Clone)]
pub enum Edit {
    /// It is written.
    Put(Row),
    /// It is deleted.
    Delete(Row),
}

/// A query of merged tables.
pub fn query<R: Record>(tables: Arc<dyn UntypedTable>) -> RemoteQuery<R> {
    RemoteQuery::all(Scanned::Shards(tables))
}

/// An index of merged tables.
pub fn index<R: Record, V>(tables: Arc<dyn UntypedTable>, name: &str) -> RemoteIndex<R, V> {
    RemoteIndex::new(Scanned::Shards(tables), name)
}

/// The fence of a record that was read with this version.
pub fn fence<R: Record>(table: &RemoteTable<R>, key: impl KeyFor<R::Key>, version: u64) -> Fence {
    Fence { table: table.source.opened().known.id, key: bytes(key.to_key()), version }
}

/// A position that includes every acknowledged write. The client reads nothing older afterwards.
///
/// # Cancel safety
/// Safe: dropping the future changes nothing.
pub async fn linearize(client: &Client) -> Result<ClusterPosition, ReadError> {
    let (_, at) = client.link.ask(&Ask::Linearize, runtime::after(client.timeout)).await?;
    Ok(at.to_position())
}

/// Creates a table with exactly this shape, unless it exists so.
///
/// # Cancel safety
/// A write whose future is dropped may or may not happen, but never twice.
pub async fn create(client: &Client, shape: Shape) -> Result<(), WriteError> {
    match client.link.ask(&Ask::Create(shape), runtime::after(client.timeout)).await {
        Ok(_) => Ok(()),
        // Repeating this request is harmless, so the link reports a lost answer like a node that is away.
        Err(failure) if failure.may_pass() => {
            Err(WriteError::Unknown { why: WriteError::from(failure).to_string() })
        }
        Err(failure) => Err(failure.into()),
    }
}

/// The key of a record that is to be written.
pub fn key_of(shape: &Shape, record: &[u8]) -> Result<Key, WriteError> {
    shape.def.key_of_record(record).map_err(|error| not_applicable(&shape.def, error.to_string()).into())
}

/// Why a write has not happened, if a read has failed on its way.
pub fn unsent(error: ReadError) -> WriteError {
    write_error(error)
}

/// As [`RemoteTable::update`], with a change that can be sent again.
///
/// # Cancel safety
/// A write whose future is dropped may or may not happen, but never twice.
pub async fn update<R: Record>(
    table: &RemoteTable<R>,
    key: Encoded,
    change: &FieldUpdate<R>,
    otherwise: Option<&R>,
) -> Result<Sum, WriteError> {
    table.change(bytes(key.0), typed::<R, WriteError>(R::declaration(), change, otherwise)).await.map(sum)
}

/// Runs work that reads or syncs files outside the threads of the runtime.
///
/// # Cancel safety
/// The work continues if the future is dropped.
pub async fn blocking<T: Send + 'static>(work: impl FnOnce() -> T + Send + 'static) -> T {
    runtime::blocking(work).await.expect("the work does not panic, and its runtime waits for it")
}

/// The client's time limit.
pub fn timeout(client: &Client) -> Duration {
    client.timeout
}

/// Tells the simulation that the target of a cancelled move needs a reconciliation.
pub fn mark_move_undone_at_source() {
    simulation::mark!("move undone without its target");
}

/// Whether the simulation has given the mover its bug.
pub fn owns_early() -> bool {
    simulation::has(Mutation::OwnedEarly)
}

/// Whether the simulation has taken the mover's checks of its target out.
pub fn trusts_target() -> bool {
    simulation::has(Mutation::TargetTrusted)
}

/// Whether the simulation has taken the mover's proof out.
pub fn skips_proof() -> bool {
    trusts_target() || simulation::has(Mutation::BagCursorTrusted)
}

/// Whether this thread runs a simulation.
pub fn is_simulated() -> bool {
    simulation::is_running()
}

/// The time of day in milliseconds since 1970, which a simulation controls.
pub fn unix_ms() -> u64 {
    runtime::unix_ms()
}

/// A shard's part of a table.
#[derive(Clone)]
pub struct RawTable(Source);
impl_debug!(RawTable);

impl RawTable {
    /// With a record type, that must be able to use it.
    ///
    /// # Cancel safety
    /// Safe: dropping the future changes nothing.
    pub async fn open(
        client: &Client,
        name: &TableName,
        own: Option<&'static Declaration>,
    ) -> Result<Self, ReadError> {
        Ok(Self(Source::open(&client.link, name, own, true, client.timeout).await?))
    }

    /// It changes when the handle follows its name to a table that has replaced this one.
    pub fn id(&self) -> TableId {
        self.0.opened().known.id
    }

    /// Each read and write fails unless the fence holds.
    #[must_use]
    pub fn fenced(self, fence: Fence) -> Self {
        self.with(|source| source.fence = Some(fence))
    }

    /// In a transaction it has only the keys that begin so.
    #[must_use]
    pub fn within(self, partition: Bytes) -> Self {
        self.with(|source| source.within = Some(partition))
    }

    /// With this time limit and durability.
    #[must_use]
    pub fn limited(self, timeout: Duration, durability: Durability) -> Self {
        self.with(|source| {
            source.timeout = timeout;
            source.durability = durability;
        })
    }

    fn with(mut self, change: impl FnOnce(&mut Source)) -> Self {
        change(&mut self.0);
        self
    }

    /// It must have been opened with this type.
    pub fn typed<R: Record>(self) -> RemoteTable<R> {
        RemoteTable::new(self.0)
    }

    /// The page after a place, and the position of its view.
    ///
    /// # Cancel safety
    /// Safe: dropping the future changes nothing.
    pub async fn page_and_position(
        &self,
        selection: Selection,
        after: Option<Vec<u8>>,
    ) -> Result<(Rows, ClusterPosition), ReadError> {
        let page = self
            .0
            .page(match after {
                Some(place) => What::PageAfter(selection, place),
                None => What::Page(selection, None),
            })
            .await?;
        let row = |(place, record): (_, Vec<u8>)| Row {
            place,
            record: record.into(),
            shape: page.table.shape.clone(),
        };
        let rows = page.found.records.into_iter().map(row).collect();
        Ok((Rows { rows, next: page.found.next.map(|cursor| cursor.key) }, page.at.to_position()))
    }

    /// The size of the selected records, in requests of bounded work.
    ///
    /// # Cancel safety
    /// Safe: dropping the future changes nothing.
    pub async fn tally(&self, selection: Selection) -> Result<Tally, ReadError> {
        self.0.tally(selection).await
    }

    /// Summarizes the records of these keys and slots in one scan, which uses no cursor. Records that expire by their field
    /// at or before `ends_after_unix_ms` are left out.
    ///
    /// # Cancel safety
    /// Safe: dropping the future changes nothing.
    pub async fn content(
        &self,
        keys: IndexBounds,
        slots: Slotted,
        ends_after_unix_ms: u64,
    ) -> Result<Content, ReadError> {
        self.0.content(keys, slots, ends_after_unix_ms).await
    }

    /// The next changes with their log indexes, without waiting for any. A change of the whole table is `None`.
    ///
    /// # Cancel safety
    /// Safe: dropping the future changes nothing.
    pub async fn changes(
        &self,
        cursor: &mut WatchCursor,
    ) -> Result<Vec<(u64, Option<Edit>)>, SubscribeError> {
        let opened = self.0.opened();
        let ask = Ask::Watch {
            table: opened.known,
            keys: IndexBounds::ALL,
            after: *cursor,
            waits: false,
            fence: None,
        };
        let (Outcome::Changes(page), _) = self.0.link.ask(&ask, self.0.deadline()).await? else {
            return Err(Failure::unexpected().into());
        };
        *cursor = page.next;
        let mut shape = opened.shape.clone();
        let mut edits = Vec::new();
        for change in page.changes {
            shape = change.shape.unwrap_or(shape);
            let row = change.storage_key.zip(change.new.or(change.old)).map(|(key, record)| Row {
                place: key.into(),
                record,
                shape: shape.clone(),
            });
            edits.push((
                change.index,
                row.map(if change.kind == WatchedKind::Put { Edit::Put } else { Edit::Delete }),
            ));
        }
        Ok(edits)
    }

    async fn put(&self, shape: Shape, records: Vec<Bytes>, is_copy: bool) -> Result<u64, WriteError> {
        let mut edits = Vec::with_capacity(records.len());
        for record in records {
            let place = key_of(&shape, &record)?.into_bytes();
            edits.push(Edit::Put(Row { place, record, shape: shape.clone() }));
        }

        let written =
            Run::on(&self.0).repeat(|tx| std::future::ready(self.add_edits(&tx, &edits, is_copy))).await;
        written.map_err(|error| failed_change(&shape.def, error))?;
        Ok(edits.len() as u64)
    }

    async fn delete(&self, keys: Vec<Bytes>) -> Result<u64, WriteError> {
        let request = |table| {
            let ops = keys.iter().map(|key| Op::Delete { table, key: key.clone() });
            Request { silent: false, ..Request::transaction(Vec::new(), ops.collect(), None) }
        };
        Ok(deleted(&self.0.write(None, &request).await?.results))
    }

    async fn delete_records(&self, shape: Shape, records: Vec<Bytes>) -> Result<u64, WriteError> {
        let keys = records.iter().map(|record| key_of(&shape, record).map(bytes));
        let keys = keys.collect::<Result<Vec<_>, _>>()?;
        let request = |table| {
            let both = keys.iter().cloned().zip(records.iter().cloned());
            let ops = both.map(|(key, value)| Op::DeleteObject { table, key, value });
            Request { silent: false, ..Request::transaction(Vec::new(), ops.collect(), None) }
        };

        // The leader compares the records in their own shape, whichever shape the table has by now.
        Ok(deleted(&self.0.write(Some(&shape.declaration()), &request).await?.results))
    }

    /// Contracts it for a record type.
    ///
    /// # Cancel safety
    /// If the future is dropped, a part may be done; the same call completes it.
    pub async fn contract(&self, own: Shape) -> Result<(), WriteError> {
        Ok(self
            .0
            .link
            .ask(&Ask::Contract { name: self.0.name.clone(), own }, self.0.deadline())
            .await
            .map(drop)?)
    }

    /// Drops it.
    ///
    /// # Cancel safety
    /// If the future is dropped, a part may be done; the same call completes it.
    pub async fn drop_table(&self) -> Result<(), WriteError> {
        Ok(self.0.link.ask(&Ask::Drop(self.0.name.clone()), self.0.deadline()).await.map(drop)?)
    }

    /// Adds the edits to a transaction, converted to the table's shape, which must have all their fields.
    pub fn edit(&self, tx: &RemoteTx, edits: &[Edit]) -> Result<(), TxError> {
        self.add_edits(tx, edits, true)
    }

    fn add_edits(&self, tx: &RemoteTx, edits: &[Edit], is_copy: bool) -> Result<(), TxError> {
        let opened = tx.enter(self.0.clone())?.opened();
        let Shape { def, layout } = &opened.shape;
        let table = opened.known.id;
        let mut ops = Vec::with_capacity(edits.len());
        let mut served = layout;
        for edit in edits {
            let (Edit::Put(row) | Edit::Delete(row)) = edit;
            let theirs = &row.shape.layout;
            if !(Arc::ptr_eq(served, theirs) || layout.encodes_as(theirs) || layout.serves(theirs)) {
                return Err(not_applicable(
                    def,
                    "it has another shape on this shard; make the same change on all shards",
                )
                .into());
            }
            served = theirs;
            let key =
                Bytes::copy_from_slice(partition_of(def, def.key.len(), &row.place).unwrap_or(&row.place));
            let value = || match layout.encodes_as(&row.shape.layout) {
                true => Ok(row.record.clone()),
                false => layout.written(&row.record, &row.shape.layout, None).map(Bytes::from),
            };
            ops.push(match edit {
                Edit::Put(_) => Op::Put { table, key, value: value()? },
                Edit::Delete(_) if def.kind == TableKind::Bag => {
                    Op::DeleteObject { table, key, value: value()? }
                }
                Edit::Delete(_) => Op::Delete { table, key },
            });
        }
        tx.extend(ops, is_copy);
        Ok(())
    }

    /// The records whose keys begin so, and their changes while the fence holds.
    ///
    /// # Cancel safety
    /// Safe: dropping the future changes nothing.
    pub async fn subscribe<R: Record>(
        self,
        prefix: &[u8],
    ) -> Result<(Vec<R>, RemoteSubscription<R>), SubscribeError> {
        self.typed().follow(IndexBounds::prefix(prefix)).await
    }

    /// Lets a subscription continue under the fence of this table.
    pub fn refence<R>(self, subscription: &mut RemoteSubscription<R>) {
        subscription.source.fence = self.0.fence;
    }
}

impl UntypedTable for RawTable {
    fn shape(&self) -> Shape {
        self.0.opened().shape.clone()
    }

    fn page(&self, selection: Selection, after: Option<Vec<u8>>) -> BoxFuture<'_, Result<Rows, ReadError>> {
        Box::pin(async move { Ok(self.page_and_position(selection, after).await?.0) })
    }

    fn count(&self, selection: Selection) -> BoxFuture<'_, Result<u64, ReadError>> {
        Box::pin(async move {
            match selection.slots {
                Some(_) => Ok(self.tally(selection).await?.records),
                // The node knows the length of its part.
                None => Ok(self.0.count(selection).await?),
            }
        })
    }

    fn write(&self, writes: Writes) -> BoxFuture<'_, Result<u64, WriteError>> {
        match writes {
            Writes::Put(shape, records) => Box::pin(self.put(shape, records, false)),
            Writes::Restore(shape, records) => Box::pin(self.put(shape, records, true)),
            Writes::Delete(keys) => Box::pin(self.delete(keys)),
            Writes::DeleteRecords(shape, records) => Box::pin(self.delete_records(shape, records)),
        }
    }
}

fn deleted(results: &[OpResult]) -> u64 {
    results.iter().map(|result| if let OpResult::Count(count) = result { *count } else { 0 }).sum()
}

/// A read through a captured handle of a sharded table joins the transaction if the read stays within this partition.
pub fn set_partition(tx: &RemoteTx, key: &Bytes) {
    tx.partition.get_or_init(|| key.clone());
}

/// The same table for the router, which may read it while a transaction's closure runs.
pub fn for_routing<R: Record>(table: &RemoteTable<R>) -> RemoteTable<R> {
    let mut source = table.source.clone();
    source.is_routing = true;
    RemoteTable::new(source)
}
