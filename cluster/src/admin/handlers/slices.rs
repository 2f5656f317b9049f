//! The records of a scan in slices that each come from the newest view, for a caller that deletes what it finds.
//!
//! A held view would keep each deleted record, in memory or in the checkpoint, until the scan ends.

use std::hash::{DefaultHasher, Hash as _, Hasher as _};
use std::ops::{Bound, ControlFlow};
use std::sync::Arc;

use bytes::Bytes;
use serde::{Deserialize, Serialize};
use tabularaft_engine::base::budget::{Part, Share};
use tabularaft_engine::error::ReadError;
use tabularaft_schema::TableKind;
use tabularaft_store::{IndexBounds, TableView, key_of_storage_key};

use super::records::{copy, wait};
use super::response::replica;
use super::scans::{bounds, reading, take_room_for_page};
use crate::admin::protocol::error::reshaped;
use crate::admin::protocol::{
    AdminReply, AdminResult, Comparison, Cursor, PAGE_BYTES_MAX, PAGE_RECORDS_MAX, ScanRequest, Slice,
};
use crate::admin::{AdminError, RecordFilter};
use crate::data::paging::{PageLimits, Pager, Resume, read_in_own_order};
use crate::data::query::Prepared;
use crate::data::transaction::Reading;
use crate::node::shared::NodeShared;

#[derive(Serialize, Deserialize)]
struct SliceCursor {
    place: Place,
    /// The last key of an ordered copy at the first slice. The scan takes no higher key, since the scan would otherwise
    /// follow a writer that appends.
    last_key: Option<Vec<u8>>,
}

/// Where a slice has ended. The first slice chooses the order, and the scan keeps that order whatever the planner would
/// choose later.
#[derive(Serialize, Deserialize)]
enum Place {
    /// After a storage key, in the order that has this mark.
    OwnOrder { order_mark: u64, key: Vec<u8> },
    /// After a place of the pager, which follows keys and indexes, and the moving records of a bag.
    KeyOrder { place: Vec<u8> },
}

type Found = Result<(Vec<Bytes>, Option<Place>), ReadError>;

pub(super) async fn slice(
    node: &Arc<NodeShared>,
    scan: ScanRequest,
    comparisons: Vec<Comparison>,
    share: &mut Share,
) -> AdminResult {
    let replica = replica(node)?;
    // Before each slice, because the node may have restarted with an older state.
    wait(node, &replica, scan.read).await?;
    take_room_for_page(node, &replica.store, &scan, share).await?;

    let inner = Arc::clone(node);
    let slice = node.transport.budget.work(Part::Pages, move || {
        let view = replica.store.view();
        read(reading(&inner, copy(&view, &scan.table)?, &scan), &scan, &comparisons)
    });
    slice.await.map_err(AdminError::internal)?.map(AdminReply::Slice)
}

fn read(reading: Reading<'_>, scan: &ScanRequest, comparisons: &[Comparison]) -> Result<Slice, AdminError> {
    let copy = reading.copy;
    let after = scan.after.as_ref().map(|cursor| postcard::from_bytes(&cursor.0)).transpose();
    let (after, last_key) =
        match after.map_err(|_| AdminError::invalid("the cursor was not issued for a slice"))? {
            Some(SliceCursor { place, last_key }) => (Some(place), last_key),
            None => (None, last_key_of(copy).map_err(AdminError::internal)?),
        };
    let reader = SliceReader {
        reading,
        filter: RecordFilter::new(copy.def(), copy.layout(), &scan.filters, comparisons)?,
        keys: bounds(scan),
        present_keys: IndexBounds {
            high: last_key.clone().map_or(Bound::Unbounded, Bound::Included),
            ..IndexBounds::ALL
        },
        records_max: scan.limit.min(PAGE_RECORDS_MAX) as usize,
    };

    let found = match after {
        Some(Place::OwnOrder { order_mark, .. }) if order_mark != order_mark_of(copy) => {
            return Ok(Slice { records: Vec::new(), next: None, is_interrupted: true });
        }
        Some(Place::OwnOrder { key, .. }) => reader.in_own_order(Some(&key)),
        Some(Place::KeyOrder { place }) => reader.in_key_order(&reader.path(), Some(&place)),
        None => match reader.path() {
            path if path.is_scan() && copy.def().kind != TableKind::Bag => reader.in_own_order(None),
            path => reader.in_key_order(&path, None),
        },
    };
    let (records, next) = found.map_err(|error| match error {
        ReadError::Cursor => AdminError::not_ready(reshaped(&scan.table.name)),
        other => AdminError::internal(other),
    })?;

    let next = next.map(|place| postcard::to_stdvec(&SliceCursor { place, last_key }));
    let next = next.transpose().map_err(AdminError::internal)?;
    Ok(Slice { records, next: next.map(|bytes| Cursor(bytes.into())), is_interrupted: false })
}

/// `None` for a set in memory, whose order no writer follows.
fn last_key_of(copy: &TableView) -> Result<Option<Vec<u8>>, ReadError> {
    if !copy.is_ordered() {
        return Ok(None);
    }
    let last = copy.range(IndexBounds::ALL.as_bytes(), true, Some(1)).next().transpose()?;
    Ok(last.map(|record| key_of_storage_key(copy.def(), record.key()).to_vec()))
}

/// Tells the orders of copies apart. The seed itself stays in the node, since it would let a client choose colliding keys.
fn order_mark_of(copy: &TableView) -> u64 {
    let mut hasher = DefaultHasher::new();
    copy.order_seed().hash(&mut hasher);
    hasher.finish()
}

struct SliceReader<'c> {
    reading: Reading<'c>,
    filter: RecordFilter,
    keys: IndexBounds,
    /// Up to the last key at the first slice. The planner does not see these bounds, which would make a range look narrow.
    present_keys: IndexBounds,
    records_max: usize,
}

impl SliceReader<'_> {
    fn path(&self) -> Prepared {
        self.filter.plan(self.reading.copy, self.keys.clone(), false)
    }

    fn in_own_order(&self, after: Option<&[u8]>) -> Found {
        let (mut records, mut bytes) = (Vec::new(), 0);
        let keys = self.keys.clone().and(self.present_keys.clone());
        let last_key = read_in_own_order(self.reading, &keys, after, &mut |record| {
            if !self.filter.passes(self.reading.copy.def(), record) {
                return ControlFlow::Continue(());
            }
            bytes += record.len();
            records.push(Bytes::copy_from_slice(record));

            let is_full = records.len() >= self.records_max || bytes >= PAGE_BYTES_MAX;
            if is_full { ControlFlow::Break(()) } else { ControlFlow::Continue(()) }
        })?;
        Ok((
            records,
            last_key.map(|key| Place::OwnOrder { order_mark: order_mark_of(self.reading.copy), key }),
        ))
    }

    fn in_key_order(&self, path: &Prepared, after: Option<&[u8]>) -> Found {
        let resume = after.map(|after| Resume::parse(self.reading.copy, None, after, false)).transpose()?;
        let limits = PageLimits::of_request(self.records_max, PAGE_BYTES_MAX);
        let mut pager = Pager::new(self.reading, limits, false, resume);
        let def = self.reading.copy.def();
        path.fill(&mut pager, &|key, record| {
            Ok(self.present_keys.contain(key_of_storage_key(def, key)) && self.filter.passes(def, record))
        })?;

        let page = pager.finish();
        let records = page.records.into_iter().map(|(_, found)| found.record.into()).collect();
        Ok((records, page.next.map(|place| Place::KeyOrder { place })))
    }
}
