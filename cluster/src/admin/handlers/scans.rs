//! Reads by administrative request: one key, and scans and counts over one held view.

use std::ops::{Bound, ControlFlow};
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use bytes::Bytes;
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use tabularaft_engine::base::budget::{Part, Share};
use tabularaft_schema::TableKind;
use tabularaft_store::{IndexBounds, KeyOrder, Store, TableView};

use super::records::{copy, wait};
use super::response::{replica, room};
use crate::admin::protocol::{
    AdminReply, AdminResult, Comparison, Cursor, PAGE_BYTES_MAX, PAGE_RECORDS_MAX, Page, PartialCount,
    ReadMode, ScanPlan, ScanRequest, TableRef,
};
use crate::admin::state::{HeldScan, SCANS_MAX, SortedKeys};
use crate::admin::{AdminError, RecordFilter};
use crate::data::paging::{PageLimits, Paged, Pager, Resume, read_in_own_order};
use crate::data::transaction::Reading;
use crate::node::shared::NodeShared;

/// A scan that has asked for no page for this long loses its sorted keys to a scan that lacks room.
const IDLE_SCAN: Duration = Duration::from_millis(500);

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
    let record = Reading::at(copy, || node.time()).record(key, Bytes::copy_from_slice);
    let records = Vec::from_iter(record.map_err(AdminError::internal)?);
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
    take_room_for_page(node, &replica.store, &scan, share).await?;

    let inner = Arc::clone(node);
    let page = node.transport.budget.work(Part::Pages, move || {
        let step = ScanStep::new(&replica.store, resumed, &scan, &comparisons);
        let Paged { records, next } = step.held.read(&inner, &scan, &comparisons, step.after.as_deref())?;

        let records = records.into_iter().map(|(_, found)| found.record.into()).collect();
        Ok(Page { records, log_index: step.held.view.applied_index().0, next: step.finish(&inner, next)? })
    });
    page.await.map_err(AdminError::internal)?.map(AdminReply::Page)
}

pub(super) async fn count(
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
    let counted = node.transport.budget.work(Part::Pages, move || {
        let step = ScanStep::new(&replica.store, resumed, &scan, &comparisons);
        let (records, next) = step.held.count(&inner, &scan, &comparisons, step.after.as_deref())?;
        Ok(PartialCount { records, next: step.finish(&inner, next)? })
    });
    counted.await.map_err(AdminError::internal)?.map(AdminReply::Counted)
}

/// Makes `share` as large as the largest page of the scan.
pub(super) async fn take_room_for_page(
    node: &NodeShared,
    store: &Store,
    scan: &ScanRequest,
    share: &mut Share,
) -> Result<(), AdminError> {
    let own_limit = store.view().table(scan.table.id).and_then(|copy| copy.def().options.record_bytes_max);
    *share = node.transport.budget.share(Part::Pages);
    room(node, share, PAGE_BYTES_MAX + own_limit.unwrap_or(node.config.record_bytes_max) as usize).await
}

/// Ends the scan of this first cursor if it takes one of the views that are kept for administrators.
pub(crate) fn leave_room_for_administrators(
    node: &NodeShared,
    first: Option<&Cursor>,
) -> Result<(), AdminError> {
    let Some(cursor) = first.filter(|_| node.admin.scans.count() > SCANS_MAX / 2) else {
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
    /// Only a filter can use an index.
    fn begin(store: &Store, scan: &ScanRequest, comparisons: &[Comparison]) -> Self {
        let view = match scan.filters.is_empty() && comparisons.is_empty() {
            true => store.lease_of(|copy| copy.id() == scan.table.id),
            false => store.lease_with_indexes(scan.table.id),
        };
        Self { view, sorted: Mutex::default(), has_lost_keys: false.into() }
    }

    /// Without room for the sorted keys, each page of a set looks at all keys.
    fn sorted_keys(&self, node: &NodeShared, copy: &TableView) -> Option<Arc<SortedKeys>> {
        let known = self.sorted.lock().clone();
        if known.is_some() || copy.is_ordered() {
            return known;
        }

        let mut share = node.transport.budget.share(Part::Keys);
        // Two slow scans would otherwise take each other's room, and sort again for each page.
        let may_take_room = !self.has_lost_keys.load(Ordering::Relaxed);
        let mut idle_scans = if may_take_room { node.admin.scans.idle_for(IDLE_SCAN) } else { Vec::new() };
        while !share.try_resize(copy.len() as usize * KeyOrder::BYTES_PER_RECORD) {
            let idle = idle_scans.pop()?;
            idle.has_lost_keys.fetch_or(idle.sorted.lock().take().is_some(), Ordering::Relaxed);
        }

        let sorted = Arc::new(SortedKeys { order: copy.key_order()?, _share: share });
        *self.sorted.lock() = Some(Arc::clone(&sorted));
        Some(sorted)
    }

    /// The number of the next records, and the storage key after which the count continues.
    fn count(
        &self,
        node: &NodeShared,
        scan: &ScanRequest,
        comparisons: &[Comparison],
        after: Option<&[u8]>,
    ) -> Result<(u64, Option<Vec<u8>>), AdminError> {
        let copy = copy(&self.view, &scan.table)?;
        let filter = RecordFilter::new(copy.def(), copy.layout(), &scan.filters, comparisons)?;
        let keys = bounds(scan);
        // The view is held, so each part of the count finds the same path.
        if !filter.plan(copy, keys.clone(), scan.reverse).is_scan() {
            let page = self.read(node, scan, comparisons, after)?;
            return Ok((page.records.len() as u64, page.next));
        }

        let mut records = 0;
        let next = read_in_own_order(reading(node, copy, scan), &keys, after, &mut |record| {
            records += u64::from(filter.passes(copy.def(), record));
            if records < scan.limit.max(1).into() {
                ControlFlow::Continue(())
            } else {
                ControlFlow::Break(())
            }
        });
        Ok((records, next.map_err(AdminError::internal)?))
    }

    fn read(
        &self,
        node: &NodeShared,
        scan: &ScanRequest,
        comparisons: &[Comparison],
        after: Option<&[u8]>,
    ) -> Result<Paged, AdminError> {
        let copy = copy(&self.view, &scan.table)?;
        let filter = RecordFilter::new(copy.def(), copy.layout(), &scan.filters, comparisons)?;
        let keys = bounds(scan);
        let path = filter.plan(copy, keys.clone(), scan.reverse);

        let limits = PageLimits::of_request(scan.limit.min(PAGE_RECORDS_MAX) as usize, PAGE_BYTES_MAX);
        let resume = after.map(|after| Resume::in_held_view(after, scan.reverse));
        let mut pager = Pager::new(reading(node, copy, scan), limits, scan.reverse, resume).in_held_view();

        // Most scans have no second page, and a page that ends before the lowest key only releases the view.
        let needs_order =
            after.is_some() && path.is_scan() && scan.to.as_ref().is_none_or(|to| !to.is_empty());
        let sorted = if needs_order { self.sorted_keys(node, copy) } else { None };
        let passes = |_: &[u8], record: &[u8]| Ok(filter.passes(copy.def(), record));
        let filled = match &sorted {
            Some(sorted) => pager.read_in_order(&sorted.order, keys, &passes),
            None => path.fill(&mut pager, &passes),
        };
        filled.map_err(AdminError::internal)?;
        Ok(pager.finish())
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
        let filter = RecordFilter::new(copy.def(), copy.layout(), &scan.filters, &comparisons)?;
        let path = filter.plan(copy, IndexBounds::ALL, false).summary(copy);
        let plan =
            ScanPlan { by_key: path.by_key, index: path.index, records: path.records, exact: path.is_exact };
        Ok(AdminReply::Plan(plan))
    });
    planned.await.map_err(AdminError::internal)?
}

/// One request of a scan over a held view.
struct ScanStep {
    held: Arc<HeldScan>,
    /// Under which the node holds the view; `None` in the first request.
    token: Option<u64>,
    /// The storage key at which the previous request has ended.
    after: Option<Vec<u8>>,
}

impl ScanStep {
    fn new(
        store: &Store,
        resumed: Option<(Arc<HeldScan>, ScanCursor)>,
        scan: &ScanRequest,
        comparisons: &[Comparison],
    ) -> Self {
        match resumed {
            Some((held, ScanCursor { view, key })) => Self { held, token: Some(view), after: Some(key) },
            None => {
                Self { held: Arc::new(HeldScan::begin(store, scan, comparisons)), token: None, after: None }
            }
        }
    }

    /// Holds the view if the scan continues after a storage key, and else releases the view.
    fn finish(self, node: &NodeShared, last: Option<Vec<u8>>) -> Result<Option<Cursor>, AdminError> {
        match self.token {
            Some(token) if last.is_none() => node.admin.scans.close(token),
            // A sort takes long, and the scan is idle only from now on.
            Some(token) => drop(node.admin.scans.get(token)),
            None => {}
        }

        let Some(key) = last else { return Ok(None) };
        let view = self.token.or_else(|| node.admin.scans.hold(self.held)).ok_or_else(too_many_scans)?;
        let bytes = postcard::to_stdvec(&ScanCursor { view, key }).map_err(AdminError::internal)?;
        Ok(Some(Cursor(bytes.into())))
    }
}

pub(super) fn reading<'c>(node: &NodeShared, copy: &'c TableView, scan: &ScanRequest) -> Reading<'c> {
    if scan.as_stored { Reading::as_stored(copy) } else { Reading::at(copy, || node.time()) }
}

/// The tightest bounds of the range and the prefix.
pub(super) fn bounds(scan: &ScanRequest) -> IndexBounds {
    let range = IndexBounds {
        low: scan.from.as_ref().map_or(Bound::Unbounded, |from| Bound::Included(from.to_vec())),
        high: scan.to.as_ref().map_or(Bound::Unbounded, |to| Bound::Excluded(to.to_vec())),
    };
    range.and(scan.prefix.as_deref().map_or(IndexBounds::ALL, IndexBounds::prefix))
}
