//! `scan`, and the reading of pages that `dump` and `delete` use too.

use std::cmp::Ordering;
use std::path::Path;
use std::sync::Arc;

use bytes::Bytes;
use tabularaft::admin::ScanPlan;
use tabularaft::admin::protocol::{Cursor, PAGE_RECORDS_MAX, ReadMode, ScanRequest};
use tabularaft::schema::__private::FieldPath;
use tabularaft::schema::{Layout, RecordError, Value};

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
            WhereArg::Compared { field, orderings, value } => {
                comparisons.push(Comparison::new(&table.layout, field, orderings, value).context(&named)?);
            }
        }
    }
    if args.explain {
        return output::show(args.output.json, &table.client.explain(&request).await?, explained);
    }
    let format = args.format.unwrap_or(if args.output.json { Format::Json } else { Format::Ndjson });
    let stdout = OutputFile::open(Path::new("-"), false)?;
    let mut writer =
        RecordWriter::new(stdout, format, Arc::clone(&table.layout), &args.fields).context(&named)?;
    let (mut pages, limit, mut found) = (Pages::new(&table, request), args.limit.unwrap_or(u64::MAX), 0);
    while found < limit
        && let Some(records) =
            pages.next(if comparisons.is_empty() { limit - found } else { u64::MAX }).await?
    {
        for record in &records {
            let unreadable = |error| table.unreadable(record, error);
            if found < limit && passes(&table.layout, record, &comparisons).map_err(unreadable)? {
                found += 1;
                if !args.count {
                    writer.push(writer.text(record).map_err(unreadable)?)?;
                }
            }
        }
    }
    if args.count { output::print(&format!("{found}\n")) } else { writer.finish() }
}

/// A condition that is checked here, on the records that the node sends.
struct Comparison {
    path: FieldPath,
    orderings: &'static [Ordering],
    value: Value,
}

impl Comparison {
    fn new(layout: &Layout, field: &str, orderings: &'static [Ordering], text: &str) -> Result<Self, String> {
        let path = layout.path(field)?;
        let value = path.of().parse_text(text).map_err(|error| error.within(field).to_string())?;
        let comparison = Self { path, orderings, value };
        if !comparison.is_inequality() && !comparison.path.of().has_order() {
            return Err(format!(
                "field `{field}` is of type {}, which has no order: compare it with = or !=",
                comparison.path.of()
            ));
        }
        Ok(comparison)
    }

    fn is_inequality(&self) -> bool {
        self.orderings == [Ordering::Less, Ordering::Greater]
    }

    /// A missing value is unequal to all others, but neither less nor greater.
    fn holds(&self, found: &Value) -> bool {
        self.orderings.contains(&found.cmp(&self.value)) && (self.is_inequality() || !found.is_null())
    }
}

fn passes(layout: &Layout, record: &[u8], comparisons: &[Comparison]) -> Result<bool, RecordError> {
    let values = if comparisons.is_empty() { Vec::new() } else { layout.values(record)? };
    for comparison in comparisons {
        if !comparison.holds(
            &*comparison.path.value(values.get(comparison.path.first_field()).unwrap_or(&Value::Null))?,
        ) {
            return Ok(false);
        }
    }
    Ok(true)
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
    after: Option<Cursor>,
    has_ended: bool,
}

impl<'t> Pages<'t> {
    pub(super) fn new(table: &'t OpenTable, request: ScanRequest) -> Self {
        Self { table, request, after: None, has_ended: false }
    }

    /// At most `limit` further records; nothing at the end.
    pub(super) async fn next(&mut self, limit: u64) -> Outcome<Option<Vec<Bytes>>> {
        if self.has_ended {
            return Ok(None);
        }
        self.request.limit = u32::try_from(limit).unwrap_or(u32::MAX).min(PAGE_RECORDS_MAX);
        let page = self.table.client.scan(&self.request, self.after.take()).await?;
        self.table.check_shape().await?;
        (self.has_ended, self.after) = (page.next.is_none(), page.next);
        Ok(Some(page.records))
    }
}
