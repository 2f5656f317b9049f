//! Pages of records and of changes, as JSON text.

use std::ops::Bound;
use std::time::Duration;

use tabularaft_engine::base::budget::{Part, Share};
use tabularaft_engine::error::ReadError;
use tabularaft_schema::__private::Integers;
use tabularaft_schema::{FieldType, TableId, TableName};
use tabularaft_store::{IndexBounds, IndexReadError, IndexView, StoreError, TableView, View};

use super::open_table::OpenTable;
use super::session::Session;
use crate::admin::auth::tokens::{check_watched, role_to_read};
use crate::admin::handlers::response::replica;
use crate::admin::handlers::server::await_restart;
use crate::admin::handlers::watch::Form;
use crate::admin::handlers::{records, watch_elsewhere};
use crate::admin::protocol::error::AdminError;
use crate::admin::protocol::{
    PAGE_BYTES_MAX, ReadMode, WatchPage, WatchRecords, WatchRequest, WatchScope, WatchedKind,
};
use crate::data::events::ClusterPosition;
use crate::data::indexes::value_range::{ValueRange, WantedEntries};
use crate::data::paging::{PageLimits, Paged, Pager, Resume, place_after};
use crate::data::transaction::Reading;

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
    /// As [`Session::record_form`], in that view.
    pub record_form: Option<u32>,
}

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
        let mut admitted = self.admit_read(name).await?;
        let replica = replica(&self.node)?;
        records::wait(&self.node, &replica, query.read).await?;
        loop {
            let view = replica.store.view();
            let table = OpenTable::of(self, &view, name, role_to_read(name))?;
            let (query, now) = (query.clone(), self.node.time());
            let reading =
                self.node.transport.budget.work(Part::Pages, move || page(&view, &table, &query, now));
            let page = reading.await.map_err(AdminError::internal)??;
            let bytes = page.records.len();
            if admitted.try_hold(bytes) {
                return Ok((page, admitted.into_share()));
            }
            // Only now is the size known. The page is read again when there is room for it, and for some growth.
            drop(page);
            admitted.wait_for_room(&self.node, bytes).await?;
        }
    }

    /// Tells the forms of a table's records apart: a new record version changes what a record shows, but not the record's own
    /// version. `None` for record version 1.
    pub fn record_form(&self, name: &TableName) -> Option<u32> {
        record_form(
            &OpenTable::of(self, &replica(&self.node).ok()?.store.view(), name, role_to_read(name)).ok()?,
        )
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

fn record_form(table: &OpenTable) -> Option<u32> {
    // The record version would not do: a contraction keeps it, and after a rollback it may come again with other fields.
    let fields = || serde_json::to_vec(table.layout.fields()).unwrap_or_default();
    (table.def.shape.version > 1).then(|| crc32c::crc32c(&fields()))
}

fn page(
    view: &View,
    table: &OpenTable,
    query: &RecordQuery,
    now: Duration,
) -> Result<RecordPage, AdminError> {
    let copy = records::copy(view, &table.reference)?;
    let index = query.index.as_deref().map(|name| open_index(copy, name)).transpose()?;
    let wanted = match index {
        Some(index) => wanted_entries(index, &query.keys)?,
        None => WantedEntries::within(key_bounds(table, &query.keys)?),
    };
    let Paged { records, next } =
        find(Reading::at(copy, || now), index, &wanted, query).map_err(|error| match error {
            ReadError::Cursor => AdminError::invalid(error),
            other => AdminError::internal(other),
        })?;

    let mut page = RecordPage {
        records: String::new(),
        versions: Vec::new(),
        next,
        position: ClusterPosition::new(view.system(), view.applied()),
        table: table.reference.id,
        record_form: record_form(table),
    };
    let mut last: &[u8] = &[];
    for (place, found) in &records {
        if page.records.len() >= PAGE_TEXT_BYTES_MAX {
            page.next = Some(place_after(copy.def(), last, Some(place), query.reverse));
            break;
        }
        let version = copy.get_with(&found.storage_key, |row| row.version()).map_err(AdminError::internal)?;
        page.add(table, &found.record, version.unwrap_or_default(), query.integers)?;
        last = place;
    }
    Ok(page)
}

/// The bounds are those of the index, or else of the storage keys.
fn find(
    reading: Reading<'_>,
    index: Option<&IndexView>,
    wanted: &WantedEntries,
    query: &RecordQuery,
) -> Result<Paged, ReadError> {
    let (copy, bounds) = (reading.copy, wanted.bounds.clone());
    let value_type = index.and_then(IndexView::value_type);
    let resume = query.after.as_ref().map(|after| Resume::parse(copy, value_type, after, query.reverse));
    let limits = PageLimits::of_request(query.limit as usize, PAGE_BYTES_MAX);
    let mut pager = Pager::new(reading, limits, query.reverse, resume.transpose()?);

    match index {
        Some(index) => pager.read_index(index, bounds, wanted, &|_, _| Ok(true))?,
        None => pager.read_keys(bounds, &|_, _| Ok(true))?,
    }
    Ok(pager.finish())
}

fn key_bounds(table: &OpenTable, keys: &KeyRange) -> Result<IndexBounds, AdminError> {
    let encoded =
        |text: &Option<String>| text.as_deref().map(|key| table.key(key).map(Vec::from)).transpose();
    let range = IndexBounds {
        low: encoded(&keys.from)?.map_or(Bound::Unbounded, Bound::Included),
        high: encoded(&keys.to)?.map_or(Bound::Unbounded, Bound::Excluded),
    };
    // No whole key is the beginning of another.
    let prefixes = [
        encoded(&keys.key)?,
        keys.prefix.as_deref().map(|prefix| table.prefix(prefix).map(Vec::from)).transpose()?,
    ];
    let bounds =
        prefixes.iter().flatten().fold(range, |bounds, prefix| bounds.and(IndexBounds::prefix(prefix)));
    let Some(key) = keys.key.as_ref().filter(|_| !table.is_bag()) else { return Ok(bounds) };

    // With these bounds a set in memory looks the key up, and does not scan.
    let key = Vec::from(table.key(key)?);
    Ok(bounds.and(IndexBounds { low: Bound::Included(key.clone()), high: Bound::Included(key) }))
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

fn open_index<'v>(copy: &'v TableView, name: &str) -> Result<&'v IndexView, AdminError> {
    copy.index(name).map_err(|error| match error {
        StoreError::Index(error @ IndexReadError::NoSuchIndex { .. }) => AdminError::invalid(error),
        StoreError::Index(error @ IndexReadError::Building { .. }) => AdminError::not_ready(error),
        other => AdminError::refused(other),
    })
}

fn wanted_entries(index: &IndexView, values: &KeyRange) -> Result<WantedEntries, AdminError> {
    let invalid = |why: &str| AdminError::invalid(format!("index {}: {why}", index.def().name));
    let keys = index.keys().ok_or_else(|| invalid("this node cannot compute its values"))?;
    let parsed =
        |text: Option<&str>| text.map(|text| keys.parse(text).map_err(|why| invalid(&why))).transpose();
    let is_list = |prefix: &&str| {
        keys.parts().len() > 1 && serde_json::from_str::<Vec<serde::de::IgnoredAny>>(prefix).is_ok()
    };

    let mut wanted = WantedEntries::ALL;
    if let Some(prefix) = values.prefix.as_deref().filter(|prefix| !is_list(prefix)) {
        let text = keys.parts().first().filter(|first| first.required().stored() == FieldType::String);
        let start = text.and_then(|first| first.stored().key_prefix_of_text(prefix));
        let start = start.ok_or_else(|| invalid("only text has a prefix; use value, from or to"))?;
        wanted.bounds = IndexBounds::prefix(&keys.bound(start));
    }

    let between = ValueRange {
        low: parsed(values.from.as_deref())?.map_or(Bound::Unbounded, Bound::Included),
        high: parsed(values.to.as_deref())?.map_or(Bound::Unbounded, Bound::Excluded),
    };
    let equal = [parsed(values.key.as_deref())?, parsed(values.prefix.as_deref().filter(is_list))?];
    let mut ranges = equal.into_iter().flatten().map(ValueRange::only).chain([between]);
    ranges
        .try_fold(wanted, |wanted, range| wanted.and(keys, range))
        .ok_or_else(|| invalid("a value is of another type"))
}
