//! `shards backup`, `shards restore`, `shards refill`

use std::path::Path;

use tabularaft::backup::{BackupLocation, StoredBackup};
use tabularaft::internal::ShardFiles;
use tabularaft_shards::{RefillOptions, Shards, ShardsBackup, ShardsBackupReport, ShardsRestoreOptions};

use super::restore::with_own_cluster_marked;
use crate::args::{GlobalArgs, RefillArgs, ShardsRestoreArgs, ShardsSourceArgs};
use crate::failure::{Failure, Outcome};
use crate::files::backup_source::is_url;
use crate::output::{self, Bar};
use crate::session::connect;

pub(super) async fn backup(global: &GlobalArgs, shards: &Shards, folder: &Path) -> Outcome {
    let mut bar = Bar::new("backup", global.progress);
    let taken = shards.backup(folder, |shard, amount| {
        bar.phase(&format!("backup of shard {shard}"));
        bar.show(amount);
    });
    let taken = taken.await;
    bar.finish();
    output::print(&format!("wrote {} to {}\n", output::records(taken?.records), folder.display()))
}

pub(super) async fn restore(global: &GlobalArgs, shards: &Shards, args: &ShardsRestoreArgs) -> Outcome {
    let mut backup = match open(&args.source, None).await {
        Ok(backup) => backup,
        Err(failure) => return Err(with_own_cluster_marked(failure, &connect(global).await?).await),
    };
    let wanted = tables_in(&backup, &args.tables)?;
    for table in backup.tables().clone() {
        if !wanted.is_empty() && !wanted.contains(&table) {
            backup.leave_out(&table);
        }
    }

    let mut options = ShardsRestoreOptions::default();
    options.merges = args.merge;
    options.only_absent = args.only_absent;
    options.converts = args.convert;
    options.exact_definition = args.exact_definition;
    options.no_expiry = args.expiry.no_expiry;
    options.dry_run = args.dry_run;
    options.skip_ids = args.skip_ids;

    let mut bar = Bar::new("restore", global.progress);
    let restored = shards.restore_with(&backup, &options, |amount| bar.show(amount)).await;
    bar.finish();
    let report = restored.map_err(|error| {
        let advice = match error.may_have_happened() {
            true if args.only_absent => "; the same command completes the restore",
            true => "; --merge completes the restore",
            false => "",
        };
        Failure::new(format_args!("{error}{advice}"))
    })?;
    tell(
        if args.dry_run { "nothing was done; the command would restore" } else { "restored" },
        &report,
        &backup,
    )
}

pub(super) async fn refill(global: &GlobalArgs, shards: &Shards, args: &RefillArgs) -> Outcome {
    let home_id = format!("{:032x}", connect(global).await?.status().await?.position.cluster_id());
    let mut backup = open(&args.source, Some(&home_id)).await?;
    for table in tables_in(&backup, &args.skipped_tables)? {
        backup.leave_out(&table);
    }
    let mut options = RefillOptions::new(&args.to);
    options.slots = (!args.slots.is_empty()).then(|| args.slots.iter().cloned().flatten().collect());
    options.converts = args.convert;

    let mut bar = Bar::new("refill", global.progress);
    let refilled = shards.refill(&backup, &options, |amount| bar.show(amount)).await;
    bar.finish();
    let report = refilled?;

    if report.slots.is_empty() {
        let which = if args.slots.is_empty() { "every slot" } else { "each of these slots" };
        return output::print(&format!("{which} has a shard; nothing was changed\n"));
    }
    tell(&format!("gave {} slots to shard {}, with", report.slots.len(), args.to), &report, &backup)
}

/// Without --cluster, the backups of the home with `home_id` come before those of former homes.
async fn open(source: &ShardsSourceArgs, home_id: Option<&str>) -> Outcome<ShardsBackup> {
    let path = &source.folder;
    if !is_url(path) && path.join(ShardFiles::MANIFEST).is_file() {
        if source.cluster.is_some() || source.at.is_some() {
            return Err(Failure::usage(format_args!(
                "--cluster and --at choose among scheduled backups, and {} is a single backup",
                path.display()
            )));
        }
        return Ok(ShardsBackup::in_folder(path).await?);
    }

    let is_scheduled =
        is_url(path) || path.join("shards").is_dir() || path.extension().is_some_and(|end| end == "shards");
    if !is_scheduled {
        return Err(Failure::new(format_args!(
            "{} has neither {} nor a folder `shards`; name a folder that `shards backup` has written, or the location of \
             the home cluster's scheduled backups",
            path.display(),
            ShardFiles::MANIFEST
        )));
    }

    let location = BackupLocation::open(&path.to_string_lossy(), source.s3.instance_credentials)
        .map_err(|failure| Failure::of(&failure))?;
    let own = match home_id {
        Some(home_id) => newest_of_home(&location, home_id, source.at).await,
        None => None,
    };
    let cluster = source.cluster.as_deref().or(own.as_ref().map(|own| own.cluster_id.as_str()));
    let backup = ShardsBackup::scheduled(&location, cluster, source.at).await?;

    // A refill cannot be repeated, so a stale backup would lose the later writes for good.
    if let (Some(own), Some(chosen), None) = (&own, backup.chosen(), source.at)
        && own.cluster_id != chosen.backup.cluster_id
        && own.created_unix_ms > chosen.backup.created_unix_ms
    {
        return Err(Failure::new(format_args!(
            "the present home has a newer backup, {}; leave out --cluster to take that backup, or choose the older backup \
         with --at",
            own.name
        )));
    }
    backup.chosen().iter().flat_map(|chosen| &chosen.warnings).for_each(|warning| output::warn(warning));
    Ok(backup)
}

async fn newest_of_home(
    location: &BackupLocation,
    home_id: &str,
    until_unix_ms: Option<u64>,
) -> Option<StoredBackup> {
    let all = location.of_shards().ok()?.list().await.ok()?;
    all.into_iter().rfind(|it| {
        it.verified
            && it.cluster_id == home_id
            && until_unix_ms.is_none_or(|until| it.created_unix_ms <= until)
    })
}

/// The names without `.sharded`. Fails for a table that the backup lacks.
fn tables_in(backup: &ShardsBackup, names: &[String]) -> Outcome<Vec<String>> {
    let mut tables = Vec::new();
    for name in names {
        let table = name.strip_suffix(".sharded").unwrap_or(name);
        if !backup.tables().contains(table) {
            let known = Vec::from_iter(backup.tables().iter().cloned()).join(", ");
            let way_out = backup.chosen().map_or("", |_| "; --at chooses an earlier backup");
            return Err(Failure::new(format_args!(
                "there is no table {table} in the backup; it holds {known}{way_out}"
            )));
        }
        tables.push(table.to_owned());
    }
    Ok(tables)
}

fn tell(done: &str, report: &ShardsBackupReport, backup: &ShardsBackup) -> Outcome {
    report.warnings.iter().for_each(|warning| output::warn(warning));
    let origin = backup.chosen().map(|chosen| format!("from {}\n", chosen.backup.name)).unwrap_or_default();
    output::print(&format!(
        "{done} {} of {}\n{origin}",
        output::records(report.records),
        output::tables(report.tables)
    ))
}
