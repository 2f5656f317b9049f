//! `delete`

use std::sync::Arc;

use tabularaft::admin::protocol::{FieldFilter, ReadMode};
use tabularaft::internal::raw::{Selection, Writes};
use tabularaft::internal::store::IndexBounds;
use tabularaft::schema::IndexOn;

use super::deletion::Deletion;
use super::scan::{hint_at_slips, selection_of};
use crate::args::{Consent, DeleteArgs, GlobalArgs, WhereArg};
use crate::failure::{Failure, Outcome};
use crate::output;
use crate::session::OpenTable;

/// Deletes the records of a key, of a range or of conditions. It is no failure if there are none.
pub(super) async fn run(global: &GlobalArgs, args: &DeleteArgs, consent: Consent) -> Outcome {
    let table = Arc::new(OpenTable::open_to_write(global, &args.table).await?);
    if let Some(key) = &args.key {
        return delete_key(&table, key, args.dry_run).await;
    }

    let selection = selection_of(&table, &args.range, &args.filters)?;
    refuse_slips(&table, &args.filters).await?;

    let (verb, records) = if args.dry_run {
        ("would delete", count(&table, &selection).await?)
    } else {
        confirm(&table, &selection, consent).await?;
        ("deleted", Deletion::new(global, &table, selection).run(!args.filters.is_empty()).await?)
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

async fn confirm(table: &OpenTable, selection: &Selection, consent: Consent) -> Outcome {
    // The count would read the records once more.
    if consent == Consent::Given {
        return Ok(());
    }
    let records = output::records(count(table, selection).await?);
    let name = &table.reference.name;
    output::confirm(
        consent,
        &format!("The command deletes the matching records of table {name}, at present {records}."),
    )
}
