//! Reads for a remote table, by the code that reads for a local one.

use std::ops::ControlFlow;
use std::sync::Arc;

use bytes::Bytes;
use tabularaft_schema::__private::Declaration;
use tabularaft_schema::{CopyMode, Filter, TableKind};
use tabularaft_store::{IndexBounds, View};

use super::answer::{Origin, table_of};
use crate::admin::protocol::{PAGE_BYTES_MAX, PAGE_RECORDS_MAX};
use crate::admin::remote::failure::Failure;
use crate::admin::remote::message::{Found, Outcome, Read, What};
use crate::admin::remote::selection::{Path, Selection, each};
use crate::base::budget::Part;
use crate::data::indexes::walk::IndexWalk;
use crate::data::query::Wanted;
use crate::data::transaction::{Reading, Span, read_after};
use crate::engine::error::ReadError;
use crate::engine::replica::readable::ready;
use crate::node::shared::NodeShared;

/// This many records in memory are looked up without a thread for blocking work.
const FEW_KEYS: usize = 16;
/// The conditions of one query, as text.
const QUERY_BYTES_MAX: usize = 1 << 20;

pub(super) async fn read(
    node: &Arc<NodeShared>,
    view: Arc<View>,
    read: &Read,
    origin: Origin,
) -> Result<Outcome, Failure> {
    let is_in_memory = view.table(read.table.id).is_none_or(|copy| copy.mode() != CopyMode::DiscOnly);
    if is_in_memory && matches!(&read.what, What::Keys(keys) if keys.len() <= FEW_KEYS) {
        return read_in(node, &view, read, origin);
    }
    let reader = Arc::clone(node);
    let read = read.clone();
    let work = move || read_in(&reader, &view, &read, origin);
    node.transport.budget.work(Part::Pages, work).await.map_err(|error| Failure::Store(error.to_string()))?
}

fn read_in(node: &NodeShared, view: &View, read: &Read, origin: Origin) -> Result<Outcome, Failure> {
    let table = table_of(view, read.table, origin)?;
    let copy = ready(view.table(table.id), &table.def.name)?;
    let (found, guards) = match &read.written {
        Some(written) => read_after(&node.config, view, copy, written, |reading| find(reading, &read.what)),
        None => (find(Reading::of(copy), &read.what), Vec::new()),
    };
    match found.map_err(Failure::from) {
        Err(failure) if failure.is_of_node() => Err(failure),
        // A transaction may act on an error too.
        found => Ok(Outcome::Read(found, guards)),
    }
}

fn find(reading: Reading<'_>, what: &What) -> Result<Found, ReadError> {
    match what {
        What::Keys(keys) => by_keys(reading, keys),
        What::Page(selection, cursor) => {
            let own = selection.own.declaration();
            let limit = selection.limit.min(PAGE_RECORDS_MAX as usize);
            Ok(Found::Page(match plan(&own, selection)? {
                Plan::Query(query) => {
                    query.page(reading, cursor.as_ref(), limit, PAGE_BYTES_MAX, &|_| Ok(true))?
                }
                Plan::Index(walk) => {
                    IndexWalk { limit, ..walk }.page(&own, reading, cursor.as_ref(), PAGE_BYTES_MAX)?
                }
            }))
        }
        What::Count(selection) => count(reading, selection).map(Found::Count),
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

fn count(reading: Reading<'_>, selection: &Selection) -> Result<u64, ReadError> {
    let own = selection.own.declaration();
    let wants_all =
        |query: &Wanted<'_>| query.keys == IndexBounds::ALL && query.filter.conjuncts().is_empty();
    match plan(&own, selection)? {
        Plan::Query(query) if wants_all(&query) && !reading.is_in_transaction() => {
            Ok(reading.copy.len().min(selection.limit as u64))
        }
        Plan::Query(query) => query.count(reading),
        Plan::Index(walk) => walk.count(&own, reading),
    }
}

enum Plan<'d> {
    Query(Wanted<'d>),
    Index(IndexWalk),
}

fn plan<'d>(own: &'d Declaration, selection: &Selection) -> Result<Plan<'d>, ReadError> {
    let &Selection { ref path, reverse, limit, .. } = selection;
    if path.len() > QUERY_BYTES_MAX {
        return Err(ReadError::Query(format!("the query has more than {QUERY_BYTES_MAX} bytes; split it")));
    }
    let unreadable = |error| {
        ReadError::Query(format!("the query is nested too deeply, or is of a newer release: {error}"))
    };
    Ok(match serde_json::from_str(path).map_err(unreadable)? {
        Path::Planned { filters, keys, order } => Plan::Query(Wanted {
            own,
            filter: Filter::All(each(filters)),
            keys,
            order,
            reverse,
            limit: Some(limit),
        }),
        Path::Index { name, values } => {
            Plan::Index(IndexWalk { index: name, wanted: vec![values.into()], reverse, limit })
        }
    })
}
