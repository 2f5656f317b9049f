//! `table set|contract`, and what `table transform` shares with them: each asks the node what it would lose, and the node refuses to lose anything else.

use std::sync::Arc;

use tabularaft::admin::AdminError;
use tabularaft::internal::wire::TableChange;
use tabularaft::schema::__private::{Loss, LossKind};
use tabularaft::schema::{Layout, RecordShape};

use super::changed_table::{ChangedTable, Part, shards_text};
use super::copy_table::{warn_of_few_disks, warn_of_memory};
use super::stored_indexes::notes_on_settings;
use crate::args::{Consent, ContractArgs, GlobalArgs, SetArgs};
use crate::failure::Outcome;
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
}

impl<'a> PartPlan<'a> {
    /// Asks the part's node what the change would lose.
    pub(super) async fn of(part: &'a Part, change: TableChange) -> Result<Self, AdminError> {
        let losses = part.client.losses_of(&part.table, &change).await?;
        Ok(Self { part, change, losses })
    }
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

pub(super) async fn set(global: &GlobalArgs, args: &SetArgs, consent: Consent) -> Outcome {
    let name = &args.table;
    let table = ChangedTable::open(global, name).await?;
    let mut plans = Vec::new();
    for part in &table.parts {
        let change = TableChange::Set { options: args.to.options(), copy: args.to.copy };
        plans.push(PartPlan::of(part, change).await.map_err(|error| part.refusal(error))?);
        if let Some(mode) = args.to.copy {
            warn_of_memory(&part.client, &part.table, mode).await;
        }
    }

    let notes = notes_on_settings(&table.parts, args).await;
    let plan = plans_text(&format!("Changing {name}"), &plans);
    if args.dry_run {
        notes.iter().for_each(|note| output::note(note));
        return output::print(&format!("{plan}\n"));
    }
    confirm_losses(consent, &plans, &plan).await?;

    table.begin().await?;
    for plan in plans {
        let part = plan.part;
        set_part(&table, plan, args).await.map_err(|cause| table.stopped_at(part, cause))?;
    }
    table.finish().await?;

    notes.iter().for_each(|note| output::note(note));
    output::print(&format!("changed {name}\n"))
}

async fn set_part(table: &ChangedTable<'_>, plan: PartPlan<'_>, args: &SetArgs) -> Result<(), AdminError> {
    let Part { client, table: name, .. } = plan.part;
    client.make_change(name, plan.change, &plan.losses, |_| {}).await?;

    // This only waits for the nodes.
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

/// Asks for consent if the change drops a field, takes a table off its disks, or lets present records expire sooner.
pub(super) async fn confirm_losses(consent: Consent, plans: &[PartPlan<'_>], text: &str) -> Outcome {
    for PartPlan { part, losses, .. } in plans {
        let loses = |kind| losses.iter().any(|loss| loss.kind == kind);
        let loses_data = [LossKind::Field, LossKind::Durability, LossKind::Other].into_iter().any(loses);
        if loses_data || (loses(LossKind::Expiry) && may_have_records(part).await?) {
            return output::confirm(consent, text);
        }
    }
    Ok(())
}

async fn may_have_records(part: &Part) -> Outcome<bool> {
    let info = part.client.table(&part.table).await.map_err(|error| part.refusal(error))?;
    Ok(info.copies.iter().filter_map(|copy| copy.records).max() != Some(0))
}

/// A part with its layout.
pub(super) struct DefinedPart<'a> {
    pub(super) part: &'a Part,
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
        defined.push(DefinedPart { part, layout });
    }
    Ok(defined)
}

pub(super) async fn contract(global: &GlobalArgs, args: &ContractArgs, consent: Consent) -> Outcome {
    let name = &args.table;
    let table = ChangedTable::open(global, name).await?;
    let parts = definitions(&table.parts).await?;
    let newest = parts.iter().map(|part| part.layout.version()).max().expect("a table has a part");
    let version = args.to_version.unwrap_or(newest);
    let mut plans = Vec::new();
    for DefinedPart { part, layout } in &parts {
        // A shard that lacks the newest version refuses it, and is not contracted to an older one.
        let to_version = args.to_version.or((layout.version() != newest).then_some(newest));
        let plan = PartPlan::of(part, TableChange::Contract(to_version)).await;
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
    confirm_losses(consent, &plans, &plan).await?;

    table.begin().await?;
    let title = format!("contract {name}");
    for PartPlan { part, change, losses } in plans {
        let Part { client, table: stored, .. } = part;
        let operation = table.operate(part, &title, async |progress| {
            client.make_change(stored, change, &losses, progress).await
        });
        operation.await.map_err(|cause| table.stopped_at(part, cause))?;
    }
    table.finish().await?;
    output::print(&format!("{name} is contracted to record version {version}\n"))
}
