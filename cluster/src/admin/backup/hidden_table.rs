//! The table of a reserved name that a restore fills, compares with the backup, and has migrated.

use std::sync::Arc;

use tabularaft_engine::system::restoring_name::hidden_name;
use tabularaft_schema::{IndexDef, TableDef, TableId, TableName, TableOption, TableOptions};
use tabularaft_store::{ContentDigest, TableSummary};

use super::error::BackupFailure;
use super::expiry_rules::FullDefinition;
use super::new_table::NewTable;
use super::progress::OnProgress;
use crate::admin::protocol::{
    AdminRequest, LayoutRequest, OperationStatus, Outcome, RestoreRequest, TableRef,
};
use crate::admin::{AdminClient, AdminError, AdminErrorKind};

/// A node reads a table of this size within the timeout of one request.
const DIGEST_AT_ONCE_BYTES_MAX: u64 = 8 * 1024 * 1024;

/// Creates the hidden table for this definition, and replaces one that an interrupted restore left behind. The table is
/// complete only after [`add_later_indexes`].
pub(super) async fn create(client: &AdminClient, table: &FullDefinition) -> Result<TableRef, AdminError> {
    let FullDefinition { def, layout } = table;
    let name = hidden_name(&def.name);
    // Asked first, because the audit log would list the drop of a missing table as a failed command.
    if id_of(client, &name).await?.is_some() {
        remove(client, &name).await?;
    }

    let indexes = split_indexes(table).0.to_vec();
    let hidden = FullDefinition {
        def: TableDef { name: name.clone(), options: while_loading(&def.options), indexes, ..def.clone() },
        layout: Arc::clone(layout),
    };
    match create_table(client, &hidden).await? {
        (id, true) => Ok(TableRef { name, id }),
        (_, false) => Err(taken_over(&def.name)),
    }
}

/// The indexes that a table has while it is filled, and those that are added afterwards.
///
/// A build writes each page of a stored index once, while a load would rewrite most pages at each checkpoint. An index over a
/// function cannot be added while a member lacks the function, so it exists from the start, and with it the indexes that are
/// listed before it. The index of an expiry field comes with the layout, and adding it later changes nothing.
fn split_indexes(table: &FullDefinition) -> (&[IndexDef], &[IndexDef]) {
    let indexes = &table.def.indexes;
    if !table.layout.stores_indexes() {
        return (indexes, &[]);
    }

    let last_function = indexes.iter().rposition(|index| !index.can_be_stored());
    indexes.split_at(last_function.map_or(0, |position| position + 1))
}

/// Builds the indexes that [`create`] has left out.
pub(super) async fn add_later_indexes(
    client: &AdminClient,
    hidden: &TableRef,
    table: &FullDefinition,
    on_progress: OnProgress<'_>,
) -> Result<(), AdminError> {
    for index in split_indexes(table).1 {
        // An index is added by the table's name, which another restore may have taken during the former build.
        if id_of(client, &hidden.name).await? != Some(hidden.id) {
            return Err(taken_over(&table.def.name));
        }

        let request = AdminRequest::IndexAdd { table: hidden.name.clone(), index: index.clone() };
        client
            .operate_step(&request, |status| {
                on_progress(&OperationStatus::running("indexing", status.progress))
            })
            .await?;
    }
    Ok(())
}

pub(super) fn taken_over(table: &TableName) -> AdminError {
    AdminError::refused(format!(
        "another restore is loading table {table}, and has ended this restore; wait for its end"
    ))
}

/// Drops the hidden table of this restore. False if another restore has taken its name, whose table stays.
pub(super) async fn remove_own(client: &AdminClient, hidden: &TableRef) -> Result<bool, AdminError> {
    match id_of(client, &hidden.name).await? {
        Some(id) if id == hidden.id => remove(client, &hidden.name).await.map(|()| true),
        other => Ok(other.is_none()),
    }
}

async fn id_of(client: &AdminClient, name: &TableName) -> Result<Option<TableId>, AdminError> {
    match client.table(name).await {
        Ok(info) => Ok(Some(info.id)),

        Err(error) if error.kind == AdminErrorKind::NotFound => Ok(None),
        Err(error) => Err(error),
    }
}

async fn remove(client: &AdminClient, name: &TableName) -> Result<(), AdminError> {
    match client.ask(&AdminRequest::TableDrop { table: name.clone() }).await {
        Err(error) if !matches!(error.kind, AdminErrorKind::NotFound | AdminErrorKind::Refused) => Err(error),
        _ => Ok(()),
    }
}

/// Creates a table with its layout.
pub(super) async fn create_table(
    client: &AdminClient,
    table: &FullDefinition,
) -> Result<(TableId, bool), AdminError> {
    let (def, layout) = (Box::new(table.def.clone()), Arc::clone(&table.layout));
    client.ask_for(&AdminRequest::Layouts(LayoutRequest::Create { def, layout, restores: true })).await
}

/// Compares the digest of a hidden table with that of the table `name` in the backup.
pub(super) async fn compare(
    client: &AdminClient,
    hidden: &TableRef,
    name: &TableName,
    saved: &TableSummary,
) -> Result<(), BackupFailure> {
    let found = digest(client, hidden, saved.bytes).await?;
    if found == saved.content {
        return Ok(());
    }
    let said = |digest: ContentDigest| format!("{} records with digest {digest}", digest.records);
    Err(BackupFailure::Differs { table: name.clone(), expected: said(saved.content), found: said(found) })
}

/// The digest of a large table is an operation.
async fn digest(client: &AdminClient, hidden: &TableRef, bytes: u64) -> Result<ContentDigest, AdminError> {
    if bytes <= DIGEST_AT_ONCE_BYTES_MAX {
        return client.ask_for(&AdminRequest::ContentDigest { table: hidden.clone() }).await;
    }

    let request = AdminRequest::Restore(RestoreRequest::Digest { table: hidden.clone() });
    match client.operate_step(&request, |_| {}).await? {
        Outcome::ContentDigest(found) => Ok(found),
        _ => Err(AdminError::internal("the comparison has ended without a digest")),
    }
}

/// Has the running programs migrate, expand and index a hidden table, and notes the definition that results.
/// With `tolerates_refusal`, a table that a program cannot migrate stays as it is.
pub(super) async fn prepare(
    client: &AdminClient,
    hidden: &TableRef,
    table: &mut NewTable,
    tolerates_refusal: bool,
    on_progress: OnProgress<'_>,
) -> Result<(), AdminError> {
    if table.preparers.is_empty() {
        return Ok(());
    }
    let takes = table.loaded.def.name.clone();
    // Only the first member sets the options: a later one would undo what the first one's declaration has changed.
    let mut options = options_to_set(&table.loaded.def.options);
    for member in &table.preparers {
        let request = RestoreRequest::Prepare {
            member: member.clone(),
            table: hidden.clone(),
            takes: takes.clone(),
            options: std::mem::take(&mut options),
        };
        match client.operate_step(&AdminRequest::Restore(request), &mut *on_progress).await {
            Err(error) if error.kind == AdminErrorKind::Refused && !tolerates_refusal => {
                return Err(AdminError::refused(format!(
                    "the program of {member} cannot bring table {takes} of the backup to its record type, so no table was \
                     replaced: {error}; restore beside the table with --into {takes}=NEW, or without the migration with \
                     --exact-definition"
                )));
            }
            Err(error) if error.kind != AdminErrorKind::Refused => return Err(error),
            _ => {}
        }
    }

    let def = client.table(&hidden.name).await?.def;
    let layout = client.stored_layout(&hidden.name).await?.layout;
    table.note_prepared(FullDefinition { def: TableDef { name: takes, ..def }, layout });
    Ok(())
}

/// The options of a table that is being filled. Those that could refuse or delete records are set afterwards.
fn while_loading(options: &TableOptions) -> TableOptions {
    let TableOptions { owned, local_content, .. } = *options;
    // A record was within the limits when it was written, which may have been those of another cluster.
    TableOptions { owned, local_content, record_bytes_max: Some(u32::MAX), ..TableOptions::default() }
}

/// The changes that turn the options of a filled table into these. A migration may have given the table a `ttl`, so
/// that option is always set.
pub(super) fn options_to_set(options: &TableOptions) -> Vec<TableOption> {
    let mut changes =
        options.changes_from(&TableOptions { ttl_ms: options.ttl_ms, ..while_loading(options) });
    changes.push(TableOption::TtlMs(options.ttl_ms));
    changes
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_options_that_are_set_after_loading_make_up_the_whole() {
        let options = TableOptions {
            owned: true,
            load_order: 3,
            record_bytes_max: Some(9),
            read_only: true,
            ttl_ms: Some(1),
            records_max: Some(2),
            bytes_max: Some(4),
            ..TableOptions::default()
        };
        let set = options_to_set(&options);
        let made = set.iter().fold(while_loading(&options), |options, option| options.with(*option));
        assert_eq!(made, options);
        let least = [TableOption::RecordBytesMax(None), TableOption::TtlMs(None)];
        assert_eq!(options_to_set(&TableOptions::default()), least);
    }
}
