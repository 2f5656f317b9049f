//! `table transform`. It checks its losses as the commands of [`reshape`](super::reshape) do.

use std::sync::Arc;
use std::time::Duration;

use tabularaft::TableName;
use tabularaft::admin::AdminError;
use tabularaft::internal::wire::TableChange;
use tabularaft::schema::__private::{LogicalType, Loss, LossKind};
use tabularaft::schema::{FieldDef, Layout, RecordShape};

use super::changed_table::{ChangedTable, Part};
use super::reshape::{DefinedPart, PartPlan, definitions, plans_text};
use crate::args::{FieldArg, GlobalArgs, TransformArgs};
use crate::failure::{Failure, Outcome};
use crate::output;

const LOOK_EVERY: Duration = Duration::from_millis(100);

pub(super) async fn run(global: &GlobalArgs, args: &TransformArgs) -> Outcome {
    let name = &args.table;
    let table = ChangedTable::open(global, name).await?;
    let parts = definitions(&table.parts).await?;
    let (shape, due) = due_parts(&parts, args, table.is_sharded())?;
    let version = shape.version;
    if let Some(first) = due.first() {
        warn_of_kept_types(&first.layout.reshaped(&shape), args);
    }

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
    if losses.iter().any(|loss| loss.is_harmful() && loss.kind != LossKind::Reader) {
        output::confirm(args.confirmed, &format!("{plan} Continue?"))?;
    }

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
    // A field that is dropped and added again is there before and after.
    let is_dropped = |name: &String| {
        present.field(name).is_none()
            || (args.record_version.is_some() && add.iter().any(|field| field.name == *name))
    };
    is_identified && has_fields && typed_fields(args).all(has_type) && args.shape.drop.iter().all(is_dropped)
}

/// The fields that get a logical type. A field that is given with its stored type keeps its meaning.
fn typed_fields(args: &TransformArgs) -> impl Iterator<Item = &FieldArg> {
    let given = args.shape.fields.iter().chain(&args.shape.add);
    given.filter(|field| field.field_type != LogicalType::plain(&field.field_type.stored()))
}

/// A field that is given by its stored type keeps its logical type, which the operator may not expect.
fn warn_of_kept_types(reshaped: &Layout, args: &TransformArgs) {
    for FieldArg { name, field_type: given, .. } in &args.shape.fields {
        let Some((_, kept)) = reshaped.field(name) else { continue };
        if kept.of != *given && !typed_fields(args).any(|typed| typed.name == *name) {
            output::warn(&format!(
                "field {name} keeps the type {kept}, because {given} is how {kept} is stored; to change the type to \
                 {given}, declare that type in the record of a program",
                kept = kept.of
            ));
        }
    }
}

async fn plan_transformation<'a>(
    defined: &DefinedPart<'a>,
    shape: &RecordShape,
    args: &TransformArgs,
) -> Result<PartPlan<'a>, AdminError> {
    let DefinedPart { part, layout: present } = defined;
    let typed: Vec<&FieldArg> = typed_fields(args).collect();
    let next = typed
        .iter()
        .fold(present.reshaped(shape), |layout, field| layout.with_type(&field.name, &field.field_type));
    // The shards are rewritten side by side, so that they differ only briefly.
    let now = args.now && part.shard.is_none();
    let change = match typed.is_empty() {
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
