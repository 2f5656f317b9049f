//! `scan`, and the reading of pages that `dump` and `delete` use too.

use std::path::Path;
use std::sync::Arc;

use bytes::Bytes;
use tabularaft::admin::ScanPlan;
use tabularaft::admin::protocol::{Comparison, PAGE_RECORDS_MAX, ReadMode, ScanRequest};

use crate::args::{GlobalArgs, KeyRange, ScanArgs, WhereArg};
use crate::failure::{Context, Outcome};
use crate::files::output_file::OutputFile;
use crate::files::records::{Format, RecordWriter};
use crate::output;
use crate::session::OpenTable;

/// Prints records in key order.
pub(super) async fn run(global: &GlobalArgs, args: &ScanArgs) -> Outcome {
    let table = OpenTable::open(global, &args.table).await?;
    let named = format!("table {}", args.table);
    let mut request =
        ScanRequest { reverse: args.reverse, ..of_range(&table, &args.range, args.read.mode.into())? };
    let mut comparisons = Vec::new();
    for filter in &args.filters {
        match filter {
            WhereArg::Equal(filter) => request.filters.push(filter.clone()),
            WhereArg::Compared(comparison) => comparisons.push(comparison.clone()),
        }
    }
    if args.explain {
        return output::show(
            args.output.json,
            &table.client.explain_where(&request, &comparisons).await?,
            explained,
        );
    }
    let format = args.format.unwrap_or(if args.output.json { Format::Json } else { Format::Ndjson });
    let stdout = OutputFile::open(Path::new("-"), false)?;
    let mut writer =
        RecordWriter::new(stdout, format, Arc::clone(&table.layout), &args.fields).context(&named)?;
    let mut pages = Pages { comparisons, ..Pages::new(&table, request) };
    let limit = args.limit.unwrap_or(u64::MAX);
    let mut found = 0;
    while found < limit
        && let Some(records) = pages.next(limit - found).await?
    {
        for (record, _) in records.iter().zip(found..limit) {
            found += 1;
            if !args.count {
                writer.push(writer.text(record).map_err(|error| table.unreadable(record, error))?)?;
            }
        }
    }
    pages.close().await;
    if args.count { output::print(&format!("{found}\n")) } else { writer.finish() }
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

/// A scan of a range of keys.
pub(super) fn of_range(table: &OpenTable, range: &KeyRange, read: ReadMode) -> Outcome<ScanRequest> {
    Ok(ScanRequest {
        from: range.from.as_deref().map(|key| table.key(key)).transpose()?,
        to: range.to.as_deref().map(|key| table.key(key)).transpose()?,
        prefix: range.prefix.as_deref().map(|prefix| table.key_prefix(prefix)).transpose()?,
        ..whole_table(table, read)
    })
}

/// A scan of all records.
pub(super) fn whole_table(table: &OpenTable, read: ReadMode) -> ScanRequest {
    ScanRequest {
        table: table.reference.clone(),
        from: None,
        to: None,
        prefix: None,
        filters: Vec::new(),
        reverse: false,
        limit: PAGE_RECORDS_MAX,
        after: None,
        read,
    }
}

/// The pages of a scan.
pub(super) struct Pages<'t> {
    table: &'t OpenTable,
    request: ScanRequest,
    comparisons: Vec<Comparison>,
    has_ended: bool,
}

impl<'t> Pages<'t> {
    pub(super) fn new(table: &'t OpenTable, request: ScanRequest) -> Self {
        Self { table, request, comparisons: Vec::new(), has_ended: false }
    }

    /// Further records, of which `limit` are wanted; nothing at the end.
    pub(super) async fn next(&mut self, limit: u64) -> Outcome<Option<Vec<Bytes>>> {
        if self.has_ended {
            return Ok(None);
        }
        self.request.limit = u32::try_from(limit).unwrap_or(u32::MAX).min(PAGE_RECORDS_MAX);
        let page = self.table.client.scan_where(&self.request, &self.comparisons).await?;
        self.table.check_shape().await?;
        self.has_ended = page.next.is_none();
        self.request.after = page.next;
        Ok(Some(page.records))
    }

    /// Lets the node release the view of a scan that has not reached its end. Nodes of every release do so after a last
    /// page, so this asks for an empty one.
    async fn close(self) {
        let Some(cursor) = self.request.after else { return };
        let nothing = ScanRequest { to: Some(Bytes::new()), ..whole_table(self.table, ReadMode::Local) };
        // Otherwise the view expires.
        let _ = self.table.client.scan(&nothing, Some(cursor)).await;
    }
}
