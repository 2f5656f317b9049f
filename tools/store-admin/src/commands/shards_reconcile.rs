//! `shards reconcile`, `shards rebuild`, `shards remove --force` and `shards assign`

use std::collections::BTreeSet;
use std::path::PathBuf;

use tabularaft::remote::Client;
use tabularaft_shards::{ReconcileOptions, ReconcileReport, Shards};

use crate::args::{Consent, ReconcileArgs, ShardArg};
use crate::failure::{Failure, Outcome};
use crate::output;

pub(super) async fn reconcile(shards: &Shards, named: Vec<ShardArg>, args: ReconcileArgs) -> Outcome {
    show(&shards.reconcile(&options(named, args)?).await?)
}

pub(super) async fn rebuild(home: &Client, named: Vec<ShardArg>, args: ReconcileArgs) -> Outcome {
    let report = Shards::rebuild(home, &options(named, args)?).await?;
    output::print("this cluster is the home of the shards now\n")?;
    show(&report)
}

pub(super) async fn give_up(
    shards: &Shards,
    name: &str,
    export_folder: PathBuf,
    consent: Consent,
) -> Outcome {
    output::confirm(consent, &format!("The command gives up shard {name} with all its records."))?;
    let mut options = ReconcileOptions::default();
    options.give_up.insert(name.to_owned());
    options.export_folder = Some(export_folder);

    let report = shards.reconcile(&options).await?;
    output::print(&format!("gave up shard {name}; make sure that its nodes do not start again\n"))?;
    show(&report)
}

/// No `slots` means all that have no holder.
pub(super) async fn assign(shards: &Shards, slots: Vec<u16>, to: &str, consent: Consent) -> Outcome {
    let slots = if slots.is_empty() { shards.unheld_slots().await? } else { slots };
    if slots.is_empty() {
        return output::print("every slot has a holder\n");
    }

    let count = slots_text(&slots);
    output::confirm(
        consent,
        &format!("The command lets {count} begin empty, and `shards refill` cannot fill them afterwards."),
    )?;
    shards.assign(&slots, to).await?;
    output::print(&format!("assigned {count} to shard {to}\n"))
}

fn options(named: Vec<ShardArg>, args: ReconcileArgs) -> Outcome<ReconcileOptions> {
    let mut options = ReconcileOptions::default();
    for (name, seeds) in named {
        if options.seeds.insert(name.clone(), seeds).is_some() {
            return Err(Failure::usage(format!(
                "shard {name} is named twice; put commas between its addresses"
            )));
        }
    }
    options.partition_keys = args.partition_key.into_iter().collect();
    options.export_folder = Some(args.export.export_to);
    Ok(options)
}

pub(super) fn show(report: &ReconcileReport) -> Outcome {
    for (file, records) in &report.exports {
        output::print(&format!(
            "saved {} of slots that the shard does not hold to {}, and deleted them\n",
            output::records(*records),
            file.display()
        ))?;
    }
    report.notes.iter().for_each(|note| output::warn(note));
    for (name, why) in &report.silent {
        output::warn(&format!("shard {name} does not answer: {why}"));
    }

    if !report.withheld.is_empty() {
        let count = slots_text(&report.withheld);
        output::warn(&format!("withheld, because a shard that does not answer may be the holder: {count}"));
    }
    if !report.unheld.is_empty() {
        warn_of_unheld(&report.unheld);
    }

    let pending: BTreeSet<&str> =
        report.unreconciled.iter().chain(report.silent.keys()).map(String::as_str).collect();
    if pending.is_empty() {
        return output::print("the shards are reconciled\n");
    }
    output::print(&format!(
        "not reconciled yet: {}. Run `store-admin shards reconcile` again when all shards answer, or give up a lost shard \
         with `store-admin shards remove NAME --force`\n",
        Vec::from_iter(pending).join(", ")
    ))
}

pub(super) fn warn_of_unheld(slots: &[u16]) {
    output::warn(&format!(
        "without a holder: {}; `store-admin shards refill BACKUP --to NAME` fills such slots from a backup, and \
         `store-admin shards assign --to NAME` lets them begin empty",
        slots_text(slots)
    ));
}

fn slots_text(slots: &[u16]) -> String {
    match slots {
        [slot] => format!("slot {slot}"),
        _ => format!("{} slots", slots.len()),
    }
}
