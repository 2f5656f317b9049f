//! Records by administrative request: put, get, delete, and scans over one held view.

use std::ops::{Bound, RangeBounds};
use std::sync::{Arc, OnceLock};

use bytes::Bytes;
use serde::{Deserialize, Serialize};
use tabularaft_schema::{TableDef, TableKind};
use tabularaft_store::{IndexBounds, KeyBounds, TableView, View};

use super::response::{no_table, replica, same_table, written};
use crate::admin::protocol::error::reshaped;
use crate::admin::protocol::{
    AdminReply, AdminResult, BATCH_RECORDS_MAX, Comparison, Cursor, PAGE_BYTES_MAX, PAGE_RECORDS_MAX, Page,
    ReadMode, ScanPlan, ScanRequest, TableRef,
};
use crate::admin::state::{HeldScan, SCANS_MAX};
use crate::admin::{AdminError, RecordFilter};
use crate::base::runtime;
use crate::data::query::key_order::{Candidates, Found, directed, stored_at};
use crate::engine::replica::Replica;
use crate::engine::write::{Op, Request};
use crate::node::shared::NodeShared;

/// The most records that are read for one page, however few pass the filter: the page must arrive before its
/// caller times out.
const LOOKED_AT_MAX: usize = 200_000;

fn check_count(count: usize) -> Result<(), AdminError> {
    match count <= BATCH_RECORDS_MAX {
        true => Ok(()),
        false => Err(AdminError::invalid(format!(
            "{count} records in one request, at most {BATCH_RECORDS_MAX} are allowed"
        ))),
    }
}

/// `version` is that of the shape for which the records are encoded, if the client says it.
pub(crate) async fn put_many(
    node: &Arc<NodeShared>,
    table: &TableRef,
    version: Option<u32>,
    records: Vec<Bytes>,
) -> AdminResult {
    check_count(records.len())?;
    let replica = replica(node)?;
    let found = same_table(&replica, table)?;
    if version.is_some_and(|version| version != found.def.shape.version) {
        return Err(AdminError::not_ready(reshaped(&table.name)));
    }
    let ops =
        records.into_iter().map(|record| put(&found.def, table, record)).collect::<Result<Vec<_>, _>>()?;
    let written = ops.len() as u64;
    // A transaction, because single results would keep each record's version in the log and in the exactly-once
    // window, and no caller needs them.
    let request = Request::transaction(Vec::new(), ops, None);
    let request = request.with_record_version(found.id, found.def.shape.version);
    let committed = node.write(request, runtime::after(node.config.write_timeout())).await?;
    Ok(AdminReply::Written { records: written, log_index: committed.index.0 })
}

pub(crate) fn put(def: &TableDef, table: &TableRef, record: Bytes) -> Result<Op, AdminError> {
    def.check_record(&record)
        .map_err(|error| AdminError::invalid(format!("table {}: {error}", table.name)))?;
    let key = def.key_of_record(&record).map_err(AdminError::invalid)?;
    Ok(Op::Put { table: table.id, key: key.into_bytes().into(), value: record })
}

pub(crate) async fn delete(node: &Arc<NodeShared>, table: &TableRef, keys: Vec<Bytes>) -> AdminResult {
    check_count(keys.len())?;
    same_table(&*replica(node)?, table)?;
    let ops = keys.into_iter().map(|key| Op::Delete { table: table.id, key }).collect();
    let request = Request { silent: false, ..Request::transaction(Vec::new(), ops, None) };
    Ok(written(&node.write(request, runtime::after(node.config.write_timeout())).await?))
}

pub(crate) async fn get(
    node: &Arc<NodeShared>,
    table: &TableRef,
    key: &Bytes,
    read: ReadMode,
) -> AdminResult {
    let replica = replica(node)?;
    wait(node, &replica, read).await?;
    let view = replica.store.view();
    let copy = copy(&view, table)?;
    if copy.def().kind == TableKind::Bag {
        // The records of a key may not fit into one message, so they are returned in pages.
        return scan(node, ScanRequest::of_key(table.clone(), key.clone(), ReadMode::Local), Vec::new())
            .await;
    }
    let records = copy.get_all(key).map_err(AdminError::not_ready)?;
    let bytes = |record| copy.record_bytes(record).map(|record| Bytes::copy_from_slice(&record));
    let records = records.iter().map(bytes).collect::<Result<_, _>>();
    let records = records.map_err(AdminError::internal)?;
    Ok(AdminReply::Page(Page { records, next: None, log_index: view.applied_index().0 }))
}

/// For a linearizable read: waits until this node has applied everything that was acknowledged before.
pub(crate) async fn wait(node: &NodeShared, replica: &Replica, read: ReadMode) -> Result<(), AdminError> {
    if read == ReadMode::Local {
        return Ok(());
    }
    let Some(read_index) = replica.read_index() else {
        return Err(AdminError::not_ready("this node is excluded from Raft; a local read is still possible"));
    };
    read_index.wait(runtime::after(node.config.write_timeout())).await?;
    Ok(())
}

pub(crate) fn copy<'a>(view: &'a View, table: &TableRef) -> Result<&'a Arc<TableView>, AdminError> {
    loaded_copy(view, table, "ask another node, or make one with `store-admin copy-table`")
}

/// This node's copy of the table, if it is loaded. `way_out` is the advice if the node holds none.
pub(super) fn loaded_copy<'a>(
    view: &'a View,
    table: &TableRef,
    way_out: &str,
) -> Result<&'a Arc<TableView>, AdminError> {
    match view.table(table.id) {
        Some(copy) if copy.is_ready() => Ok(copy),
        Some(_) => {
            Err(AdminError::not_ready(format!("the copy of table {} is still being loaded", table.name)))
        }
        None if view.schema().table_by_id(table.id).is_some() => {
            Err(AdminError::refused(format!("this node holds no copy of table {}; {way_out}", table.name)))
        }
        None => Err(no_table(&table.name)),
    }
}

/// Where a page ended: the held view, and the last storage key.
#[derive(Serialize, Deserialize)]
struct ScanCursor {
    view: u64,
    key: Vec<u8>,
}

pub(crate) async fn scan(
    node: &Arc<NodeShared>,
    scan: ScanRequest,
    comparisons: Vec<Comparison>,
) -> AdminResult {
    let replica = replica(node)?;
    let resumed = scan.after.as_ref().map(|cursor| resume(node, cursor)).transpose()?;
    if resumed.is_none() {
        wait(node, &replica, scan.read).await?;
    }
    let inner = Arc::clone(node);
    let page = runtime::blocking(move || match resumed {
        Some((held, resumed_at)) => page(&inner, &held, Some(resumed_at), &scan, &comparisons),
        None => page(&inner, &Arc::new(HeldScan::begin(replica.store.view())), None, &scan, &comparisons),
    });
    page.await.map_err(AdminError::internal)?.map(AdminReply::Page)
}

/// Ends the scan of this first page if it takes one of the views that are kept for administrators.
pub(crate) fn leave_room_for_administrators(node: &NodeShared, first: &Page) -> Result<(), AdminError> {
    let Some(cursor) = first.next.as_ref().filter(|_| node.admin.scans.count() > SCANS_MAX / 2) else {
        return Ok(());
    };
    node.admin.scans.close(resume(node, cursor)?.1.view);
    Err(too_many_scans())
}

fn too_many_scans() -> AdminError {
    AdminError::not_ready("too many scans are open on this node; try again later")
}

fn resume(node: &NodeShared, cursor: &Cursor) -> Result<(Arc<HeldScan>, ScanCursor), AdminError> {
    let resumed_at: ScanCursor = postcard::from_bytes(&cursor.0)
        .map_err(|_| AdminError::invalid("the cursor was not issued by this node"))?;
    let gone =
        || AdminError::not_found("the node no longer holds the view of this scan; start the scan again");
    let held = node.admin.scans.get(resumed_at.view).ok_or_else(gone)?;
    Ok((held, resumed_at))
}

impl HeldScan {
    pub(crate) fn begin(view: Arc<View>) -> Self {
        Self { view, sorted: OnceLock::new() }
    }

    /// The records between the bounds, in the order of their storage keys or in reverse. `few` is set when at most
    /// that many records will be read and another page may never be requested.
    fn records<'a>(
        &'a self,
        copy: &'a TableView,
        bounds: KeyBounds<'a>,
        reverse: bool,
        few: Option<usize>,
    ) -> Result<Found<'a>, AdminError> {
        if copy.is_ordered() {
            return Ok(Box::new(copy.range(bounds, reverse, None)));
        }
        if few.is_some() && self.sorted.get().is_none() {
            return Ok(Box::new(copy.in_key_order(bounds, reverse, few)));
        }
        let keys = self.sorted_keys(copy, bounds)?;
        let within = |bounds: KeyBounds<'_>, key: &[u8]| RangeBounds::<[u8]>::contains(&bounds, key);
        let first = keys.partition_point(|key| !within((bounds.0, Bound::Unbounded), key));
        let end = keys.partition_point(|key| within((Bound::Unbounded, bounds.1), key));
        let keys = keys.get(first..end).unwrap_or_default().iter();
        Ok(directed(keys.filter_map(|key| stored_at(copy, key)), reverse))
    }

    fn sorted_keys(&self, copy: &TableView, bounds: KeyBounds<'_>) -> Result<&[Vec<u8>], AdminError> {
        if let Some(sorted) = self.sorted.get() {
            return Ok(sorted);
        }
        let keys = copy.in_key_order(bounds, false, None);
        let keys = keys.map(|stored| stored.map(|stored| stored.key().to_vec())).collect::<Result<_, _>>();
        let keys = keys.map_err(AdminError::internal)?;
        Ok(self.sorted.get_or_init(|| keys))
    }
}

fn page(
    node: &NodeShared,
    held: &Arc<HeldScan>,
    resumed_at: Option<ScanCursor>,
    scan: &ScanRequest,
    comparisons: &[Comparison],
) -> Result<Page, AdminError> {
    let (token, after) = resumed_at.map(|resumed_at| (resumed_at.view, resumed_at.key)).unzip();
    let ReadRecords { records, more_after } =
        held.read(scan, comparisons, None, after.as_deref(), token.is_some())?;
    if let Some(token) = token.filter(|_| more_after.is_none()) {
        node.admin.scans.close(token);
    }
    let records = records.into_iter().map(|(record, _)| record).collect();
    Ok(Page { records, next: next(node, held, token, more_after)?, log_index: held.view.applied_index().0 })
}

/// One page of a scan.
pub(crate) struct ReadRecords {
    /// Each with its version.
    pub(crate) records: Vec<(Bytes, u64)>,
    /// The storage key after which the next page begins.
    pub(crate) more_after: Option<Vec<u8>>,
}

impl HeldScan {
    /// A page of the scan, or of the records of one `key`. `is_resumed`: this view has served a page before.
    pub(crate) fn read(
        &self,
        scan: &ScanRequest,
        comparisons: &[Comparison],
        key: Option<Vec<u8>>,
        after: Option<&[u8]>,
        is_resumed: bool,
    ) -> Result<ReadRecords, AdminError> {
        let copy = copy(&self.view, &scan.table)?;
        let filter = RecordFilter::new(copy.def(), copy.layout(), &scan.filters, comparisons)?;
        let limit = scan.limit.clamp(1, PAGE_RECORDS_MAX) as usize;
        let candidates = key.map_or_else(|| filter.plan(copy).candidates, Candidates::Key);
        let mut within = bounds(scan, after);
        if let Candidates::KeyRange(range) = &candidates {
            within = within.and(range.clone());
        }
        // For a set in memory the first page sorts no more than it returns: most scans have no second page.
        let few = (!is_resumed && scan.filters.is_empty() && comparisons.is_empty()).then_some(limit + 1);
        let found = match candidates.look_up(copy, &within, scan.reverse).map_err(AdminError::internal)? {
            Some(found) => found,
            None => self.records(copy, within.as_bytes(), scan.reverse, few)?,
        };
        let mut records = Vec::new();
        let mut bytes = 0;
        let mut last = None;
        for (looked_at, stored) in found.enumerate() {
            let stored = stored.map_err(AdminError::internal)?;
            if records.len() >= limit || bytes >= PAGE_BYTES_MAX || looked_at >= LOOKED_AT_MAX {
                return Ok(ReadRecords { records, more_after: last });
            }
            last = Some(stored.key().to_vec());
            let record = copy.record_bytes(&stored).map_err(AdminError::internal)?;
            if filter.passes(copy.def(), &record) {
                bytes += record.len();
                records.push((Bytes::copy_from_slice(&record), stored.version()));
            }
        }
        Ok(ReadRecords { records, more_after: None })
    }
}

pub(crate) async fn explain(
    node: &NodeShared,
    scan: ScanRequest,
    comparisons: Vec<Comparison>,
) -> AdminResult {
    let view = replica(node)?.store.view();
    let planned = runtime::blocking(move || {
        let copy = copy(&view, &scan.table)?;
        let chosen = RecordFilter::new(copy.def(), copy.layout(), &scan.filters, &comparisons)?.plan(copy);
        let plan = ScanPlan { by_key: false, index: None, records: chosen.count, exact: chosen.is_exact };
        Ok(AdminReply::Plan(match chosen.candidates {
            Candidates::Key(key) => {
                let records = copy.get_all(&key).map_err(AdminError::internal)?.len() as u64;
                ScanPlan { by_key: true, records, ..plan }
            }
            Candidates::KeyRange(_) => ScanPlan { by_key: true, ..plan },
            Candidates::Value(index, _) | Candidates::Values(index, _) => {
                ScanPlan { index: Some(index.def().name.clone()), ..plan }
            }
            Candidates::All => plan,
        }))
    });
    planned.await.map_err(AdminError::internal)?
}

fn next(
    node: &NodeShared,
    held: &Arc<HeldScan>,
    token: Option<u64>,
    last: Option<Vec<u8>>,
) -> Result<Option<Cursor>, AdminError> {
    let Some(key) = last else { return Ok(None) };
    let view = token.or_else(|| node.admin.scans.hold(Arc::clone(held))).ok_or_else(too_many_scans)?;
    let bytes = postcard::to_stdvec(&ScanCursor { view, key }).map_err(AdminError::internal)?;
    Ok(Some(Cursor(bytes.into())))
}

/// The tightest bounds of the range, the prefix and the place where the last page ended.
fn bounds(scan: &ScanRequest, after: Option<&[u8]>) -> IndexBounds {
    let range = IndexBounds {
        low: scan.from.as_ref().map_or(Bound::Unbounded, |from| Bound::Included(from.to_vec())),
        high: scan.to.as_ref().map_or(Bound::Unbounded, |to| Bound::Excluded(to.to_vec())),
    };
    let mut bounds = range.and(scan.prefix.as_deref().map_or(IndexBounds::ALL, IndexBounds::prefix));
    match after {
        Some(after) if scan.reverse => bounds.high = Bound::Excluded(after.to_vec()),
        Some(after) => bounds.low = Bound::Excluded(after.to_vec()),
        None => {}
    }
    bounds
}
