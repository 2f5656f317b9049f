//! `table transform`. It checks its losses as the commands of [`reshape`](super::reshape) do.

use std::sync::Arc;
use std::time::Duration;

use tabularaft::TableName;
use tabularaft::admin::AdminError;
use tabularaft::internal::wire::TableChange;
use tabularaft::schema::__private::{LogicalType, Loss, LossKind};
use tabularaft::schema::{FieldDef, RecordShape};

use super::changed_table::{ChangedTable, Part};
use super::reshape::{DefinedPart, PartPlan, confirm_losses, definitions, plans_text};
use crate::args::{Consent, FieldArg, GlobalArgs, TransformArgs};
use crate::failure::{Failure, Outcome};
use crate::output;

const LOOK_EVERY: Duration = Duration::from_millis(100);

pub(super) async fn run(global: &GlobalArgs, args: &TransformArgs, consent: Consent) -> Outcome {
    let name = &args.table;
    // The field would keep its values, because fields are matched by their names.
    if let Some(FieldArg { name, .. }) =
        args.shape.add.iter().find(|field| args.shape.drop.contains(&field.name))
    {
        return Err(Failure::usage(format_args!(
            "--drop and --add both name {name}; to empty the field, run two commands; to change its type, list all fields with --field"
        )));
    }
    let table = ChangedTable::open(global, name).await?;
    let parts = definitions(&table.parts).await?;
    let (shape, due) = due_parts(&parts, args, table.is_sharded())?;
    let version = shape.version;

    let mut plans = Vec::new();
    for defined in due {
        plans.push(
            plan_transformation(defined, &shape, args).await.map_err(|error| defined.part.refusal(error))?,
        );
    }

    let plan = match plans.is_empty() {
        true => format!("Every shard has {name} at record version {version} already."),
        false => plans_text(&format!("Transforming {name} to record version {version}"), &plans),
    };
    if args.dry_run {
        return output::print(&format!("{plan}\n"));
    }
    let losses: Vec<&Loss> = plans.iter().flat_map(|plan| &plan.losses).collect();
    for loss in losses.iter().filter(|loss| loss.kind == LossKind::Reader) {
        output::warn(&format!("this transformation of table {name} {}", loss.what));
    }
    confirm_losses(consent, &plans, &plan).await?;

    // Without the version, a repetition after the last shard's change could be taken for a further transformation.
    table.repeat_with(&format!("--record-version {version}"));
    table.begin().await?;
    for plan in plans {
        let part = plan.part;
        transform_part(&table, plan, name).await.map_err(|cause| table.stopped_at(part, cause))?;
    }
    // An interrupted command may have transformed some parts.
    for part in table.parts.iter().filter(|_| args.now && table.is_sharded()) {
        await_rewritten(part).await.map_err(|cause| table.stopped_at(part, cause))?;
    }
    table.finish().await?;
    let rewritten = if args.now { "all of them rewritten" } else { "being rewritten in the background" };
    output::print(&format!("the records of {name} have record version {version}, {rewritten}\n"))
}

/// The shape that the table is to get, and the parts that do not have it yet.
fn due_parts<'p, 'a>(
    parts: &'p [DefinedPart<'a>],
    args: &TransformArgs,
    is_sharded: bool,
) -> Outcome<(RecordShape, Vec<&'p DefinedPart<'a>>)> {
    // The flags refer to the table as it was before an interrupted command.
    let oldest = parts.iter().min_by_key(|part| part.layout.version()).expect("a table has a part");
    let before = oldest.shape();
    if !is_sharded {
        return Ok((shape(args, before)?, parts.iter().collect()));
    }
    let after = if is_outcome_of(args, oldest) { before.clone() } else { shape(args, before.clone())? };

    if let Some(DefinedPart { part, .. }) =
        parts.iter().find(|it| it.shape() != before && it.shape() != after)
    {
        return Err(part.refusal(format_args!(
            "the table has other fields than in the other shards, and not by this transformation; repeat the change \
             that was interrupted, or compare the shards with `store-admin table info {}` and transform {} at each",
            args.table, part.table
        )));
    }
    let due = parts.iter().filter(|part| part.shape() != after).collect();
    Ok((after, due))
}

/// Whether this very command has given the table its shape.
fn is_outcome_of(args: &TransformArgs, part: &DefinedPart<'_>) -> bool {
    let present = part.shape();
    let fields = &args.shape.fields;
    let add = &args.shape.add;

    // A mistyped --drop also names no field, and a migration may keep all fields. So these need the version as their proof.
    let is_identified = args.record_version.map_or(!add.is_empty(), |version| version == present.version);
    let has_fields = match fields.is_empty() {
        true => present.fields.ends_with(&stored_fields(add)),
        false => present.fields == stored_fields(fields),
    };
    let has_type = |field: &FieldArg| {
        part.layout.field(&field.name).is_some_and(|(_, found)| found.of == field.field_type)
    };
    let is_dropped = |name: &String| present.field(name).is_none();
    is_identified
        && has_fields
        && fields.iter().chain(add).all(has_type)
        && args.shape.drop.iter().all(is_dropped)
}

async fn plan_transformation<'a>(
    defined: &DefinedPart<'a>,
    shape: &RecordShape,
    args: &TransformArgs,
) -> Result<PartPlan<'a>, AdminError> {
    let DefinedPart { part, layout: present } = defined;
    let given = || args.shape.fields.iter().chain(&args.shape.add);
    let reshaped = present.reshaped(shape);
    // A shape has only stored types, and a field with the same stored type keeps its logical type.
    let is_told_by_shape = given().all(|FieldArg { name, field_type }| {
        *field_type == LogicalType::plain(&field_type.stored())
            && reshaped.field(name).is_some_and(|(_, field)| field.of == *field_type)
    });
    let next = given().fold(reshaped, |layout, field| layout.with_type(&field.name, &field.field_type));
    // The node could not read a request with an invalid layout, and so could not name the cause.
    next.validate().map_err(|why| AdminError::invalid(format!("table {}: {why}", args.table)))?;
    // The shards are rewritten side by side, so that they differ only briefly.
    let now = args.now && part.shard.is_none();
    let change = match is_told_by_shape {
        true => TableChange::Reshape { shape: shape.clone(), now },
        false => TableChange::Transform { layout: Arc::new(next), now },
    };

    PartPlan::of(part, change).await
}

async fn transform_part(
    table: &ChangedTable<'_>,
    plan: PartPlan<'_>,
    name: &TableName,
) -> Result<(), AdminError> {
    let PartPlan { part, change, losses } = plan;
    let Part { client, table: stored, .. } = part;
    let title = format!("transform {name}");
    let operation = table
        .operate(part, &title, async |progress| client.make_change(stored, change, &losses, progress).await);
    operation.await
}

async fn await_rewritten(part: &Part) -> Result<(), AdminError> {
    while !part.client.former_shapes(&part.table).await?.is_empty() {
        tokio::time::sleep(LOOK_EVERY).await;
    }
    Ok(())
}

fn shape(args: &TransformArgs, present: RecordShape) -> Outcome<RecordShape> {
    let version = args.record_version.unwrap_or(present.version.saturating_add(1));
    if !args.shape.fields.is_empty() {
        return Ok(RecordShape { version, fields: stored_fields(&args.shape.fields) });
    }
    if let Some(missing) = args.shape.drop.iter().find(|name| present.field(name).is_none()) {
        return Err(Failure::new(format!("table {} has no field {missing} to drop", args.table)));
    }
    let stays = present.fields.into_iter().filter(|field| !args.shape.drop.contains(&field.name));
    Ok(RecordShape { version, fields: stays.chain(stored_fields(&args.shape.add)).collect() })
}

fn stored_fields(fields: &[FieldArg]) -> Vec<FieldDef> {
    fields.iter().map(|field| FieldDef::new(field.name.as_str(), field.field_type.stored())).collect()
}
