//! `table list|info|create|drop|clear|rename|set|transform|contract`

use std::path::Path;

use tabularaft::schema::__private::{Mark, Named};
use tabularaft::schema::{CopyMode, Layout, TableDef, TableName, TableOptions, read_json};

use super::changed_table::{ChangedTable, REPETITION, warn_at_interrupted_change};
use super::named_table::NamedTable;
use super::stored_indexes::{IndexStorage, no_effect_note};
use super::{reshape, table_listings, transform};
use crate::args::{
    Consent, CreateArgs, Definition, DestroyArgs, FieldArg, GlobalArgs, TableCommand, over_path,
};
use crate::failure::{Context, Failure, Outcome};
use crate::files::text_file;
use crate::session::connect;
use crate::{output, sharded};

pub(super) async fn run(global: &GlobalArgs, command: TableCommand, consent: Consent) -> Outcome {
    match command {
        TableCommand::List(flag) => table_listings::list(global, flag.json).await,
        TableCommand::Info { table, definition: true, .. } => {
            table_listings::definition(global, &table).await
        }
        TableCommand::Info { table, output: flag, .. } => {
            table_listings::info(global, &table, flag.json).await
        }
        TableCommand::Create(args) => create(global, args).await,
        TableCommand::Drop(args) => drop_table(global, &args, consent).await,
        TableCommand::Clear(args) => clear(global, &args, consent).await,
        TableCommand::Rename { table, to } => rename(global, &table, &to).await,
        TableCommand::Set(args) => reshape::set(global, &args, consent).await,
        TableCommand::Transform(args) => transform::run(global, &args, consent).await,
        TableCommand::Contract(args) => reshape::contract(global, &args, consent).await,
    }
}

async fn drop_table(global: &GlobalArgs, args: &DestroyArgs, consent: Consent) -> Outcome {
    let table = &args.table;
    let client = connect(global).await?;
    let Some(sharded) = sharded::named(global, &client, table).await? else {
        let named = NamedTable::resolve(&client, table).await?;
        named.check_exists(&client).await?;
        output::confirm(
            consent,
            &format!("The command drops table {table} with all its records, on every node."),
        )?;
        named.check(&client).await?;
        client.drop_table(table).await?;

        return output::print(&format!("dropped {table}\n"));
    };

    sharded::require_suffix(table)?;
    output::confirm(
        consent,
        &format!("The command drops table {table} with all its records, on every shard."),
    )?;
    warn_at_interrupted_change(table, REPETITION);
    sharded.home.shards.drop_table(&sharded.name).await.map_err(|error| match error.may_have_happened() {
        true => Failure::new(format_args!("{error}; {REPETITION} to complete the drop")),
        false => Failure::new(format_args!("{error}; no shard was changed")),
    })?;
    output::print(&format!("dropped {table}\n"))
}

async fn clear(global: &GlobalArgs, args: &DestroyArgs, consent: Consent) -> Outcome {
    let name = &args.table;
    let table = ChangedTable::open(global, name).await?;
    if table.is_sharded() {
        sharded::require_suffix(name)?;
    }
    for part in table.parts.iter().filter(|_| table.is_sharded()) {
        let info = part.client.table(&part.table).await.map_err(|error| part.refusal(error))?;
        if info.def.options.read_only {
            return Err(part.refusal(format_args!(
                "the table is read-only; run `store-admin table set {name} --read-only off` first"
            )));
        }
    }
    let scope = if table.is_sharded() { ", on every shard" } else { "" };
    output::confirm(consent, &format!("The command deletes all records of table {name}{scope}."))?;

    table.begin().await?;
    let mut deleted = 0;
    for part in &table.parts {
        let written = part.client.clear_table(&part.table).await;
        deleted += written.map_err(|cause| table.stopped_at(part, cause))?.records;
    }
    table.finish().await?;
    output::print(&format!("deleted {} of {name}\n", output::records(deleted)))
}

/// A sharded table is refused: its handles would keep writing to renamed parts, which the mover no longer finds.
async fn rename(global: &GlobalArgs, table: &TableName, to: &TableName) -> Outcome {
    let client = connect(global).await?;
    if sharded::named(global, &client, table).await?.is_some() {
        return Err(Failure::new(format_args!(
            "table {table} is sharded, and cannot be renamed; stop its writers, run `store-admin shards create-table \
             {to} --like {table} --partition-key FIELDS`, copy the records with `store-admin dump {table} | store-admin \
             load {to} -`, and drop {table}"
        )));
    }

    sharded::check_name_is_free(global, &client, to).await?;
    client.rename_table(table, to).await?;
    output::print(&format!("{table} is now {to}\n"))
}

async fn create(global: &GlobalArgs, args: CreateArgs) -> Outcome {
    let (def, layout) = match (args.from_json, args.definition) {
        (Some(file), _) => definition_in(&file, global)?,
        (None, Some(args)) => definition(args)?,
        (None, None) => return Err(Failure::usage("neither a table nor --from-json is named")),
    };
    let name = def.name.clone();
    let wanted = IndexStorage {
        has_option: layout.stores_indexes(),
        has_disc_only_copy: def.copy == CopyMode::DiscOnly,
    };

    let client = connect(global).await?;
    sharded::check_name_is_free(global, &client, &name).await?;
    let (id, new) = client.create_table_with(def, layout).await?;

    let found = if new { None } else { IndexStorage::read(&client, &name).await };
    let actual = found.as_ref().unwrap_or(&wanted);
    if actual.has_option && !actual.has_disc_only_copy {
        output::note(&no_effect_note(&name));
    }

    match new {
        true => output::print(&format!("created {name} with id {}\n", id.0)),
        false if actual.has_option && !wanted.has_option => output::print(&format!(
            "{name} is there already, and keeps its option stored_indexes; the rest of the definition is the same\n"
        )),
        false => output::print(&format!("{name} is there already with the same definition\n")),
    }
}

fn definition_in(file: &Path, global: &GlobalArgs) -> Outcome<(TableDef, Layout)> {
    let json = read_json(text_file::read(file, global.encoding)?.as_bytes());
    json.and_then(Layout::read_definition).context(format_args!(
        "{} is not a table definition as `table info --definition` prints it",
        file.display()
    ))
}

/// Contradictions in the definition are found here, before anything is sent.
fn definition(args: Definition) -> Outcome<(TableDef, Layout)> {
    let mut builder =
        TableDef::builder(args.table.as_str()).map_err(Failure::usage)?.kind(args.kind).copy(args.copy);
    if let Some(name) =
        args.expires.as_ref().filter(|name| args.fields.iter().all(|field| field.name != **name))
    {
        return Err(Failure::usage(format!(
            "--expires names {name}, which no --field has; add --field {name}:timestamp"
        )));
    }
    let named = |field: FieldArg| {
        let expires = args.expires.as_ref() == Some(&field.name);
        Named::new(field.name, field.field_type).marked(Mark::Expires, expires)
    };
    let fields: Vec<Named> = args.fields.into_iter().map(named).collect();
    for field in &fields {
        builder = builder.field(field.name.as_str(), field.of.stored());
    }
    for field in args.key {
        builder = builder.key(field);
    }
    let unique = args.unique_indexes.into_iter().map(|index| index.0.unique());
    for index in args.indexes.into_iter().map(|index| index.0).chain(unique) {
        let index = over_path(index, |name| fields.iter().any(|field| field.name == name));
        builder = builder.add_index(index);
    }
    let ttl_ms = args.ttl.and_then(|ttl| ttl.0);
    let options = TableOptions {
        owned: args.owned,
        local_content: args.local_content,
        ttl_ms,
        ..TableOptions::default()
    };
    let def = builder.options(options).build().map_err(Failure::usage)?;
    let layout = Layout::new(def.shape.version, fields).with_stored_indexes(args.stored_indexes);
    layout.check_table(&def).map_err(Failure::usage)?;
    Ok((def, layout))
}
