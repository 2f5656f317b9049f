//! `copy-table`, `move-copy`, `del-copy`

use tabularaft::TableName;
use tabularaft::admin::AdminClient;
use tabularaft::admin::gateway::CopyReview;
use tabularaft::admin::protocol::Outcome as Operation;

use crate::args::{CopyTableArgs, DelCopyArgs, GlobalArgs, MoveCopyArgs};
use crate::failure::{Failure, Outcome};
use crate::output;
use crate::session::connect;

use super::with_bar;

/// Creates a copy of a table on a node, and prints the digest that the new copy and the others share.
pub(super) async fn copy(global: &GlobalArgs, args: &CopyTableArgs) -> Outcome {
    let client = connect(global).await?;
    let table = client.table(&args.table).await?.def;
    let mode = args.copy.unwrap_or(table.copy);
    let review = CopyReview::new(client.detailed_status().await?);
    let warnings = review.copy(&table, &args.to, args.copy).map_err(Failure::new)?;

    let title = format!("copy {} to {}", args.table, args.to);
    let outcome = with_bar(&title, global, async |progress| {
        client.copy_table(&args.table, &args.to, args.from.as_ref(), mode, progress).await
    })
    .await?;
    let Operation::Copied { records, bytes, digest, from } = outcome else {
        return Err(Failure::new("the node ended the copy with a reply that belongs to another operation"));
    };
    warn_of(&warnings);
    warn_of_few_disks(&client, Some(&args.table)).await;
    let from = from.map(|from| format!(" from {from}")).unwrap_or_default();
    output::print(&format!(
        "{} holds {} as {}: {}, {}{from}, digest {digest} verified\n",
        args.to,
        args.table,
        mode,
        output::records(records),
        output::bytes(bytes),
    ))
}

/// Moves a copy, and prints the digest that the new copy and the others share.
pub(super) async fn move_copy(global: &GlobalArgs, args: &MoveCopyArgs) -> Outcome {
    let client = connect(global).await?;
    let warnings =
        CopyReview::new(client.detailed_status().await?).movement(&args.table, &args.from, &args.to);
    let title = format!("move {} from {} to {}", args.table, args.from, args.to);
    let outcome = with_bar(&title, global, async |progress| {
        client.move_copy(&args.table, &args.from, &args.to, progress).await
    })
    .await?;
    warn_of(&warnings);
    warn_of_few_disks(&client, Some(&args.table)).await;
    let Operation::Copied { records, digest, .. } = outcome else {
        return Err(Failure::new("the node ended the move with a reply that belongs to another operation"));
    };
    output::print(&format!(
        "{} holds {} instead of {}: {}, digest {digest} verified\n",
        args.to,
        args.table,
        args.from,
        output::records(records),
    ))
}

/// Deletes a node's copy.
pub(super) async fn delete(global: &GlobalArgs, args: &DelCopyArgs) -> Outcome {
    let client = connect(global).await?;
    let warnings = CopyReview::new(client.detailed_status().await?).deletion(&args.table, &args.on);
    let title = format!("delete the copy of {} on {}", args.table, args.on);
    with_bar(&title, global, async |progress| client.delete_copy(&args.table, &args.on, progress).await)
        .await?;
    warn_of(&warnings);
    warn_of_few_disks(&client, Some(&args.table)).await;
    output::print(&format!("{} no longer holds {}\n", args.on, args.table))
}

/// After a change of copies or voters: says what this table, or any, no longer survives.
pub(super) async fn warn_of_few_disks(client: &AdminClient, table: Option<&TableName>) {
    // The change has succeeded, so a status that cannot be had does not fail the command.
    let Ok((_, details)) = client.detailed_status().await else { return };
    for (name, warning) in &details.on_few_disks {
        if table.is_none_or(|table| table == name) {
            output::warn(warning);
        }
    }
}

/// Prints what a [`CopyReview`] has found.
pub(super) fn warn_of(warnings: &[String]) {
    warnings.iter().for_each(|warning| output::warn(warning));
}
