//! `index add|drop|list`

use tabularaft::TableName;
use tabularaft::admin::{AdminError, AdminErrorKind};
use tabularaft::schema::IndexDef;

use super::changed_table::{ChangedTable, Part};
use super::table_listings;
use crate::args::{AddIndexArgs, GlobalArgs, IndexCommand, over_path};
use crate::failure::{Failure, Outcome};
use crate::output;

pub(super) async fn run(global: &GlobalArgs, command: IndexCommand) -> Outcome {
    match command {
        IndexCommand::Add(args) => add(global, &args).await,
        IndexCommand::Drop { table, name } => drop_index(global, &table, &name).await,
        IndexCommand::List { table, output: flag } => {
            table_listings::indexes(global, &table, flag.json).await
        }
    }
}

/// The index that one part is to get.
struct Addition<'a> {
    part: &'a Part,
    index: IndexDef,
    /// False if the part has the index already.
    is_new: bool,
}

async fn add(global: &GlobalArgs, args: &AddIndexArgs) -> Outcome {
    let table = ChangedTable::open(global, &args.table).await?;
    let mut additions = Vec::new();
    for part in &table.parts {
        additions.push(plan_addition(&table, part, args).await?);
    }

    table.begin().await?;
    let title = format!("index {} by {}", args.table, args.name);
    let mut added: Vec<&Part> = Vec::new();
    for Addition { part, index, is_new } in additions {
        // Also if the part has the index: this waits until the index is built.
        let building = table.operate(part, &title, async |progress| {
            part.client.add_index(&part.table, index, progress).await
        });
        match building.await {
            Ok(()) => added.extend(is_new.then_some(part)),
            Err(cause) if cause.kind == AdminErrorKind::Refused && table.is_sharded() => {
                // A shard that lacks room keeps the index, and builds the index once there is room.
                return Err(match has_index(part, &args.name).await {
                    Ok(false) => take_back(args, &added, part, &cause).await,
                    _ => table.stopped_at(part, cause),
                });
            }
            Err(cause) => return Err(table.stopped_at(part, cause)),
        }
    }
    table.finish().await?;
    output::print(&format!("added index {} to {}\n", args.name, args.table))
}

async fn plan_addition<'a>(
    table: &ChangedTable<'_>,
    part: &'a Part,
    args: &AddIndexArgs,
) -> Outcome<Addition<'a>> {
    let info = part.client.table(&part.table).await.map_err(|error| part.refusal(error))?;
    let index = over_path(args.definition(), |name| info.def.shape.field(name).is_some());
    let is_new = info.def.index(&index.name).is_none();
    // The one cluster of an ordinary table checks the rest itself.
    if !table.is_sharded() {
        return Ok(Addition { part, index, is_new });
    }

    let mut next = info.def.clone();
    match info.def.index(&index.name) {
        None => next.indexes.push(index.clone()),
        Some(present) if *present == index => {}
        Some(_) => {
            return Err(part.refusal(format_args!(
                "another index has the name {0}; run `store-admin index drop {1} {0}` first, or choose another name",
                index.name, args.table
            )));
        }
    }
    let layout = part.client.layout(&info).await.map_err(|error| part.refusal(error))?;
    next.validate().map_err(Failure::new)?;
    layout.check_table(&next).map_err(Failure::new)?;
    table.check_definition(&next)?;
    Ok(Addition { part, index, is_new })
}

/// One shard cannot have the index, as when it has duplicates. The shards that this command gave the index drop it again.
async fn take_back(args: &AddIndexArgs, added: &[&Part], refusing: &Part, cause: &AdminError) -> Failure {
    let mut are_dropped = true;
    for part in added {
        are_dropped &= part.client.drop_index(&part.table, &args.name).await.is_ok();
    }

    let shard = refusing.shard.as_deref().unwrap_or_default();
    let state = match are_dropped {
        true => "the index was added to no shard".to_owned(),
        false => format!(
            "`store-admin index drop {} {}` drops the index from the other shards",
            args.table, args.name
        ),
    };
    Failure::new(format_args!("shard {shard}: {cause}; {state}"))
}

async fn drop_index(global: &GlobalArgs, name: &TableName, index: &str) -> Outcome {
    let table = ChangedTable::open(global, name).await?;
    let mut indexed = Vec::new();
    for part in &table.parts {
        if !table.is_sharded() || has_index(part, index).await? {
            indexed.push(part);
        }
    }
    if indexed.is_empty() {
        return Err(Failure::new(format_args!(
            "table {name} has no index {index} in any shard; `store-admin index list {name}` lists the indexes"
        )));
    }

    table.begin().await?;
    for part in indexed {
        part.client.drop_index(&part.table, index).await.map_err(|cause| table.stopped_at(part, cause))?;
    }
    table.finish().await?;
    output::print(&format!("dropped index {index} of {name}\n"))
}

async fn has_index(part: &Part, index: &str) -> Outcome<bool> {
    let info = part.client.table(&part.table).await.map_err(|error| part.refusal(error))?;
    Ok(info.def.index(index).is_some())
}
