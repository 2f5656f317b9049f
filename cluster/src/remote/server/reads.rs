//! Reads for a remote table, by the code that reads for a local one.

use std::cell::RefCell;
use std::ops::ControlFlow;
use std::sync::Arc;

use bytes::Bytes;
use tabularaft_engine::base::budget::Part;
use tabularaft_engine::base::simulation::{self, Mutation};
use tabularaft_engine::error::ReadError;
use tabularaft_engine::replica::readable::ready;
use tabularaft_engine::write::Rejection;
use tabularaft_schema::__private::Declaration;
use tabularaft_schema::{Filter, TableKind};
use tabularaft_store::{IndexBounds, View};

use super::digest::digest;
use super::tables::{Origin, table_of};
use crate::admin::RecordFilter;
use crate::admin::protocol::{PAGE_BYTES_MAX, PAGE_RECORDS_MAX};
use crate::data::indexes::walk::IndexWalk;
use crate::data::paging::PageLimits;
use crate::data::query::Wanted;
use crate::data::table::{Cursor, Page, Placed};
use crate::data::transaction::{Passes, Reading, Span, read_after};
use crate::node::shared::NodeShared;
use crate::remote::failure::Failure;
use crate::remote::message::{Fence, Found, Outcome, Read, Tally, What};
use crate::remote::selection::{Path, Selection, each};

/// This many records in memory are looked up without a thread for blocking work.
const FEW_KEYS: usize = 16;
/// The records of a page that is only counted.
const TALLY_BYTES_MAX: usize = 8 << 20;
/// The conditions of one query, as text.
const QUERY_BYTES_MAX: usize = 1 << 20;
/// Each field of an order is held for each record of a page.
const ORDER_FIELDS_MAX: usize = 16;

pub(super) async fn read(
    node: &Arc<NodeShared>,
    view: Arc<View>,
    read: &Read,
    origin: Origin,
) -> Result<Outcome, Failure> {
    let is_in_memory = view.table(read.table.id).is_none_or(|copy| !copy.is_read_from_disk());
    if is_in_memory && matches!(&read.what, What::Keys(keys) if keys.len() <= FEW_KEYS) {
        return read_in(node, &view, read, origin);
    }
    let reader = Arc::clone(node);
    let read = read.clone();
    let work = move || read_in(&reader, &view, &read, origin);
    node.transport.budget.work(Part::Pages, work).await.map_err(|error| Failure::Store(error.to_string()))?
}

fn read_in(node: &NodeShared, view: &View, read: &Read, origin: Origin) -> Result<Outcome, Failure> {
    check_fence(view, read.fence.as_ref())?;
    let table = table_of(view, read.table, origin)?;
    let copy = ready(view.table(table.id), &table.def.name)?;
    let (found, guards) = match &read.written {
        Some(written) => read_after(&node.config, view, copy, written, |reading| find(reading, &read.what)),
        None if read.what.selection().is_some_and(|selection| selection.as_stored) => {
            (find(Reading::as_stored(copy), &read.what), Vec::new())
        }
        None => (find(Reading::at(copy, || node.time()), &read.what), Vec::new()),
    };
    match found.map_err(Failure::from) {
        Err(failure) if failure.is_of_node() => Err(failure),
        // A transaction may act on an error too.
        found => Ok(Outcome::Read(found, guards)),
    }
}

fn find(reading: Reading<'_>, what: &What) -> Result<Found, ReadError> {
    let selection = match what {
        What::Keys(keys) => return by_keys(reading.with_twins(), keys),
        What::Page(selection, _)
        | What::PageAfter(selection, _)
        | What::Count(selection)
        | What::Tally(selection, _)
        | What::Digest(selection) => selection,
    };
    let Selection { keys, slots, conditions: (equalities, comparisons), .. } = selection;
    let reading = reading.read_by(&selection.own.layout);
    let copy = reading.copy;
    let conditions = (equalities.len() + comparisons.len() > 0)
        .then(|| RecordFilter::new(copy.def(), copy.layout(), equalities, comparisons));
    let conditions = conditions.transpose().map_err(|error| ReadError::Query(error.message))?;
    let passes = |key: &[u8], record: &[u8]| {
        Ok(keys.contain(key)
            && slots.as_ref().is_none_or(|slots| slots.has(copy.def(), key))
            && conditions.as_ref().is_none_or(|it| it.passes(copy.def(), record)))
    };
    let is_whole =
        *keys == IndexBounds::ALL && slots.is_none() && conditions.is_none() && !reading.is_in_transaction();
    let own = selection.own.declaration();
    let plan = plan(&own, selection)?;
    let cursor = match (what, &plan) {
        (What::Page(_, cursor), _) => cursor.clone(),
        (What::PageAfter(_, place), Plan::Query(query)) => Some(query.cursor_at(copy, place.clone())?),
        (What::PageAfter(_, place), Plan::Index(walk)) => Some(Cursor {
            table: copy.id(),
            reversed: walk.reverse,
            index: Some(walk.index.clone()),
            key: place.clone(),
            given: 0,
        }),
        (What::Tally(_, cursor), _) => {
            return plan.unordered().tally(&own, reading, cursor.as_ref(), selection.limit, &passes);
        }
        (What::Digest(_), Plan::Query(query)) => return digest(query, reading, &passes),
        (What::Digest(_), Plan::Index(_)) => {
            return Err(ReadError::Query("the scan of an index has no digest".to_owned()));
        }
        (_, Plan::Query(query)) if is_whole && query.filter.conjuncts().is_empty() => {
            return Ok(Found::Count(reading.count()?.min(selection.count_limit())));
        }
        (_, Plan::Query(query)) => return query.count(reading, &passes).map(Found::Count),
        (_, Plan::Index(walk)) => return walk.count(&own, reading, &passes).map(Found::Count),
    };

    let mut limits = PageLimits::of_request(selection.limit.min(PAGE_RECORDS_MAX as usize), PAGE_BYTES_MAX);
    limits.looks_ahead = !selection.stops_at_limit;
    plan.page(&own, reading, cursor.as_ref(), limits, &passes).map(Found::Page)
}

/// Fails as a write with the fence's guard would.
pub(super) fn check_fence(view: &View, fence: Option<&Fence>) -> Result<(), ReadError> {
    let Some(fence) = fence.filter(|_| !simulation::has(Mutation::ReadsUnfenced)) else { return Ok(()) };
    let table = view
        .schema()
        .table_by_id(fence.table)
        .ok_or(ReadError::Refused(Rejection::NoSuchTable(fence.table.0)))?;
    let found =
        ready(view.table(table.id), &table.def.name)?.get_with(&fence.key, |row| row.version())?.unwrap_or(0);
    match found == fence.version {
        true => Ok(()),
        false => Err(ReadError::Refused(Rejection::VersionDiffers {
            table: table.def.name.to_string(),
            expected: fence.version,
            found,
        })),
    }
}

fn by_keys(reading: Reading<'_>, keys: &[Bytes]) -> Result<Found, ReadError> {
    let mut records = Vec::new();
    let mut bytes = 0;
    for key in keys.iter().take(PAGE_RECORDS_MAX as usize) {
        let version =
            |key: &[u8]| reading.copy.get_with(key, |row| row.version()).map(Option::unwrap_or_default);
        let mut found = None;
        if reading.copy.def().kind == TableKind::Bag {
            reading.scan(
                &Span { bounds: IndexBounds::prefix(key), reverse: false },
                &mut |key, record| {
                    found = Some((Bytes::copy_from_slice(record), version(key)?));
                    Ok(ControlFlow::Break(()))
                },
            )?;
        } else if let Some(record) = reading.record(key, Bytes::copy_from_slice)? {
            found = Some((record, version(key)?));
        }
        bytes += found.as_ref().map_or(0, |(record, _)| record.len());
        records.push(found);
        if bytes >= PAGE_BYTES_MAX {
            break;
        }
    }
    Ok(Found::Keys(records))
}

enum Plan<'d> {
    Query(Wanted<'d>),
    Index(IndexWalk),
}

impl Plan<'_> {
    /// The same records, without the work of sorting them.
    fn unordered(self) -> Self {
        match self {
            Self::Query(query) => Self::Query(Wanted { order: None, ..query }),
            index @ Self::Index(_) => index,
        }
    }

    fn page(
        &self,
        own: &Declaration,
        reading: Reading<'_>,
        cursor: Option<&Cursor>,
        limits: PageLimits,
        passes: Passes<'_>,
    ) -> Result<Page<Placed>, ReadError> {
        match self {
            Self::Query(query) => query.page(reading, cursor, limits, passes),
            Self::Index(walk) => walk.page(own, reading, cursor, limits, passes),
        }
    }

    /// The size of one page.
    fn tally(
        &self,
        own: &Declaration,
        reading: Reading<'_>,
        cursor: Option<&Cursor>,
        limit: usize,
        passes: Passes<'_>,
    ) -> Result<Found, ReadError> {
        // A plain scan offers each record of the page once, so no record is collected. An index may offer a record twice.
        let is_plain =
            limit == usize::MAX && matches!(self, Self::Query(query) if query.filter.conjuncts().is_empty());
        let tally = RefCell::new(Tally::default());
        let page = self.page(
            own,
            reading,
            cursor,
            PageLimits::of_request(limit, TALLY_BYTES_MAX),
            &|key, record| {
                let is_selected = passes(key, record)?;
                if is_selected && is_plain {
                    tally.borrow_mut().add(key, record);
                }
                Ok(is_selected && !is_plain)
            },
        )?;

        let mut tally = tally.into_inner();
        page.records.iter().for_each(|(place, record)| tally.add(place, record));
        Ok(Found::Tally { tally, next: page.next })
    }
}

fn plan<'d>(own: &'d Declaration, selection: &Selection) -> Result<Plan<'d>, ReadError> {
    let &Selection { ref path, reverse, limit, .. } = selection;
    if path.len() > QUERY_BYTES_MAX {
        return Err(ReadError::Query(format!("the query has more than {QUERY_BYTES_MAX} bytes; split it")));
    }
    let unreadable = |error| {
        ReadError::Query(format!("the query is nested too deeply, or is of a newer release: {error}"))
    };
    let (filters, order) = match serde_json::from_str(path).map_err(unreadable)? {
        Path::Planned { order: Some(order), .. } if order.len() > ORDER_FIELDS_MAX => {
            return Err(ReadError::Query(format!("a query is ordered by at most {ORDER_FIELDS_MAX} fields")));
        }
        Path::Planned { filters, order } => (filters, order.filter(|fields| !fields.is_empty())),
        Path::Index { name, values, skips_none } => {
            let mut walk = IndexWalk { reverse, limit, skips_none, ..IndexWalk::all(&name) };
            walk.wanted.push(values.into());
            return Ok(Plan::Index(walk));
        }
    };

    let filter = Filter::All(each(filters));
    let keys = selection.keys.clone();
    Ok(Plan::Query(Wanted { filter, keys, order, reverse, limit: Some(limit), ..Wanted::all(own) }))
}
