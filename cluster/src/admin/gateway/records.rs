//! Records as JSON, with their versions.

use std::sync::Arc;

use bytes::Bytes;
use serde_json::Value;
use tabularaft_schema::{Layout, Table, TableId, TableKind, TableName, read_json};
use tabularaft_store::{OpResult, View};

use super::session::Session;
use crate::admin::auth::audit::role_to_read;
use crate::admin::auth::caller::TokenRole;
use crate::admin::auth::tokens;
use crate::admin::handlers::records::{self, ReadRecords};
use crate::admin::handlers::response::{no_table, replica};
use crate::admin::protocol::error::AdminError;
use crate::admin::protocol::{ReadMode, ScanRequest, TableRef, WatchRecords, WatchScope};
use crate::admin::state::HeldScan;
use crate::base::runtime;
use crate::data::events::ClusterPosition;
use crate::engine::error::WriteError;
use crate::engine::write::{Guard, Op, Rejection, Request};

/// Which records are meant. Keys are text, as on the command line.
#[derive(Clone, Debug, Default)]
pub struct KeyRange {
    /// Only those of this key.
    pub key: Option<String>,
    /// Only keys that begin with this.
    pub prefix: Option<String>,
    /// The first key.
    pub from: Option<String>,
    /// The key after the last one.
    pub to: Option<String>,
}

/// One page of a scan. The node keeps nothing between two pages, so any node can serve the next one, from its newest view.
#[derive(Clone, Debug)]
pub struct RecordQuery {
    /// Which records.
    pub keys: KeyRange,
    /// From the last key to the first.
    pub reverse: bool,
    /// At most this many.
    pub limit: u32,
    /// The [`RecordPage::next`] of the page before.
    pub after: Option<Vec<u8>>,
    /// How fresh the page must be.
    pub read: ReadMode,
}

/// The answer to a [`RecordQuery`].
#[derive(Debug)]
pub struct RecordPage {
    /// In the order of their keys.
    pub records: Vec<VersionedRecord>,
    /// Present if more records follow.
    pub next: Option<Vec<u8>>,
    /// The position of the view that was read.
    pub position: ClusterPosition,
    /// The table that had the name in that view.
    pub table: TableId,
}

/// One record.
#[derive(Debug)]
pub struct VersionedRecord {
    /// Its key.
    pub key: Value,
    /// All its fields.
    pub record: Value,
    /// Its version.
    pub version: u64,
}

/// The outcome of a write.
#[derive(Debug)]
pub enum Changed {
    /// The record was written with this version.
    Written(u64),
    /// This many records were deleted.
    Deleted(u64),
    /// Nothing was changed, because the record has this version; 0: there is none.
    VersionDiffers(u64),
}

struct OpenTable {
    table: Arc<Table>,
    layout: Arc<Layout>,
    reference: TableRef,
}

impl OpenTable {
    fn of(view: &View, name: &TableName) -> Result<Self, AdminError> {
        let table = view.schema().table(name.as_str()).cloned().ok_or_else(|| no_table(name))?;
        Ok(Self {
            layout: view.schema().layout(&table),
            reference: TableRef { name: name.clone(), id: table.id },
            table,
        })
    }

    fn key(&self, text: &str) -> Result<Bytes, AdminError> {
        Ok(self.layout.parse_key(&self.table.def, text).map_err(AdminError::invalid)?.into_bytes().into())
    }

    fn prefix(&self, text: &str) -> Result<Bytes, AdminError> {
        Ok(self.layout.key_prefix(&self.table.def, text).map_err(AdminError::invalid)?.into_bytes().into())
    }

    fn shown(&self, (record, version): (Bytes, u64)) -> Result<VersionedRecord, AdminError> {
        let key = self.table.def.key_of_record(&record).map_err(AdminError::internal)?;
        let key = self.layout.key_to_json(&self.table.def, key.as_bytes()).map_err(AdminError::internal)?;
        Ok(VersionedRecord {
            key,
            record: self.layout.to_json(&record).map_err(AdminError::internal)?,
            version,
        })
    }

    fn put(&self, key: &Bytes, json: &[u8]) -> Result<Op, AdminError> {
        let json =
            read_json(json).map_err(|error| AdminError::invalid(format!("the body is not JSON: {error}")))?;
        let record = self.layout.for_json(&self.table.def).from_json(&json).map_err(AdminError::invalid)?;
        match records::put(&self.table.def, &self.reference, record.into())? {
            Op::Put { key: own, .. } if own != key => {
                Err(AdminError::invalid("the key in the path differs from the key fields of the record"))
            }
            put => Ok(put),
        }
    }
}

impl Session {
    /// Reads one page.
    ///
    /// # Cancel safety
    /// Safe: dropping the future changes nothing.
    pub async fn read(&self, name: TableName, query: RecordQuery) -> Result<RecordPage, AdminError> {
        let replica = replica(&self.node)?;
        records::wait(&self.node, &replica, query.read).await?;
        let view = replica.store.view();
        let table = OpenTable::of(&view, &name)?;
        self.caller.require(role_to_read(&self.node, Some(&table.reference)))?;
        let RecordQuery { keys, reverse, limit, after, read } = query;
        let key = |text: Option<String>| text.map(|text| table.key(&text)).transpose();
        let (only, from, to) = (key(keys.key)?, key(keys.from)?, key(keys.to)?);
        let (prefix, filters) = (keys.prefix.map(|text| table.prefix(&text)).transpose()?, Vec::new());
        let scan = ScanRequest {
            table: table.reference.clone(),
            from,
            to,
            prefix,
            filters,
            reverse,
            limit,
            after: None,
            read,
        };
        let page = runtime::blocking(move || {
            let position = ClusterPosition::new(view.system(), view.applied());
            let ReadRecords { records, more_after } =
                HeldScan::begin(view).read(&scan, &[], only.map(Vec::from), after.as_deref(), false)?;
            let records = records.into_iter().map(|record| table.shown(record)).collect::<Result<_, _>>()?;
            Ok(RecordPage { records, next: more_after, position, table: table.table.id })
        });
        page.await.map_err(AdminError::internal)?
    }

    /// Writes a record that is given as JSON, or without one deletes those of the key. With `version`, only if the present
    /// record has it; 0: only if there is none.
    ///
    /// # Cancel safety
    /// If the future is dropped the write may happen all the same.
    pub async fn write(
        &self,
        name: &TableName,
        key: &str,
        json: Option<Bytes>,
        version: Option<u64>,
    ) -> Result<Changed, AdminError> {
        tokens::authorize(&self.node, &self.caller, TokenRole::Write).await?;
        let table = OpenTable::of(&replica(&self.node)?.store.view(), name)?;
        let (id, def, key) = (table.table.id, Arc::clone(&table.table.def), table.key(key)?);
        if version.is_some() && def.kind == TableKind::Bag {
            return Err(AdminError::invalid(format!(
                "table {name} is a bag, whose keys have no versions; leave the condition out"
            )));
        }
        let guards =
            Vec::from_iter(version.map(|version| Guard::Version { table: id, key: key.clone(), version }));
        let deletes = json.is_none();
        let op = match json {
            Some(json) => {
                runtime::blocking(move || table.put(&key, &json)).await.map_err(AdminError::internal)??
            }
            None => Op::Delete { table: id, key },
        };
        let request = Request { guards, ..Request::one(op) }.with_record_version(id, def.shape.version);
        let number = match self.node.write(request, runtime::after(self.node.config.write_timeout())).await {
            Ok(committed) => match committed.results.first() {
                Some(OpResult::Version(number) | OpResult::Count(number)) => *number,
                _ => 0,
            },
            Err(WriteError::Rejected(Rejection::VersionDiffers { found, .. })) => {
                return Ok(Changed::VersionDiffers(found));
            }
            Err(error) => return Err(error.into()),
        };
        Ok(if deletes { Changed::Deleted(number) } else { Changed::Written(number) })
    }

    /// The table, and what a watch of these records asks for. It takes a key or a prefix.
    pub fn watch_scope(
        &self,
        name: &TableName,
        keys: &KeyRange,
    ) -> Result<(TableId, WatchScope), AdminError> {
        let table = OpenTable::of(&replica(&self.node)?.store.view(), name)?;
        let records = match (&keys.key, &keys.prefix) {
            (Some(_), Some(_)) => {
                return Err(AdminError::invalid("a watch takes a key or a prefix, not both"));
            }
            (Some(key), None) => WatchRecords::Key(table.key(key)?),
            (None, Some(prefix)) => WatchRecords::Prefix(table.prefix(prefix)?),
            (None, None) => WatchRecords::All,
        };
        Ok((table.table.id, WatchScope::Table { table: table.reference, records }))
    }
}
