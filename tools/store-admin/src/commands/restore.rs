//! `restore`, `import`

use std::path::Path;

use tabularaft::admin::AdminClient;
use tabularaft::{BackupReader, RestoreOptions, RestoreReport, Restored};

use crate::args::{GlobalArgs, ImportArgs, RestoreArgs};
use crate::failure::{Failure, Outcome};
use crate::files::backup_source::BackupSource;
use crate::output;
use crate::session::{connect, read_secret};

use super::with_progress;

/// Restores tables of a backup into the cluster of the connected node.
pub(super) async fn run(global: &GlobalArgs, args: &RestoreArgs) -> Outcome {
    let options = args.options();
    // Before a long download.
    let client = connect(global).await?;
    let source = BackupSource::open(&args.source).await?;
    let restored = match args.dry_run {
        true => client.restore_dry_run(&source.file, &options).await,
        false => {
            with_progress("restore", global, async |tell| client.restore(&source.file, &options, tell).await)
                .await
        }
    };
    let report = restored.map_err(|failure| source.failure(&failure))?;
    if args.dry_run {
        warn_of_older_tables(&client, &source.file, &report).await?;
    }
    tell(&report, args.output.json)?;
    match source.chosen {
        Some(name) if !args.output.json => output::print(&format!("in {name}\n")),
        _ => Ok(()),
    }
}

/// Names the tables that would go back to a former record version, or lose an index.
async fn warn_of_older_tables(client: &AdminClient, file: &Path, would: &RestoreReport) -> Outcome {
    let Ok(backup) = BackupReader::open(file) else { return Ok(()) };
    for (saved, layout) in backup.tables().iter().zip(backup.layouts()) {
        let restored = would.tables.iter().find(|restored| restored.table == saved.def.name);
        let Some(restored) = restored.filter(|restored| restored.outcome == Restored::Replaced) else {
            continue;
        };
        let table = &restored.into;
        let present = client.table(table).await?;
        let version = client.layout(&present).await?.version();
        if layout.version() < version {
            output::warn(&format!(
                "table {table} has record version {version} and the backup has version {}; running programs bring it \
                 to their version again, so stop them first if you want to go back",
                layout.version()
            ));
        }
        for index in present.def.indexes.iter().filter(|index| saved.def.index(&index.name).is_none()) {
            output::warn(&format!(
                "the backup lacks the index {} of table {table}; it comes back only if a program declares it",
                index.name
            ));
        }
    }
    Ok(())
}

pub(super) async fn from(
    global: &GlobalArgs,
    file: &Path,
    what: &str,
    options: &RestoreOptions,
    json: bool,
) -> Outcome {
    let client = connect(global).await?;
    let restored = with_progress(what, global, async |tell| client.restore(file, options, tell).await).await;
    tell(&restored.map_err(|failure| Failure::of(&failure))?, json)
}

/// Copies a table of another cluster into the cluster of the connected node.
pub(super) async fn import(global: &GlobalArgs, args: &ImportArgs) -> Outcome {
    let client = connect(global).await?;
    let theirs =
        GlobalArgs { node: args.from.clone(), secret_file: args.from_secret_file.clone(), ..global.clone() };
    let source = AdminClient::connect(&theirs.node, read_secret(&theirs)?, theirs.timeout).await?;
    let title = format!("import {}", args.table);
    let options = args.options();
    let imported =
        with_progress(&title, global, async |tell| client.import(&source, &args.table, &options, tell).await);
    tell(&imported.await.map_err(|failure| Failure::of(&failure))?, args.output.json)
}

fn tell(report: &RestoreReport, json: bool) -> Outcome {
    if json { output::print_json(report) } else { output::print(&output::restore_text(report)) }
}
