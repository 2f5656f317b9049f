//! `shards`

use std::time::Duration;

use tabularaft::table::Progress;
use tabularaft_shards::{ShardError, ShardStatus, Shards};

use super::{shards_backup, shards_reconcile, shards_status, unless_interrupted};
use crate::args::{Consent, GlobalArgs, OneShard, PlanArgs, ShardsCommand};
use crate::failure::{Failure, Outcome};
use crate::output::{self, Bar, shards as text};
use crate::session::OpenTable;
use crate::sharded::home;

const LOOK_EVERY: Duration = Duration::from_millis(250);

pub(super) async fn run(global: &GlobalArgs, command: ShardsCommand, consent: Consent) -> Outcome {
    use ShardsCommand as Do;
    let home = home(global).await?;
    let shards = match command {
        Do::Rebuild { shards, args } => return shards_reconcile::rebuild(&home, shards, args).await,
        Do::Create { ref shards } => Shards::create(&home, shards.clone()).await?,
        _ => Shards::open(&home).await?,
    };
    let done = |what: String| output::print(&(what + "\n"));
    match command {
        Do::Create { .. } | Do::Rebuild { .. } => output::print(&text::status(&shards.status().await?)),
        Do::Status { json, require_ready } => shards_status::run(&shards, json, require_ready).await,
        Do::Add(one) => add(&shards, one).await,
        Do::SetSeeds(one) => set_seeds(&shards, one).await,
        Do::CreateTable { table, partition_key, like } => {
            let like = OpenTable::open(global, like.as_ref().unwrap_or(&table)).await?;
            let fields: Vec<_> = partition_key.iter().map(String::as_str).collect();
            shards.define(&table, like.shape(), &fields, true).await?;
            if !like.info.def.copy.is_on_disk() && like.info.copies.iter().any(|copy| copy.mode.is_on_disk())
            {
                output::warn(&format!(
                    "the sharded table is a ram table on no disk, because it does not get the copy modes of single nodes; \
                     to put the table on disk, run `store-admin table set {table}.sharded --copy disc`"
                ));
            }
            done(format!("the sharded table is {table}.sharded"))
        }
        Do::DropTable { table, .. } => {
            output::confirm(
                consent,
                &format!("The command drops table {table} with all its records, on every shard."),
            )?;
            shards.drop_table(table.strip_suffix(".sharded").unwrap_or(&table)).await?;
            done(format!("dropped table {table}"))
        }
        Do::Rebalance(plan) => balance(global, &shards, None, &plan).await,
        Do::Drain { name, plan } => balance(global, &shards, Some(&name), &plan).await,
        Do::Move { slots, to } => {
            output::print(&text::plan(
                &shards.move_slots(&slots.into_iter().flatten().collect::<Vec<_>>(), &to).await?,
            ))?;
            wait(global, &shards).await
        }
        Do::Wait => wait(global, &shards).await,
        Do::Cancel => {
            shards.cancel().await?;
            done("the moves are dropped; one that runs is undone, unless its slots have arrived".to_owned())
        }
        Do::Remove { name, force: true, export, .. } => {
            shards_reconcile::give_up(&shards, &name, export.export_to, consent).await
        }
        Do::Remove { name, .. } => {
            shards.remove(&name).await?;
            done(format!("removed shard {name}"))
        }
        Do::Reconcile { shards: named, args } => shards_reconcile::reconcile(&shards, named, args).await,
        Do::Assign { slots, to, .. } => {
            shards_reconcile::assign(&shards, slots.into_iter().flatten().collect(), &to, consent).await
        }
        Do::Verify => verify(&shards).await,
        Do::Backup { folder } => unless_interrupted(shards_backup::backup(global, &shards, &folder)).await,
        Do::Restore(args) => shards_backup::restore(global, &shards, &args).await,
        Do::Refill(args) => shards_backup::refill(global, &shards, &args).await,
    }
}

async fn add(shards: &Shards, OneShard { shard: (name, seeds), export }: OneShard) -> Outcome {
    match shards.add_or_adopt(&name, seeds, Some(export.export_to)).await? {
        None => output::print(&format!(
            "added shard {name}; `store-admin shards rebalance` gives it slots, and `shards refill` those of a lost shard\n"
        )),
        Some(report) => {
            output::print(&format!("adopted shard {name}\n"))?;
            shards_reconcile::show(&report)
        }
    }
}

async fn set_seeds(shards: &Shards, OneShard { shard: (name, seeds), export }: OneShard) -> Outcome {
    let report = shards.set_seeds_or_replace(&name, seeds, Some(export.export_to)).await?;
    output::print(&format!("changed the seeds of shard {name}\n"))?;
    report.as_ref().map_or(Ok(()), shards_reconcile::show)
}

async fn balance(global: &GlobalArgs, shards: &Shards, drain: Option<&str>, args: &PlanArgs) -> Outcome {
    let moves = match drain {
        _ if args.dry_run => shards.plan(drain).await?,
        Some(name) => shards.drain(name).await?,
        None => shards.rebalance().await?,
    };
    output::show(args.json, moves.as_slice(), text::plan)?;
    let waits = !args.dry_run && !args.no_wait;
    if waits {
        wait(global, shards).await?;
    }
    // No plan has the slots without a holder. They cannot be listed during a move.
    if let Ok(unheld) = shards.unheld_slots().await
        && !unheld.is_empty()
    {
        shards_reconcile::warn_of_unheld(&unheld);
    }
    if !waits {
        return Ok(());
    }

    let status = shards.status().await?;
    let is_left = |shard: &ShardStatus| Some(shard.name.as_str()) == drain && !shard.draining;
    match status.shards.iter().any(is_left) || shards.plan(None).await.is_ok_and(|left| !left.is_empty()) {
        true => Err(Failure::new(
            "the moves were cancelled, or the shards have changed since; see `store-admin shards status`",
        )),
        false => Ok(()),
    }
}

/// Shows the progress, and each reason for which the move waits. The moves continue without this command.
async fn wait(global: &GlobalArgs, shards: &Shards) -> Outcome {
    // The status of a home that is not reconciled shows no moves. A home without a quorum is waited for.
    if let Err(refusal @ ShardError::Refused(_)) = shards.epoch().await {
        return Err(refusal.into());
    }

    let mut bar = Bar::new("move", global.progress);
    let mut said = None;
    loop {
        let status = shards.status().await?;
        let Some(first) = status.moves.first() else { break };
        bar.phase(&format!("{}: {}", text::one_move(first), text::step(&status)));
        let source = status.shards.iter().find(|shard| shard.name == first.from);
        let about =
            source.and_then(|it| (it.records * first.slots.len() as u64).checked_div(it.slots? as u64));
        bar.show(Progress {
            records: status.records_copied,
            records_total: about.unwrap_or(0).max(status.records_copied),
            ..Progress::default()
        });
        if let Some(why) = status.problem.filter(|why| said.as_ref() != Some(why)) {
            output::warn(&format!("{why}; it is tried again until `store-admin shards cancel`"));
            said = Some(why);
        }
        tokio::time::sleep(LOOK_EVERY).await;
    }
    bar.finish();
    Ok(())
}

async fn verify(shards: &Shards) -> Outcome {
    let mut faults = shards.verify().await?;
    for shard in shards.status().await?.shards {
        let report = shards.admin_of(&shard.name).await?.verify(|_| {}).await?;
        faults.extend(
            report
                .tables
                .iter()
                .filter(|table| !table.equal)
                .map(|table| format!("the copies of table {} differ in shard {}", table.table, shard.name)),
        );
        for node in &report.unreachable {
            output::warn(&format!("{node} of shard {} was not compared", shard.name));
        }
    }
    match faults.is_empty() {
        true => {
            output::print("each slot has one shard, each record is on its own, and the copies are equal\n")
        }
        false => Err(Failure::new(faults.join("; "))),
    }
}
