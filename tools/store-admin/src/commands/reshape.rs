//! `table set|transform|contract`: each asks the node what it would lose, and the node refuses to lose anything else.
//!
//! A node of release 0.1.2 or earlier has no such check. The losses are estimated here then, and the change is sent unchecked.

use std::sync::Arc;

use tabularaft::admin::protocol::TableChange;
use tabularaft::admin::{AdminClient, TableInfo};
use tabularaft::schema::__private::{Definition, LogicalType, Loss, LossKind, losses};
use tabularaft::schema::{FieldDef, Layout, RecordShape, TableDef};

use super::copy_table::warn_of_few_disks;
use super::with_bar;
use crate::args::{ContractArgs, FieldArg, GlobalArgs, OrNone, SetArgs, TransformArgs};
use crate::failure::{Failure, Outcome};
use crate::output;
use crate::session::connect;

/// What the losses mean whose words name only a setting.
const CONSEQUENCES: [(LossKind, &str); 2] = [
    (LossKind::Durability, "Without a copy on disk, the records do not survive a restart of all nodes."),
    (LossKind::Expiry, "Records whose time has passed by the new rule are deleted at once."),
];

/// Says what a change does.
fn plan_text(subject: &str, losses: &[Loss]) -> String {
    if losses.is_empty() {
        return format!("{subject} drops nothing.");
    }
    let all: Vec<&str> = losses.iter().map(|loss| loss.what.as_str()).collect();
    let mut sentences = vec![format!("{subject} {}.", output::escaped(&all.join(", ")))];

    let due = CONSEQUENCES.iter().filter(|(kind, _)| losses.iter().any(|loss| loss.kind == *kind));
    sentences.extend(due.map(|(_, sentence)| (*sentence).to_owned()));
    sentences.join(" ")
}

pub(super) async fn set(global: &GlobalArgs, args: &SetArgs) -> Outcome {
    let client = connect(global).await?;
    let table = &args.table;
    let options = args.to.options();
    let change = TableChange::Set { options: options.clone(), copy: args.to.copy };
    let checked = client.check_change(table, &change).await?;

    if let Some(OrNone(Some(ttl_ms))) = args.to.ttl
        && (args.dry_run || !args.yes)
        && let Some(danger) = deletions_by_ttl(&client.table(table).await?, ttl_ms)
    {
        if !args.dry_run {
            return Err(Failure::new(format_args!("{danger}; nothing was changed: give --yes to do it")));
        }
        output::warn(&danger);
    }
    if args.dry_run {
        let losses = match checked {
            Some(losses) => losses,
            None => estimate_settings(&client.table(table).await?.def, args),
        };
        return output::print(&format!("{}\n", plan_text(&format!("Changing {table}"), &losses)));
    }

    match checked {
        Some(losses) => client.make_change(table, change, &losses, |_| {}).await?,
        None if options.is_empty() => {}
        None => drop(client.set_table_options(table, options).await?),
    }
    // After a checked change this only waits for the nodes.
    if let Some(mode) = args.to.copy {
        let title = format!("hold {table} as {mode}");
        with_bar(&title, global, async |progress| client.set_copy_mode(table, mode, progress).await).await?;
        warn_of_few_disks(&client, Some(table)).await;
    }
    output::print(&format!("changed {table}\n"))
}

/// A shorter time to live deletes at once all records whose last write is older.
fn deletions_by_ttl(table: &TableInfo, ttl_ms: u64) -> Option<String> {
    let is_shorter = table.def.options.ttl_ms.is_none_or(|present| ttl_ms < present);
    let held = table.copies.iter().filter_map(|copy| copy.records).max().unwrap_or(0);
    (is_shorter && held > 0).then(|| {
        format!(
            "{} holds {}, and those older than the new time to live would be deleted immediately",
            table.def.name,
            output::records(held),
        )
    })
}

fn estimate_settings(live: &TableDef, args: &SetArgs) -> Vec<Loss> {
    let options = args.to.options().into_iter().fold(live.options.clone(), |all, option| all.with(option));
    let next = TableDef { options, copy: args.to.copy.unwrap_or(live.copy), ..live.clone() };
    let layout = &Layout::of_shape(&live.shape);
    losses(Definition { def: live, layout }, Definition { def: &next, layout }, &[])
}

pub(super) async fn transform(global: &GlobalArgs, args: &TransformArgs) -> Outcome {
    let client = connect(global).await?;
    let table = &args.table;
    let info = client.table(table).await?;
    let present = client.layout(&info).await?;
    let shape = shape(args, present.shape(present.version()))?;
    let version = shape.version;

    // A field that is given with its stored type keeps its meaning.
    let given = args.shape.fields.iter().chain(&args.shape.add);
    let typed: Vec<&FieldArg> =
        given.filter(|field| field.field_type != LogicalType::plain(&field.field_type.stored())).collect();
    let next = typed
        .iter()
        .fold(present.reshaped(&shape), |layout, field| layout.with_type(&field.name, &field.field_type));
    let change = match typed.is_empty() {
        true => TableChange::Reshape { shape: shape.clone(), now: args.now },
        false => TableChange::Transform { layout: Arc::new(next.clone()), now: args.now },
    };

    let checked = client.check_change(table, &change).await?;
    let losses = match &checked {
        Some(losses) => losses.clone(),
        None => estimate_layout(&client, &info.def, &present, &next).await?,
    };
    let plan = plan_text(&format!("Transforming {table} to record version {version}"), &losses);
    if args.dry_run {
        return output::print(&format!("{plan}\n"));
    }
    for loss in losses.iter().filter(|loss| loss.kind == LossKind::Reader) {
        output::warn(&format!("this transformation of table {table} {}", loss.what));
    }
    if losses.iter().any(|loss| loss.is_harmful() && loss.kind != LossKind::Reader) {
        output::confirm(args.confirmed, &format!("{plan} Continue?"))?;
    }

    with_bar(&format!("transform {table}"), global, async |progress| match checked {
        Some(losses) => client.make_change(table, change, &losses, progress).await,
        None if typed.is_empty() => client.transform_table(table, shape, args.now, progress).await,
        None => client.transform_table_to(table, next, args.now, progress).await,
    })
    .await?;
    let rewritten = if args.now { "all of them rewritten" } else { "being rewritten in the background" };
    output::print(&format!("the records of {table} have record version {version}, {rewritten}\n"))
}

async fn estimate_layout(
    client: &AdminClient,
    def: &TableDef,
    present: &Layout,
    next: &Layout,
) -> Outcome<Vec<Loss>> {
    let mut running = Vec::new();
    for member in client.record_versions(&def.name).await? {
        running.extend(member.layouts.into_iter().flatten().map(|layout| (member.node.clone(), layout)));
    }
    Ok(losses(Definition { def, layout: present }, Definition { def, layout: next }, &running))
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
    let client = connect(global).await?;
    let table = &args.table;
    let newest = client.layout(&client.table(table).await?).await?.version();
    let version = args.to_version.unwrap_or(newest);
    let change = TableChange::Contract(args.to_version);

    let checked = client.check_change(table, &change).await?;
    let losses = match &checked {
        Some(losses) => losses.clone(),
        None => {
            let unknown = || vec!["drops the fields that this version does not have".to_owned()];
            let texts = client.contraction_losses(table, version).await?.unwrap_or_else(unknown);
            texts.into_iter().map(|what| Loss::new(LossKind::Other, what)).collect()
        }
    };
    let plan = plan_text(&format!("Contracting {table} to record version {version}"), &losses);
    if args.dry_run {
        return output::print(&format!("{plan}\n"));
    }
    output::confirm(args.confirmed, &format!("{plan} Continue?"))?;

    with_bar(&format!("contract {table}"), global, async |progress| match checked {
        Some(losses) => client.make_change(table, change, &losses, progress).await,
        None if version == newest => client.contract_table(table, progress).await,
        None => client.contract_table_to(table, version, progress).await,
    })
    .await?;
    output::print(&format!("{table} is contracted to record version {version}\n"))
}
