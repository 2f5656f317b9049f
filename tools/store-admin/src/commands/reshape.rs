//! `table transform|contract`

use tabularaft::admin::AdminClient;
use tabularaft::schema::__private::LogicalType;
use tabularaft::schema::{FieldDef, Layout, RecordShape, TableName};

use super::with_bar;
use crate::args::{ContractArgs, FieldArg, GlobalArgs, TransformArgs};
use crate::failure::{Failure, Outcome};
use crate::output;
use crate::session::connect;

pub(super) async fn transform(global: &GlobalArgs, args: &TransformArgs) -> Outcome {
    let (client, table) = (connect(global).await?, &args.table);
    let present = client.layout(&client.table(table).await?).await?;
    let shape = shape(args, present.shape(present.version()))?;
    // A field that is given with its stored type keeps its meaning.
    let given = args.shape.fields.iter().chain(&args.shape.add);
    let typed: Vec<&FieldArg> =
        given.filter(|field| field.field_type != LogicalType::plain(&field.field_type.stored())).collect();
    let next = typed
        .iter()
        .fold(present.reshaped(&shape), |layout, field| layout.with_type(&field.name, &field.field_type));

    let broken = members_broken_by(&client, table, &next).await?;
    let dropped =
        present.fields().iter().map(|field| field.name.as_str()).filter(|name| next.field(name).is_none());
    let dropped = dropped.collect::<Vec<_>>().join(", ");
    if !broken.is_empty() {
        output::warn(&format!("the programs of {broken} cannot use table {table} after this transformation"));
    }
    if !dropped.is_empty() {
        output::confirm(args.confirmed, &format!("Drop {dropped} from every record of table {table}?"))?;
    }
    let version = shape.version;
    with_bar(&format!("transform {table}"), global, async |progress| match typed.is_empty() {
        true => client.transform_table(table, shape, args.now, progress).await,
        false => client.transform_table_to(table, next, args.now, progress).await,
    })
    .await?;
    let rewritten = if args.now { "all of them rewritten" } else { "being rewritten in the background" };
    output::print(&format!("the records of {table} have record version {version}, {rewritten}\n"))
}

/// The names of the running members whose programs could not use a table with this layout.
async fn members_broken_by(client: &AdminClient, table: &TableName, next: &Layout) -> Outcome<String> {
    let mut members = client.record_versions(table).await?;
    members.retain(|member| member.layouts.iter().flatten().any(|layout| !next.serves(layout)));
    Ok(members.iter().map(|member| member.node.as_str()).collect::<Vec<_>>().join(", "))
}

fn shape(args: &TransformArgs, present: RecordShape) -> Outcome<RecordShape> {
    let version = args.record_version.unwrap_or(present.version.saturating_add(1));
    let named = |fields: &[FieldArg]| -> Vec<FieldDef> {
        fields.iter().map(|field| FieldDef::new(field.name.as_str(), field.field_type.stored())).collect()
    };
    if !args.shape.fields.is_empty() {
        return Ok(RecordShape { version, fields: named(&args.shape.fields) });
    }
    if let Some(missing) = args.shape.drop.iter().find(|name| present.field(name).is_none()) {
        return Err(Failure::new(format!("table {} has no field {missing} to drop", args.table)));
    }
    let stays = present.fields.into_iter().filter(|field| !args.shape.drop.contains(&field.name));
    Ok(RecordShape { version, fields: stays.chain(named(&args.shape.add)).collect() })
}

pub(super) async fn contract(global: &GlobalArgs, args: &ContractArgs) -> Outcome {
    let (client, table) = (connect(global).await?, &args.table);
    let newest = client.layout(&client.table(table).await?).await?.version();
    let version = args.to_version.unwrap_or(newest);
    let losses = match client.contraction_losses(table, version).await? {
        None => "drops the fields that this version does not have".to_owned(),
        Some(losses) if losses.is_empty() => "drops nothing".to_owned(),
        Some(losses) => output::escaped(&losses.join(", ")),
    };
    let plan = format!("Contracting {table} to record version {version} {losses}.");
    if args.dry_run {
        return output::print(&format!("{plan}\n"));
    }
    output::confirm(args.confirmed, &format!("{plan} Continue?"))?;
    with_bar(&format!("contract {table}"), global, async |progress| match version == newest {
        true => client.contract_table(table, progress).await,
        false => client.contract_table_to(table, version, progress).await,
    })
    .await?;
    output::print(&format!("{table} is contracted to record version {version}\n"))
}
