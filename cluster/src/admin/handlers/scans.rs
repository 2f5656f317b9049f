//! Reads by administrative request: one key, and scans over one held view.

use std::ops::{Bound, RangeBounds};
use std::sync::{Arc, OnceLock};

use bytes::Bytes;
use serde::{Deserialize, Serialize};
use tabularaft_schema::TableKind;
use tabularaft_store::{IndexBounds, KeyBounds, TableView, View};

use super::records::{copy, wait};
use super::response::{replica, room};
use crate::admin::protocol::{
    AdminReply, AdminResult, Comparison, Cursor, PAGE_BYTES_MAX, PAGE_RECORDS_MAX, Page, ReadMode, ScanPlan,
    ScanRequest, TableRef,
};
use crate::admin::state::{HeldScan, SCANS_MAX};
use crate::admin::{AdminError, RecordFilter};
use crate::base::budget::{Part, Share};

use crate::data::query::key_order::{Candidates, Found, directed, stored_at};
use crate::node::shared::NodeShared;

/// The most records that are read for one page, however few pass the filter: the page must arrive before its
/// caller times out.
const LOOKED_AT_MAX: usize = 200_000;
/// What a sorted key of the usual length takes.
const SORTED_KEY_BYTES: usize = 64;

pub(crate) async fn get(
    node: &Arc<NodeShared>,
    table: &TableRef,
    key: &Bytes,
    read: ReadMode,
    share: &mut Share,
) -> AdminResult {
    let replica = replica(node)?;
    wait(node, &replica, read).await?;
    let view = replica.store.view();
    let copy = copy(&view, table)?;
    if copy.def().kind == TableKind::Bag {
        // The records of a key may not fit into one message, so they are returned in pages.
        return scan(
            node,
            ScanRequest::of_key(table.clone(), key.clone(), ReadMode::Local),
            Vec::new(),
            share,
        )
        .await;
    }
    *share = node.transport.budget.share(Part::Pages);
    let stored_bytes = copy.get_with(key, |row| row.value().len()).map_err(AdminError::not_ready)?;
    room(node, share, stored_bytes.unwrap_or(0)).await?;
    let records = copy.get_all(key).map_err(AdminError::not_ready)?;
    let bytes = |record| copy.record_bytes(record).map(|record| Bytes::copy_from_slice(&record));
    let records = records.iter().map(bytes).collect::<Result<_, _>>();
    let records = records.map_err(AdminError::internal)?;
    Ok(AdminReply::Page(Page { records, next: None, log_index: view.applied_index().0 }))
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
    share: &mut Share,
) -> AdminResult {
    let replica = replica(node)?;
    let resumed = scan.after.as_ref().map(|cursor| resume(node, cursor)).transpose()?;
    if resumed.is_none() {
        wait(node, &replica, scan.read).await?;
    }
    let own_limit =
        replica.store.view().table(scan.table.id).and_then(|copy| copy.def().options.record_bytes_max);
    *share = node.transport.budget.share(Part::Pages);
    room(node, share, PAGE_BYTES_MAX + own_limit.unwrap_or(node.config.record_bytes_max) as usize).await?;
    let inner = Arc::clone(node);
    let page = node.transport.budget.work(Part::Pages, move || match resumed {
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
    fn begin(view: Arc<View>) -> Self {
        Self { view, sorted: OnceLock::new() }
    }

    /// The records between the bounds, in the order of their storage keys or in reverse. At most `few` will be read.
    fn records<'a>(
        &'a self,
        copy: &'a TableView,
        bounds: KeyBounds<'a>,
        reverse: bool,
        few: usize,
    ) -> Found<'a> {
        let Some((keys, _)) = self.sorted.get() else { return in_key_order(copy, bounds, reverse, few) };
        let within = |bounds: KeyBounds<'_>, key: &[u8]| RangeBounds::<[u8]>::contains(&bounds, key);
        let first = keys.partition_point(|key| !within((bounds.0, Bound::Unbounded), key));
        let end = keys.partition_point(|key| within((Bound::Unbounded, bounds.1), key));
        let keys = keys.get(first..end).unwrap_or_default().iter();
        directed(keys.filter_map(|key| stored_at(copy, key)), reverse)
    }

    /// Without room for the sorted keys, each page of a set looks at all of them.
    fn sort_keys(
        &self,
        node: &NodeShared,
        copy: &TableView,
        bounds: KeyBounds<'_>,
    ) -> Result<(), AdminError> {
        let mut share = node.transport.budget.share(Part::Keys);
        if !copy.is_ordered()
            && self.sorted.get().is_none()
            && share.try_resize(copy.len() as usize * SORTED_KEY_BYTES)
        {
            let keys = copy.in_key_order(bounds, false, None);
            let keys =
                keys.map(|stored| stored.map(|stored| stored.key().to_vec())).collect::<Result<_, _>>();
            let _ = self.sorted.set((keys.map_err(AdminError::internal)?, share));
        }
        Ok(())
    }
}

/// At most `few` of the records will be read, so a set in memory sorts no more than these.
pub(crate) fn in_key_order<'a>(
    copy: &'a TableView,
    bounds: KeyBounds<'a>,
    reverse: bool,
    few: usize,
) -> Found<'a> {
    match copy.is_ordered() {
        true => Box::new(copy.range(bounds, reverse, None)),
        false => Box::new(copy.in_key_order(bounds, reverse, Some(few))),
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
    let ReadRecords { records, more_after } = held.read(node, scan, comparisons, after.as_deref())?;
    if let Some(token) = token.filter(|_| more_after.is_none()) {
        node.admin.scans.close(token);
    }

    Ok(Page { records, next: next(node, held, token, more_after)?, log_index: held.view.applied_index().0 })
}

/// One page of a scan.
struct ReadRecords {
    records: Vec<Bytes>,
    /// The storage key after which the next page begins.
    more_after: Option<Vec<u8>>,
}

impl HeldScan {
    fn read(
        &self,
        node: &NodeShared,
        scan: &ScanRequest,
        comparisons: &[Comparison],
        after: Option<&[u8]>,
    ) -> Result<ReadRecords, AdminError> {
        let copy = copy(&self.view, &scan.table)?;
        let filter = RecordFilter::new(copy.def(), copy.layout(), &scan.filters, comparisons)?;
        let limit = scan.limit.clamp(1, PAGE_RECORDS_MAX) as usize;
        let candidates = match filter.plan(copy).candidates {
            // A lookup would load all records of the key at once.
            Candidates::Key(key) if copy.def().kind == TableKind::Bag => {
                Candidates::KeyRange(IndexBounds::prefix(&key))
            }
            other => other,
        };
        let mut within = bounds(scan, after);
        if let Candidates::KeyRange(range) = &candidates {
            within = within.and(range.clone());
        }
        let few = 1 + if scan.filters.is_empty() && comparisons.is_empty() { limit } else { LOOKED_AT_MAX };
        let found = match candidates.look_up(copy, &within, scan.reverse).map_err(AdminError::internal)? {
            Some(found) => found,
            None => {
                // Most scans have no second page.
                if after.is_some() {
                    self.sort_keys(node, copy, within.as_bytes())?;
                }
                self.records(copy, within.as_bytes(), scan.reverse, few)
            }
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
                records.push(Bytes::copy_from_slice(&record));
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
    let planned = node.transport.budget.work(Part::Pages, move || {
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
