//! `scan`, and the reading of pages that `dump` and `delete` use too.

use std::ops::Bound;
use std::path::Path;
use std::sync::Arc;

use bytes::Bytes;
use tabularaft::admin::ScanPlan;
use tabularaft::admin::protocol::ReadMode;
use tabularaft::remote::raw::Selection;
use tabularaft::store::IndexBounds;

use crate::args::{GlobalArgs, KeyRange, ScanArgs, WhereArg};
use crate::failure::{Context, Failure, Outcome};
use crate::files::output_file::OutputFile;
use crate::files::records::{Format, RecordWriter};
use crate::output;
use crate::session::{OpenTable, Records};

/// Prints records in key order.
pub(super) async fn run(global: &GlobalArgs, args: &ScanArgs) -> Outcome {
    let table = OpenTable::open(global, &args.table).await?;
    let read = args.read.mode.into();
    let mut selection = Selection::of_keys(table.shape(), bounds_of(&table, &args.range)?);
    selection.reverse = args.reverse;
    for filter in &args.filters {
        match filter {
            WhereArg::Equal(filter) => selection.conditions.0.push(filter.clone()),
            WhereArg::Compared(comparison) => selection.conditions.1.push(comparison.clone()),
        }
    }

    if args.explain {
        if let Some(parts) = &table.sharded {
            return Err(Failure::new(format_args!(
                "table {} is sharded; run this at each shard, for the table {}",
                args.table, parts.shape.def.name
            )));
        }
        return output::show(
            args.output.json,
            &table.node_records(read).explain(&selection).await?,
            explained,
        );
    }

    selection.limit = args.limit.and_then(|limit| limit.try_into().ok()).unwrap_or(usize::MAX);
    let format = args.format.unwrap_or(if args.output.json { Format::Json } else { Format::Ndjson });
    let stdout = OutputFile::open(Path::new("-"), false)?;
    let mut writer = RecordWriter::new(stdout, format, Arc::clone(&table.layout), &args.fields)
        .context(format_args!("table {}", args.table))?;
    if args.count {
        return output::print(&format!("{}\n", table.records(read).count(selection).await?));
    }

    let mut pages = Pages::new(&table, read, selection);
    while let Some(records) = pages.next().await? {
        for record in &records {
            writer.push(writer.text(record).map_err(|error| table.unreadable(record, error))?)?;
        }
    }
    writer.finish()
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

/// The encoded keys of a range on the command line.
pub(super) fn bounds_of(table: &OpenTable, range: &KeyRange) -> Outcome<IndexBounds> {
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

/// The pages of a scan.
pub(super) struct Pages<'t> {
    records: Records<'t>,
    /// Its limit is the number of records that are still wanted.
    selection: Selection,
    after: Option<Vec<u8>>,
}

impl<'t> Pages<'t> {
    fn new(table: &'t OpenTable, read: ReadMode, selection: Selection) -> Self {
        Self { records: table.records(read), selection, after: None }
    }

    /// All records between the bounds.
    pub(super) fn between(table: &'t OpenTable, read: ReadMode, keys: IndexBounds) -> Self {
        Self::new(table, read, Selection::of_keys(table.shape(), keys))
    }

    /// Further records; nothing at the end.
    pub(super) async fn next(&mut self) -> Outcome<Option<Vec<Bytes>>> {
        if self.selection.limit == 0 {
            if let Some(cursor) = self.after.take() {
                self.records.release(cursor).await;
            }
            return Ok(None);
        }

        let page = self.records.page(self.selection.clone(), self.after.take()).await?;
        let records: Vec<_> =
            page.rows.into_iter().take(self.selection.limit).map(|row| row.record).collect();
        self.selection.limit = if page.next.is_some() { self.selection.limit - records.len() } else { 0 };
        self.after = page.next;
        Ok(Some(records))
    }
}
