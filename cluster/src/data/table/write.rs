//! Writes of single records of a typed table.

use tabularaft_engine::base::runtime::Boxed;
use tabularaft_engine::error::{ReadError, RemoteError, WriteError};
use tabularaft_engine::write::{Committed, Rejection, Request};
use tabularaft_schema::{KeyFor, Layout, Record, TableDef, TableId};
use tabularaft_store::OpResult;

use super::lookup::TableLookup;
pub(crate) use super::requests::{bytes, parts};
use super::sender::TableSender;
use super::{Table, requests};
use crate::node::call_span::CallSpan;
use crate::node::example::example;

/// # Conditional writes and deletions
impl<R: Record> Table<R> {
    /// Inserts the record, and fails if its key is taken. In a transaction, use
    /// [`TxTable::insert_new`](crate::TxTable::insert_new) for that.
    ///
    #[doc = example!(
        r#"let taken = users.insert_new(&User { id: 1, name: "bob".into(), visits: 0 }).await;"#
        "assert!(taken.is_err());"
    )]
    ///
    /// # Errors
    ///
    /// [`Rejection::KeyExists`](crate::Rejection::KeyExists) if the key is taken; else as [`Table::insert`].
    ///
    /// # Cancel safety
    ///
    /// A write whose future is dropped may or may not happen, but never twice.
    pub async fn insert_new(&self, record: &R) -> Result<u64, WriteError> {
        self.write(requests::insert_new(record)).await.map(version)
    }

    /// Replaces the record if its version is still `expected` (0: if there is none). Returns the new version.
    ///
    #[doc = example!(
        "let read = users.get_versioned(1)?.unwrap();"
        r#"let renamed = User { id: 1, name: "anna".into(), visits: 0 };"#
        "users.compare_and_swap(read.version, &renamed).await?;"
        "assert!(users.compare_and_swap(read.version, &renamed).await.is_err());"
    )]
    ///
    /// # Errors
    ///
    /// [`Rejection::VersionDiffers`](crate::Rejection::VersionDiffers) with the version found; else as
    /// [`Table::insert`]. A bag is refused, because its keys have no versions.
    ///
    /// # Cancel safety
    ///
    /// A write whose future is dropped may or may not happen, but never twice.
    pub async fn compare_and_swap(&self, expected: u64, record: &R) -> Result<u64, WriteError> {
        self.write(requests::compare_and_swap(expected, record)).await.map(version)
    }

    /// Deletes the record under the key if its version is still `expected`.
    ///
    /// # Errors
    ///
    /// As [`Table::compare_and_swap`].
    ///
    /// # Cancel safety
    ///
    /// A write whose future is dropped may or may not happen, but never twice.
    pub async fn compare_and_delete(
        &self,
        expected: u64,
        key: impl KeyFor<R::Key>,
    ) -> Result<u64, WriteError> {
        self.write(requests::compare_and_delete::<R>(expected, key.to_key())).await.map(count)
    }

    /// Deletes exactly this record, of a bag or a set. Returns whether it was there.
    ///
    /// # Errors
    ///
    /// As [`Table::insert`].
    ///
    /// # Cancel safety
    ///
    /// A write whose future is dropped may or may not happen, but never twice.
    pub async fn delete_object(&self, record: &R) -> Result<bool, WriteError> {
        Ok(count(self.write(requests::delete_object(record)).await?) > 0)
    }

    /// Deletes every record. Returns how many there were.
    ///
    /// # Errors
    ///
    /// As [`Table::insert`].
    ///
    /// # Cancel safety
    ///
    /// A write whose future is dropped may or may not happen, but never twice.
    pub async fn clear(&self) -> Result<u64, WriteError> {
        self.write(Ok(requests::clear())).await.map(count)
    }

    /// A call that consists of one request.
    pub(super) fn write(
        &self,
        request: Result<impl FnOnce(TableId) -> Request, WriteError>,
    ) -> Boxed<'_, Result<Committed, WriteError>> {
        let addressed = request.and_then(|request| self.target().map(|target| (request(target.id), target)));
        self.sender().send(addressed, CallSpan::write(self.name()))
    }

    /// One request of a longer call. Its records are encoded as the record type encodes them.
    pub(super) fn send(&self, request: Request, target: Target) -> Boxed<'_, Result<Committed, WriteError>> {
        self.sender().send(Ok((request, target)), CallSpan::none())
    }

    pub(super) fn sender(&self) -> TableSender<'_> {
        let Self { node, own, guards, durability, timeout, .. } = self;
        TableSender { node, own, guards, durability: *durability, timeout: *timeout }
    }

    pub(super) fn target(&self) -> Result<Target, WriteError> {
        self.lookup().target()
    }
}

impl TableLookup<'_> {
    /// The table as the newest view has it.
    pub(super) fn target(&self) -> Result<Target, WriteError> {
        self.with_table(|id, def, layout| Target {
            id,
            version: def.shape.version,
            names_layout: !layout.encodes_as(&self.own.layout),
        })
    }

    pub(super) fn with_table<T>(
        &self,
        read: impl FnOnce(TableId, &TableDef, &Layout) -> T,
    ) -> Result<T, WriteError> {
        let replica = self.node.replica_guard();
        let view = replica.as_ref().ok_or_else(|| self.node.write_error_without_replica())?.store.read();
        if let Some(copy) = self.known_copy(&view) {
            return Ok(read(copy.id(), copy.def(), copy.layout()));
        }
        let table = self.find(&view).map_err(write_error)?;
        Ok(read(table.id, &table.def, &view.schema().layout(table)))
    }
}

/// The table that a request is for.
#[derive(Debug, Clone, Copy)]
pub(super) struct Target {
    pub(super) id: TableId,
    /// The version of its stored records.
    pub(super) version: u32,
    /// Whether the request carries the layout of the record type, so that the leader converts or checks its records.
    pub(super) names_layout: bool,
}

/// Why a write has not happened, if a read has failed on its way.
pub(crate) fn write_error(error: ReadError) -> WriteError {
    match error {
        ReadError::NoSuchTable(name) => WriteError::NoSuchTable(name),
        ReadError::Definition { table, differences } => WriteError::Definition { table, differences },
        ReadError::Record(error) => WriteError::Record(error),
        ReadError::Refused(rejection) => WriteError::Rejected(rejection),
        ReadError::Remote(error) => WriteError::Remote(error),
        ReadError::NoLeader | ReadError::Behind { .. } => WriteError::NoLeader,
        ReadError::Stopped => WriteError::Stopped,
        ReadError::NoCluster { why } => WriteError::NoCluster { why },
        ReadError::NotMember { reason } => WriteError::NotMember { reason },
        ReadError::Unknown { why } => WriteError::Unknown { why },
        ReadError::Loading(table) => Rejection::TableLoading { table: table.to_string() }.into(),
        other if other.is_retryable() => RemoteError::Unavailable(other.to_string()).into(),
        other => WriteError::Store(other.to_string()),
    }
}

pub(crate) fn version(committed: Committed) -> u64 {
    match committed.results.first() {
        Some(OpResult::Version(version)) => *version,
        _ => 0,
    }
}

pub(crate) fn count(committed: Committed) -> u64 {
    match committed.results.first() {
        Some(OpResult::Count(count)) => *count,
        _ => 0,
    }
}
