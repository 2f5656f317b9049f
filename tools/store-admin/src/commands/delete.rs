//! `delete`

use bytes::Bytes;
use tabularaft::Progress;
use tabularaft::admin::protocol::{FieldFilter, ReadMode};
use tabularaft::remote::raw::{Selection, Writes};
use tabularaft::schema::IndexOn;
use tabularaft::store::IndexBounds;

use super::scan::{Pages, hint_at_slips, selection_of};
use crate::args::{DeleteArgs, GlobalArgs, WhereArg, YesFlag};
use crate::failure::{Failure, Outcome};
use crate::output::{self, Bar};
use crate::session::OpenTable;

/// How often the matching records are looked for, while other writers change some of them before their deletion.
const PASSES_MAX: usize = 20;

/// Deletes the records of a key, of a range or of conditions. It is no failure if there are none.
pub(super) async fn run(global: &GlobalArgs, args: &DeleteArgs) -> Outcome {
    let has_conditions = !args.filters.is_empty();
    if has_conditions && !args.yes && !args.dry_run && !output::can_ask() {
        return Err(Failure::new(
            "without a terminal, `delete --where` needs --yes; --dry-run counts the records; nothing was deleted",
        ));
    }

    let table = OpenTable::open_to_write(global, &args.table).await?;
    if let Some(key) = &args.key {
        return delete_key(&table, key, args.dry_run).await;
    }

    let selection = selection_of(&table, &args.range, &args.filters)?;
    refuse_slips(&table, &args.filters).await?;

    let (verb, records) = if args.dry_run {
        ("would delete", count(&table, &selection).await?)
    } else {
        confirm(&table, &selection, args).await?;
        ("deleted", Deletion::new(global, &table, selection).run(has_conditions).await?)
    };
    if records == 0 {
        hint_at_slips(&args.range, &args.filters);
    }
    output::print(&format!("{verb} {}\n", output::records(records)))
}

async fn delete_key(table: &OpenTable, key: &str, is_dry_run: bool) -> Outcome {
    if is_dry_run {
        let found = table.records(ReadMode::Linearizable).get(table.key(key)?).await?;
        return output::print(&format!("would delete {}\n", output::records(found.len() as u64)));
    }

    match table.write(Writes::Delete(vec![table.key(key)?])).await? {
        0 => output::print(&format!("there was no record with key {key}\n")),
        records => output::print(&format!("deleted {}\n", output::records(records))),
    }
}

/// A slip in `!=` or `<` matches records that were meant to stay. A value that some record has is no slip.
async fn refuse_slips(table: &OpenTable, filters: &[WhereArg]) -> Outcome {
    for filter in filters {
        let (WhereArg::Compared(comparison), Some(hint)) = (filter, filter.hint()) else { continue };
        let mut with_value = Selection::of_keys(table.shape(), IndexBounds::ALL);
        let on = IndexOn::Field(comparison.field.clone());
        with_value.conditions.0.push(FieldFilter { on, equals: comparison.value.clone() });

        if count(table, &with_value).await? == 0 {
            return Err(Failure::new(format_args!(
                "{hint}; no record has that value, and nothing was deleted"
            )));
        }
    }
    Ok(())
}

async fn count(table: &OpenTable, selection: &Selection) -> Outcome<u64> {
    Ok(table.records(ReadMode::Linearizable).count(selection.clone()).await?)
}

async fn confirm(table: &OpenTable, selection: &Selection, args: &DeleteArgs) -> Outcome {
    let confirmed = YesFlag { yes: args.yes };
    let name = &args.table;
    if args.filters.is_empty() || args.yes {
        return output::confirm(
            confirmed,
            &format!("Delete all records of table {name} in this range of keys?"),
        );
    }

    let records = output::records(count(table, selection).await?);
    output::confirm(confirmed, &format!("Delete the matching records of table {name}, at present {records}?"))
}

/// Deletes one page at a time, so other writes continue between the pages.
struct Deletion<'t> {
    table: &'t OpenTable,
    selection: Selection,
    bar: Bar,
    done: Progress,
}

impl<'t> Deletion<'t> {
    fn new(global: &GlobalArgs, table: &'t OpenTable, selection: Selection) -> Self {
        let bar = Bar::new(&format!("delete from {}", table.reference.name), global.progress);
        Self { table, selection, bar, done: Progress::default() }
    }

    /// Returns how many records were deleted.
    async fn run(mut self, has_conditions: bool) -> Outcome<u64> {
        let ended = if has_conditions { self.delete_matches().await } else { self.delete_keys().await };
        self.bar.finish();

        let deleted = output::records(self.done.records);
        ended.map_err(|failure| {
            Failure::new(format_args!("{}; deleted before: {deleted}", failure.message()))
        })?;
        Ok(self.done.records)
    }

    async fn delete_keys(&mut self) -> Outcome {
        let deleting = self.pages().for_each(async |records| {
            let def = &self.table.info.def;
            let keys =
                records.iter().map(|record| def.key_of_record(record).map(|key| key.into_bytes().into()));
            let mut keys: Vec<Bytes> = keys.collect::<Result<_, _>>().map_err(Failure::new)?;
            keys.dedup();

            if !keys.is_empty() {
                self.write(Writes::Delete(keys)).await?;
            }
            Ok(())
        });
        deleting.await
    }

    /// A record is deleted only as it was read. One that has changed may still match, so another pass looks again.
    async fn delete_matches(&mut self) -> Outcome {
        for _ in 0..PASSES_MAX {
            let mut has_missed = false;
            let deleting = self.pages().for_each(async |records| {
                let found = records.len() as u64;
                if found > 0 {
                    has_missed |=
                        self.write(Writes::DeleteRecords(self.table.shape(), records)).await? < found;
                }
                Ok(())
            });
            deleting.await?;

            if !has_missed {
                return Ok(());
            }
        }
        Err(Failure::new(
            "some matching records keep changing, so they are not deleted; run the command again, or delete them by their keys",
        ))
    }

    fn pages(&self) -> Pages<'t> {
        Pages::new(self.table, ReadMode::Linearizable, self.selection.clone())
    }

    async fn write(&mut self, writes: Writes) -> Outcome<u64> {
        let deleted = self.table.write(writes).await?;
        self.done.records += deleted;
        self.bar.show(self.done);
        Ok(deleted)
    }
}
