//! `scan`, and the selection of records that `delete` uses too.

use std::ops::Bound;
use std::path::Path;
use std::sync::Arc;

use tabularaft::admin::ScanPlan;
use tabularaft::internal::raw::Selection;
use tabularaft::internal::store::IndexBounds;

use super::pages::Pages;
use super::sorted_records::SortedRecords;
use crate::args::{GlobalArgs, KeyRange, ScanArgs, WhereArg};
use crate::failure::{Context, Failure, Outcome};
use crate::files::output_file::OutputFile;
use crate::files::records::{Format, RecordWriter};
use crate::node_records::with_way_to_read;
use crate::output;
use crate::session::OpenTable;

/// Prints the selected records, their number, or the plan.
pub(super) async fn run(global: &GlobalArgs, args: &ScanArgs) -> Outcome {
    let table = Arc::new(OpenTable::open(global, &args.table).await?);
    let mut selection = selection_of(&table, &args.range, &args.filters)?;
    selection.reverse = args.reverse;
    let limit = args.limit.and_then(|limit| limit.try_into().ok()).unwrap_or(usize::MAX);
    let sorted = SortedRecords::new(Arc::clone(&table.layout), &args.order_by, args.reverse, limit)
        .context(format_args!("table {}", args.table))?;
    if args.explain {
        return explain(&table, &selection, args).await;
    }

    let read = args.read.mode.into();
    if args.order_by.is_empty() {
        selection.limit = limit;
    }
    let found = if args.count {
        let count =
            table.records(read).count(selection).await.map_err(|error| with_way_to_read(error, read))?;
        output::print(&format!("{count}\n"))?;
        count
    } else {
        print(&table, Pages::new(&table, Some(read), selection), sorted, args).await?
    };

    if found == 0 && limit > 0 {
        hint_at_slips(&args.range, &args.filters);
    }
    Ok(())
}

/// Returns how many records the pages had.
async fn print(table: &OpenTable, pages: Pages, mut sorted: SortedRecords, args: &ScanArgs) -> Outcome<u64> {
    let format = args
        .writing
        .format(args.format, || Ok(if args.output.json { Format::Json } else { Format::Ndjson }))?;
    let stdout = OutputFile::open(Path::new("-"), false)?;
    let mut writer = RecordWriter::new(stdout, format, Arc::clone(&table.layout), &args.fields, args.writing)
        .context(format_args!("table {}", args.table))?;

    let mut found = 0;
    let printed = pages.for_each(async |records| {
        found += records.len() as u64;
        for record in records {
            if args.order_by.is_empty() {
                write_record(table, &mut writer, &record)?;
            } else {
                sorted.push(record.clone()).map_err(|error| table.unreadable(&record, error))?;
            }
        }
        Ok(())
    });
    printed.await?;

    for record in sorted.into_records() {
        write_record(table, &mut writer, &record)?;
    }
    writer.finish()?.iter().for_each(|warning| output::warn(warning));
    Ok(found)
}

fn write_record(table: &OpenTable, writer: &mut RecordWriter, record: &[u8]) -> Outcome {
    let text = writer.text(record).map_err(|error| table.unreadable(record, error))?;
    writer.push(text)
}

async fn explain(table: &OpenTable, selection: &Selection, args: &ScanArgs) -> Outcome {
    if let Some(parts) = &table.sharded {
        return Err(Failure::new(format_args!(
            "table {} is sharded; run this at each shard, for the table {}",
            args.table, parts.shape.def.name
        )));
    }

    let read = args.read.mode.into();
    let plan =
        table.node_records(read).explain(selection).await.map_err(|error| with_way_to_read(error, read))?;
    output::show(args.output.json, &plan, explained)?;
    if !args.order_by.is_empty() {
        output::note(&format!("store-admin then sorts these records by {}", args.order_by.join(", ")));
    }
    Ok(())
}

fn explained(plan: &ScanPlan) -> String {
    let way = match &plan.index {
        _ if plan.by_key => "by key".to_owned(),
        Some(index) => format!("index {index}"),
        None => "in key order".to_owned(),
    };
    let more = if plan.exact { "" } else { ", or more," };
    format!("{way}, {}{more} to look at\n", output::records(plan.records))
}

/// The records in a range that meet all conditions, in key order.
pub(super) fn selection_of(table: &OpenTable, range: &KeyRange, filters: &[WhereArg]) -> Outcome<Selection> {
    let mut selection = Selection::of_keys(table.shape(), bounds_of(table, range)?);
    for filter in filters {
        match filter {
            WhereArg::Equal(filter) => selection.conditions.0.push(filter.clone()),
            WhereArg::Compared(comparison) => selection.conditions.1.push(comparison.clone()),
        }
    }
    Ok(selection)
}

/// For a selection that has no record.
pub(super) fn hint_at_slips(range: &KeyRange, filters: &[WhereArg]) {
    for hint in range.hint().into_iter().chain(filters.iter().filter_map(WhereArg::hint)) {
        output::note(&format!("no record matches, and {hint}"));
    }
}

fn bounds_of(table: &OpenTable, range: &KeyRange) -> Outcome<IndexBounds> {
    let mut bounds = IndexBounds::ALL;
    if let Some(key) = &range.from {
        bounds.low = Bound::Included(table.key(key)?.into());
    }
    if let Some(key) = &range.to {
        bounds.high = Bound::Excluded(table.key(key)?.into());
    }
    if let Some(prefix) = &range.prefix {
        bounds = bounds.and(IndexBounds::prefix(&table.key_prefix(prefix)?));
    }
    Ok(bounds)
}
