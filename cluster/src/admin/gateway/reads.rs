//! Pages of records and of changes, as JSON text.

use std::ops::Bound;

use tabularaft_schema::__private::Integers;
use tabularaft_schema::{FieldType, TableId, TableName};
use tabularaft_store::{IndexBounds, IndexReadError, IndexView, StoreError, StoredRecord, TableView, View};

use super::open_table::OpenTable;
use super::session::Session;
use crate::admin::auth::tokens::{check_watched, role_to_read};
use crate::admin::handlers::response::{replica, room};
use crate::admin::handlers::server::await_restart;
use crate::admin::handlers::watch::Form;
use crate::admin::handlers::{records, scans, watch_elsewhere};
use crate::admin::protocol::error::AdminError;
use crate::admin::protocol::{
    PAGE_BYTES_MAX, ReadMode, WatchPage, WatchRecords, WatchRequest, WatchScope, WatchedKind,
};
use crate::base::budget::{Part, Share};
use crate::data::events::ClusterPosition;
use crate::data::query::key_order::stored_at;

/// A page also ends after the record with which its text reaches this size.
const PAGE_TEXT_BYTES_MAX: usize = 4 << 20;

/// Which records are meant. Keys, and the values of an index, are text as on the command line.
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
    /// With an index, `keys` are its values, and the records come in its order.
    pub index: Option<String>,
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
    /// The form of large integers.
    pub integers: Integers,
}

/// The answer to a [`RecordQuery`].
#[derive(Debug)]
pub struct RecordPage {
    /// The items of a JSON array: objects with `key`, `version` and `record`.
    pub records: String,
    /// Their versions.
    pub versions: Vec<u64>,
    /// Present if more records follow.
    pub next: Option<Vec<u8>>,
    /// The position of the view that was read.
    pub position: ClusterPosition,
    /// The table that had the name in that view.
    pub table: TableId,
}

/// Records, each with the value under which an index lists it.
type Listed<'v> = Box<dyn Iterator<Item = (&'v [u8], Result<StoredRecord<'v>, StoreError>)> + 'v>;

impl Session {
    /// Reads one page. The share is for its text.
    ///
    /// # Cancel safety
    /// Safe: dropping the future changes nothing.
    pub async fn read(
        &self,
        name: &TableName,
        query: RecordQuery,
    ) -> Result<(RecordPage, Share), AdminError> {
        self.require(role_to_read(name), Some(name))?;
        let replica = replica(&self.node)?;
        records::wait(&self.node, &replica, query.read).await?;
        let mut share = self.share(Part::Pages);
        loop {
            let view = replica.store.view();
            let table = OpenTable::of(self, &view, name, role_to_read(name))?;
            let query = query.clone();
            let reading = self.node.transport.budget.work(Part::Pages, move || page(&view, &table, &query));
            let page = reading.await.map_err(AdminError::internal)??;
            let bytes = page.records.len();
            if share.try_resize(bytes) {
                return Ok((page, share));
            }
            // Only now is the size known. The page is read again when there is room for it, and for some growth.
            drop(page);
            room(&self.node, &mut share, bytes + bytes / 8).await?;
        }
    }

    /// The table, and what a watch of these records asks for. It takes a key or a prefix.
    pub fn watch_scope(
        &self,
        name: &TableName,
        keys: &KeyRange,
    ) -> Result<(TableId, WatchScope), AdminError> {
        let table = OpenTable::of(self, &replica(&self.node)?.store.view(), name, role_to_read(name))?;
        let records = match (&keys.key, &keys.prefix) {
            (Some(_), Some(_)) => {
                return Err(AdminError::invalid("a watch takes a key or a prefix, not both"));
            }
            (Some(key), None) => WatchRecords::Key(table.key(key)?),
            (None, Some(prefix)) => WatchRecords::Prefix(table.prefix(prefix)?),
            (None, None) => WatchRecords::All,
        };
        Ok((table.reference.id, WatchScope::Table { table: table.reference, records }))
    }

    /// The next changes of a [`watch_scope`](Self::watch_scope). Pages are small, so that a client that does not read holds little.
    ///
    /// # Cancel safety
    /// Safe: dropping the future changes nothing.
    pub async fn watch(
        &self,
        request: &WatchRequest,
        integers: Integers,
    ) -> Result<(WatchPage, Share), AdminError> {
        await_restart(&self.node).await;
        let mut share = self.share(Part::Changes);
        let form = Form { bytes: Part::Changes.small() * 3 / 4, integers };
        let page = watch_elsewhere::page(&self.node, request, form, &mut share).await?;
        check_watched(&self.node, &self.caller, &page)?;
        // A restore fills a table under another name, and then gives it this one.
        if let WatchScope::Table { table, .. } = &request.scope
            && page.changes.iter().any(|change| {
                change.kind == WatchedKind::Created && change.table.as_ref() != Some(&table.name)
            })
        {
            return Err(AdminError::refused(format!(
                "another table has taken the name {} since that position; read it again, and watch from the position of its first page",
                table.name
            )));
        }
        Ok((page, share))
    }
}

fn page(view: &View, table: &OpenTable, query: &RecordQuery) -> Result<RecordPage, AdminError> {
    let copy = records::copy(view, &table.reference)?;
    let index = query.index.as_deref().map(|name| open_index(copy, name)).transpose()?;
    let mut bounds = match index {
        Some(index) => value_bounds(index, &query.keys)?,
        None => query
            .keys
            .bounds(|key| table.key(key).map(Vec::from), |prefix| table.prefix(prefix).map(Vec::from))?,
    };
    if let Some(after) = &query.after {
        bounds = bounds.and(IndexBounds::ALL.after(after, query.reverse));
    }
    let limit = query.limit as usize;
    let unlisted = |stored| (&[][..], stored);
    let found: Listed<'_> = match (index, &query.keys.key) {
        (Some(index), _) => Box::new(
            index
                .entries(&bounds, query.reverse)
                .filter_map(|entry| Some((entry.value(), stored_at(copy, entry.storage_key())?))),
        ),
        (None, Some(key)) if !table.is_bag() => {
            let key = table.key(key)?;
            Box::new(stored_at(copy, &key).filter(|_| bounds.contain(&key)).into_iter().map(unlisted))
        }
        (None, _) => {
            Box::new(scans::in_key_order(copy, bounds.as_bytes(), query.reverse, limit + 1).map(unlisted))
        }
    };
    let position = ClusterPosition::new(view.system(), view.applied());
    let mut page = RecordPage {
        records: String::new(),
        versions: Vec::new(),
        next: None,
        position,
        table: table.reference.id,
    };
    let mut stored_bytes = 0;
    for (value, stored) in found {
        if page.versions.len() >= limit
            || stored_bytes >= PAGE_BYTES_MAX
            || page.records.len() >= PAGE_TEXT_BYTES_MAX
        {
            return Ok(page);
        }
        let stored = stored.map_err(AdminError::internal)?;
        let record = copy.record_bytes(&stored).map_err(AdminError::internal)?;
        stored_bytes += record.len();
        page.add(table, &record, stored.version(), query.integers)?;
        page.next = Some([value, stored.key()].concat());
    }
    Ok(RecordPage { next: None, ..page })
}

impl RecordPage {
    fn add(
        &mut self,
        table: &OpenTable,
        record: &[u8],
        version: u64,
        integers: Integers,
    ) -> Result<(), AdminError> {
        let key = table.def.key_of_record(record).map_err(AdminError::internal)?;
        let key = table
            .layout
            .key_to_json_text(&table.def, key.as_bytes(), integers)
            .map_err(AdminError::internal)?;
        let record = table.layout.to_json_text(record, integers).map_err(AdminError::internal)?;
        let comma = if self.versions.is_empty() { "" } else { "," };
        self.records.extend([
            &format!(r#"{comma}{{"key":{key},"version":"{version}","record":"#),
            &record,
            "}",
        ]);
        self.versions.push(version);
        Ok(())
    }
}

impl KeyRange {
    fn bounds(
        &self,
        whole: impl Fn(&str) -> Result<Vec<u8>, AdminError>,
        start: impl Fn(&str) -> Result<Vec<u8>, AdminError>,
    ) -> Result<IndexBounds, AdminError> {
        let encoded = |text: &Option<String>| text.as_deref().map(&whole).transpose();
        let range = IndexBounds {
            low: encoded(&self.from)?.map_or(Bound::Unbounded, Bound::Included),
            high: encoded(&self.to)?.map_or(Bound::Unbounded, Bound::Excluded),
        };
        // No whole key is the beginning of another.
        let prefixes = [encoded(&self.key)?, self.prefix.as_deref().map(start).transpose()?];
        Ok(prefixes.iter().flatten().fold(range, |bounds, prefix| bounds.and(IndexBounds::prefix(prefix))))
    }
}

fn open_index<'v>(copy: &'v TableView, name: &str) -> Result<&'v IndexView, AdminError> {
    copy.index(name).map_err(|error| match error {
        StoreError::Index(error @ IndexReadError::NoSuchIndex { .. }) => AdminError::invalid(error),
        StoreError::Index(error @ IndexReadError::Building { .. }) => AdminError::not_ready(error),
        other => AdminError::refused(other),
    })
}

fn value_bounds(index: &IndexView, values: &KeyRange) -> Result<IndexBounds, AdminError> {
    let invalid = |why: &str| AdminError::invalid(format!("index {}: {why}", index.def().name));
    let keys = index.keys().ok_or_else(|| invalid("this node cannot compute its values"))?;
    let text = keys.parts().first().filter(|first| first.required().stored() == FieldType::String);
    values.bounds(
        |value| keys.parse(value).map_err(|why| invalid(&why)),
        |prefix| {
            if keys.parts().len() > 1 && serde_json::from_str::<Vec<serde::de::IgnoredAny>>(prefix).is_ok() {
                return keys.parse(prefix).map_err(|why| invalid(&why));
            }
            let start = text.and_then(|first| first.stored().key_prefix_of_text(prefix));
            start
                .map(|start| keys.bound(start))
                .ok_or_else(|| invalid("only text has a prefix; use value, from or to"))
        },
    )
}
