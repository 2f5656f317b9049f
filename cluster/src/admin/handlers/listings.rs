//! Listings of the system tables. They may be long, so none is made on a thread of the runtime.

use std::collections::BTreeSet;
use std::ops::Bound;
use std::sync::Arc;

use tabularaft_engine::base::runtime;
use tabularaft_engine::base::text::in_range;
use tabularaft_engine::error::ReadError;
use tabularaft_engine::replica::readable::decoded;
use tabularaft_engine::system::read;
use tabularaft_engine::system::records::ComponentRecord;
use tabularaft_schema::__private::LeanCollect;
use tabularaft_schema::{FieldType, Key, Record};
use tabularaft_store::View;

use crate::admin::protocol::coordination_request::{LISTING_ITEMS_MAX, Listing, NameFilter, NeedsListing};
use crate::admin::protocol::error::AdminError;
use crate::coordination::needs::report::NeedsReport;
use crate::coordination::registry::access::store_view;
use crate::data::events::ClusterPosition;
use crate::node::shared::NodeShared;

/// No name is longer, even with the prefix of a singleton's lock.
const FILTER_BYTES_MAX: usize = 512;
/// A diagnosis looks at all components, and may name each of them.
const STATUS_DIAGNOSES_MAX: usize = 10;
const LISTING_DIAGNOSES_MAX: usize = 100;
const DIAGNOSIS_CHARS_MAX: usize = 2_000;

/// The items for the names in the table of `R`. It reads only the names that it lists, and the next one.
pub(crate) async fn list<R: Record, T: Send + 'static>(
    node: &Arc<NodeShared>,
    filter: NameFilter,
    name_of: fn(R) -> String,
    items_of: impl Fn(&NodeShared, &View, &str) -> Result<Vec<T>, ReadError> + Send + 'static,
) -> Result<Listing<T>, AdminError> {
    filter.check().map_err(AdminError::invalid)?;
    blocking(node, move |node| {
        let (view, mut items, mut last) = (store_view(node)?, Vec::new(), filter.after);
        let position = ClusterPosition::new(view.system(), view.applied());
        while let Some(name) = next_record(&view, &filter.prefix, last.as_deref())?.map(name_of) {
            if items.len() >= filter.limit as usize {
                return Ok(Listing { position, items, more_after: last });
            }
            items.extend(items_of(node, &view, last.insert(name))?);
        }
        Ok(Listing { position, items, more_after: None })
    })
    .await
}

/// The first record whose name has the prefix, and comes after the given one.
fn next_record<R: Record>(view: &View, prefix: &str, after: Option<&str>) -> Result<Option<R>, ReadError> {
    let Some(copy) = read::copy(view, R::TABLE)? else { return Ok(None) };
    let prefix = FieldType::String.key_prefix_of_text(prefix).expect("a string has prefixes");
    let after = after.and_then(|name| Key::successor_of_prefix(read::name_key(name).as_bytes()));
    let low = after.as_ref().map_or(prefix.as_slice(), |after| after.as_bytes().max(&prefix));
    let first = copy.range((Bound::Included(low), Bound::Unbounded), false, Some(1)).next();
    let first: Option<R> = first.map(|stored| decoded(copy, stored)).transpose()?;
    Ok(first.filter(|record| record.key().as_bytes().starts_with(&prefix)))
}

pub(crate) async fn needs(node: &Arc<NodeShared>, filter: NameFilter) -> Result<NeedsListing, AdminError> {
    filter.check().map_err(AdminError::invalid)?;
    blocking(node, move |node| Ok(part_of(NeedsReport::of(node)?, &filter))).await
}

fn part_of(mut report: NeedsReport, filter: &NameFilter) -> NeedsListing {
    let matches = |name: &&String| name.starts_with(&filter.prefix) && Some(*name) > filter.after.as_ref();
    let mut matching = report.components.iter().map(|component| &component.name).filter(matches);
    let names: BTreeSet<String> = matching.by_ref().take(filter.limit as usize).cloned().lean_collect();
    let more_after = names.last().filter(|last| matching.any(|name| name != *last)).cloned();
    let missing = diagnoses(&report, LISTING_DIAGNOSES_MAX, |name| names.contains(name));
    report.components.retain(|component| names.contains(&component.name));
    report.start_order.iter_mut().for_each(|stage| stage.retain(|name| names.contains(name)));
    report.cycles.retain(|cycle| cycle.iter().any(|name| names.contains(name)));
    let NeedsReport { components, start_order, cycles } = report;
    NeedsListing { components, more_after, missing, start_order, cycles }
}

/// The warnings for the status. There are none while the tables cannot be read, which the status reports itself.
pub(super) async fn missing_needs(node: &Arc<NodeShared>) -> Vec<String> {
    if !store_view(node).is_ok_and(|view| view.schema().table(ComponentRecord::TABLE).is_some()) {
        return Vec::new();
    }
    let lines = blocking(node, |node| Ok(diagnoses(&NeedsReport::of(node)?, STATUS_DIAGNOSES_MAX, |_| true)));
    lines.await.unwrap_or_default()
}

fn diagnoses(report: &NeedsReport, limit: usize, is_listed: impl Fn(&str) -> bool) -> Vec<String> {
    let mut missing = report.missing().filter(|(component, _)| is_listed(&component.name));
    let mut lines = Vec::new();
    for (component, need) in missing.by_ref().take(limit) {
        let mut line = report.diagnosis(component, need);
        if let Some((end, _)) = line.char_indices().nth(DIAGNOSIS_CHARS_MAX) {
            line.replace_range(end.., "…");
        }
        lines.push(line);
    }
    if let rest @ 1.. = missing.count() {
        lines.push(format!("further missing needs: {rest}; see `store-admin needs --prefix COMPONENT`"));
    }
    lines
}

async fn blocking<T: Send + 'static>(
    node: &Arc<NodeShared>,
    read: impl FnOnce(&NodeShared) -> Result<T, ReadError> + Send + 'static,
) -> Result<T, AdminError> {
    let node = Arc::clone(node);
    Ok(runtime::blocking(move || read(&node)).await.map_err(AdminError::internal)??)
}

impl NameFilter {
    fn check(&self) -> Result<(), String> {
        in_range("the limit", self.limit, 1, LISTING_ITEMS_MAX)?;
        in_range("the length of the prefix", self.prefix.len(), 0, FILTER_BYTES_MAX)?;
        in_range("the length of the name", self.after.as_deref().map_or(0, str::len), 0, FILTER_BYTES_MAX)
    }
}
