//! `table list|info|create|drop|clear|rename|set|transform|contract`

use std::path::Path;

use tabularaft::schema::__private::{Mark, Named};
use tabularaft::schema::{Layout, TableDef, TableName, TableOptions, read_json};

use crate::args::{CreateArgs, Definition, DestroyArgs, FieldArg, GlobalArgs, TableCommand, over_path};
use crate::failure::{Context, Failure, Outcome};
use crate::files::text_file;
use crate::output;
use crate::session::connect;

use super::reshape;

pub(super) async fn run(global: &GlobalArgs, command: TableCommand) -> Outcome {
    match command {
        TableCommand::List(flag) => {
            let tables = connect(global).await?.tables().await?;
            if flag.json { output::print_json(&tables) } else { output::print(&output::list_text(&tables)) }
        }
        TableCommand::Info { table, definition, output: flag } => {
            info(global, &table, definition, flag.json).await
        }
        TableCommand::Create(args) => create(global, args).await,
        TableCommand::Drop(DestroyArgs { table, confirmed }) => {
            let client = connect(global).await?;
            output::confirm(confirmed, &format!("Drop table {table} with all its records, on every node?"))?;
            client.drop_table(&table).await?;
            output::print(&format!("dropped {table}\n"))
        }
        TableCommand::Clear(DestroyArgs { table, confirmed }) => {
            let client = connect(global).await?;
            output::confirm(confirmed, &format!("Delete all records of table {table}?"))?;
            let written = client.clear_table(&table).await?;
            output::print(&format!("deleted {} of {table}\n", output::records(written.records)))
        }
        TableCommand::Rename { table, to } => {
            connect(global).await?.rename_table(&table, &to).await?;
            output::print(&format!("{table} is now {to}\n"))
        }
        TableCommand::Set(args) => reshape::set(global, &args).await,
        TableCommand::Transform(args) => reshape::transform(global, &args).await,
        TableCommand::Contract(args) => reshape::contract(global, &args).await,
    }
}

async fn info(global: &GlobalArgs, table: &TableName, definition_alone: bool, json: bool) -> Outcome {
    let client = connect(global).await?;
    let info = client.table(table).await?;
    let layout = client.layout(&info).await?;
    if definition_alone {
        return output::print_json(&layout.with_definition(&info.def));
    }
    let former = client.former_shapes(table).await?;
    let members = client.record_versions(table).await?.into_iter();
    let record_versions = members
        .map(|member| output::VersionsInUse { versions: member.versions(), node: member.node })
        .collect();
    let document = output::TableDocument { info: &info, former: &former, layout: &layout, record_versions };
    output::show(json, &document, output::info_text)
}

async fn create(global: &GlobalArgs, args: CreateArgs) -> Outcome {
    let (def, layout) = match (args.from_json, args.definition) {
        (Some(file), _) => definition_in(&file)?,
        (None, Some(args)) => definition(args)?,
        (None, None) => return Err(Failure::usage("neither a table nor --from-json is named")),
    };
    let name = def.name.clone();
    let (id, new) = connect(global).await?.create_table_with(def, layout).await?;
    match new {
        true => output::print(&format!("created {name} with id {}\n", id.0)),
        false => output::print(&format!("{name} is there already with the same definition\n")),
    }
}

fn definition_in(file: &Path) -> Outcome<(TableDef, Layout)> {
    let json = read_json(text_file::read(file)?.as_bytes());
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
    let options =
        TableOptions { owned: args.owned, local_content: args.local_content, ..TableOptions::default() };
    let def = builder.options(options).build().map_err(Failure::usage)?;
    let layout = Layout::new(def.shape.version, fields);
    layout.check_table(&def).map_err(Failure::usage)?;
    Ok((def, layout))
}
