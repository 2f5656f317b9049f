//! `table set|contract`, and what `table transform` shares with them: each asks the node what it would lose, and the node refuses to lose anything else.
//!
//! A node of release 0.1.2 or earlier has no such check. The losses are estimated here then, and the change is sent unchecked.

use std::sync::Arc;

use tabularaft::TableName;
use tabularaft::admin::protocol::TableChange;
use tabularaft::admin::{AdminError, AdminErrorKind};
use tabularaft::schema::__private::{Definition, Loss, LossKind, losses};
use tabularaft::schema::{Layout, RecordShape, TableDef};

use super::changed_table::{ChangedTable, Part, shards_text};
use super::copy_table::{warn_of_few_disks, warn_of_memory};
use super::stored_indexes::notes_on_settings;
use crate::args::{ContractArgs, GlobalArgs, OrNone, SetArgs};
use crate::failure::{Failure, Outcome};
use crate::output;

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

/// The change of one part, and what it loses there.
pub(super) struct PartPlan<'a> {
    pub(super) part: &'a Part,
    pub(super) change: TableChange,
    pub(super) losses: Vec<Loss>,
    /// False if the node has no check, so that the losses are estimated.
    pub(super) is_checked: bool,
}

/// Says what a change does to all parts: once for each group of shards that lose the same.
pub(super) fn plans_text(subject: &str, plans: &[PartPlan<'_>]) -> String {
    let mut groups: Vec<(&[Loss], Vec<&str>)> = Vec::new();
    for PartPlan { part, losses, .. } in plans {
        let Some(shard) = part.shard.as_deref() else { return plan_text(subject, losses) };
        match groups.iter_mut().find(|(others, _)| *others == losses.as_slice()) {
            Some((_, shards)) => shards.push(shard),
            None => groups.push((losses.as_slice(), vec![shard])),
        }
    }
    let texts = groups
        .iter()
        .map(|(losses, shards)| plan_text(&format!("{subject} in {}", shards_text(shards)), losses));
    texts.collect::<Vec<_>>().join(" ")
}

pub(super) async fn set(global: &GlobalArgs, args: &SetArgs) -> Outcome {
    let name = &args.table;
    let table = ChangedTable::open(global, name).await?;
    let mut plans = Vec::new();
    for part in &table.parts {
        plans.push(plan_settings(part, args).await.map_err(|error| part.refusal(error))?);
        if let Some(mode) = args.to.copy {
            warn_of_memory(&part.client, &part.table, mode).await;
        }
    }

    if let Some(OrNone(Some(ttl_ms))) = args.to.ttl
        && (args.dry_run || !args.yes)
        && let Some(danger) = deletions_by_ttl(&table, name, ttl_ms).await?
    {
        if !args.dry_run {
            return Err(Failure::new(format_args!("{danger}; nothing was changed: give --yes to do it")));
        }
        output::warn(&danger);
    }

    let notes = notes_on_settings(&table.parts, args).await;
    if args.dry_run {
        notes.iter().for_each(|note| output::note(note));
        return output::print(&format!("{}\n", plans_text(&format!("Changing {name}"), &plans)));
    }

    table.begin().await?;
    for plan in plans {
        let part = plan.part;
        set_part(&table, plan, args).await.map_err(|cause| table.stopped_at(part, cause))?;
    }
    table.finish().await?;

    notes.iter().for_each(|note| output::note(note));
    output::print(&format!("changed {name}\n"))
}

async fn plan_settings<'a>(part: &'a Part, args: &SetArgs) -> Result<PartPlan<'a>, AdminError> {
    let change = TableChange::Set { options: args.to.options(), copy: args.to.copy };
    let checked = part.client.check_change(&part.table, &change).await?;
    let is_checked = checked.is_some();
    let losses = match checked {
        Some(losses) => losses,
        None if args.to.stored_indexes.is_some() => {
            return Err(AdminError::new(
                AdminErrorKind::Refused,
                "the node runs an older release without --stored-indexes: upgrade all members, then run \
                 `store-admin cluster upgrade`",
            ));
        }
        None => estimate_settings(&part.client.table(&part.table).await?.def, args),
    };
    Ok(PartPlan { part, change, losses, is_checked })
}

async fn set_part(table: &ChangedTable<'_>, plan: PartPlan<'_>, args: &SetArgs) -> Result<(), AdminError> {
    let Part { client, table: name, .. } = plan.part;
    let options = args.to.options();
    match plan.is_checked {
        true => client.make_change(name, plan.change, &plan.losses, |_| {}).await?,
        false if options.is_empty() => {}
        false => drop(client.set_table_options(name, options).await?),
    }

    // After a checked change this only waits for the nodes.
    if let Some(mode) = args.to.copy {
        table.check_name().await?;
        let title = format!("hold {} as {mode}", args.table);
        table
            .operate(plan.part, &title, async |progress| client.set_copy_mode(name, mode, progress).await)
            .await?;
        warn_of_few_disks(client, Some(name)).await;
    }
    Ok(())
}

/// A shorter time to live deletes at once all records whose last write is older.
async fn deletions_by_ttl(
    table: &ChangedTable<'_>,
    name: &TableName,
    ttl_ms: u64,
) -> Outcome<Option<String>> {
    let mut held = 0;
    for part in &table.parts {
        let info = part.client.table(&part.table).await.map_err(|error| part.refusal(error))?;
        if info.def.options.ttl_ms.is_none_or(|present| ttl_ms < present) {
            held += info.copies.iter().filter_map(|copy| copy.records).max().unwrap_or(0);
        }
    }
    Ok((held > 0).then(|| {
        format!(
            "{name} holds {}, and those older than the new time to live would be deleted immediately",
            output::records(held),
        )
    }))
}

fn estimate_settings(live: &TableDef, args: &SetArgs) -> Vec<Loss> {
    let options = args.to.options().into_iter().fold(live.options.clone(), |all, option| all.with(option));
    let next = TableDef { options, copy: args.to.copy.unwrap_or(live.copy), ..live.clone() };
    let layout = &Layout::of_shape(&live.shape);
    losses(Definition { def: live, layout }, Definition { def: &next, layout }, &[])
}

/// A part with its definition.
pub(super) struct DefinedPart<'a> {
    pub(super) part: &'a Part,
    pub(super) def: TableDef,
    pub(super) layout: Arc<Layout>,
}

impl DefinedPart<'_> {
    pub(super) fn shape(&self) -> RecordShape {
        self.layout.shape(self.layout.version())
    }
}

pub(super) async fn definitions(parts: &[Part]) -> Outcome<Vec<DefinedPart<'_>>> {
    let mut defined = Vec::new();
    for part in parts {
        let info = part.client.table(&part.table).await.map_err(|error| part.refusal(error))?;
        let layout = part.client.layout(&info).await.map_err(|error| part.refusal(error))?;
        defined.push(DefinedPart { part, def: info.def, layout });
    }
    Ok(defined)
}

pub(super) async fn contract(global: &GlobalArgs, args: &ContractArgs) -> Outcome {
    let name = &args.table;
    let table = ChangedTable::open(global, name).await?;
    let parts = definitions(&table.parts).await?;
    let newest = parts.iter().map(|part| part.layout.version()).max().expect("a table has a part");
    let version = args.to_version.unwrap_or(newest);
    let mut plans = Vec::new();
    for DefinedPart { part, layout, .. } in &parts {
        // A shard that lacks the newest version refuses it, and is not contracted to an older one.
        let to_version = args.to_version.or((layout.version() != newest).then_some(newest));
        let plan = plan_contraction(part, to_version, version).await;
        plans.push(plan.map_err(|error| match table.is_sharded() {
            true => part.refusal(format_args!(
                "{error}; if only clients have the record type, call `Shards::contract` in one of them"
            )),
            false => part.refusal(error),
        })?);
    }

    let plan = plans_text(&format!("Contracting {name} to record version {version}"), &plans);
    if args.dry_run {
        return output::print(&format!("{plan}\n"));
    }
    output::confirm(args.confirmed, &format!("{plan} Continue?"))?;

    table.begin().await?;
    let title = format!("contract {name}");
    for PartPlan { part, change, losses, is_checked } in plans {
        let Part { client, table: stored, .. } = part;
        let operation = table.operate(part, &title, async |progress| match is_checked {
            true => client.make_change(stored, change, &losses, progress).await,
            false if version == newest => client.contract_table(stored, progress).await,
            false => client.contract_table_to(stored, version, progress).await,
        });
        operation.await.map_err(|cause| table.stopped_at(part, cause))?;
    }
    table.finish().await?;
    output::print(&format!("{name} is contracted to record version {version}\n"))
}

async fn plan_contraction(
    part: &Part,
    to_version: Option<u32>,
    version: u32,
) -> Result<PartPlan<'_>, AdminError> {
    let change = TableChange::Contract(to_version);
    let checked = part.client.check_change(&part.table, &change).await?;
    let is_checked = checked.is_some();
    let losses = match checked {
        Some(losses) => losses,
        None => {
            let unknown = || vec!["drops the fields that this version does not have".to_owned()];
            let texts = part.client.contraction_losses(&part.table, version).await?.unwrap_or_else(unknown);
            texts.into_iter().map(|what| Loss::new(LossKind::Other, what)).collect()
        }
    };
    Ok(PartPlan { part, change, losses, is_checked })
}
