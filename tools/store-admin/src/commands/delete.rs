//! `delete`

use std::sync::Arc;

use tabularaft::admin::protocol::{FieldFilter, ReadMode};
use tabularaft::internal::raw::{Selection, Writes};
use tabularaft::internal::store::IndexBounds;
use tabularaft::schema::IndexOn;

use super::deletion::Deletion;
use super::scan::{hint_at_slips, selection_of};
use crate::args::{DeleteArgs, GlobalArgs, WhereArg, YesFlag};
use crate::failure::{Failure, Outcome};
use crate::output;
use crate::session::OpenTable;

/// Deletes the records of a key, of a range or of conditions. It is no failure if there are none.
pub(super) async fn run(global: &GlobalArgs, args: &DeleteArgs) -> Outcome {
    let has_conditions = !args.filters.is_empty();
    if has_conditions && !args.yes && !args.dry_run && !output::can_ask() {
        return Err(Failure::new(
            "without a terminal, `delete --where` needs --yes; --dry-run counts the records; nothing was deleted",
        ));
    }

    let table = Arc::new(OpenTable::open_to_write(global, &args.table).await?);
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
