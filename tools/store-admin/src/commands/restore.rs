//! `restore`, `import`

use std::path::Path;

use tabularaft::RestoreSettings;
use tabularaft::admin::AdminClient;
use tabularaft::backup::RestoreOutcome;

use super::with_progress;
use crate::args::{GlobalArgs, ImportArgs, RestoreArgs};
use crate::failure::{Failure, Outcome};
use crate::files::backup_source::BackupSource;
use crate::output;
use crate::session::{connect, read_secret};

/// Restores tables of a backup into the cluster of the connected node.
pub(super) async fn run(global: &GlobalArgs, args: &RestoreArgs) -> Outcome {
    let mut settings = args.settings()?;
    // Before a long download.
    let client = connect(global).await?;
    let source = match BackupSource::open(&args.source).await {
        Ok(source) => source,
        Err(failure) => return Err(with_own_cluster_marked(failure, &client).await),
    };
    source.warn_if_stale(&client).await;

    settings.highest_backup_epoch = source.highest_epoch.unwrap_or(0);
    let restored = with_progress("restore", global, async |tell| {
        client.restore_with(&source.file, &settings, tell).await
    })
    .await;
    tell(&restored.map_err(|failure| source.failure(&failure))?, args.output.json)?;
    match source.chosen {
        Some(name) if !args.output.json => output::print(&format!("in {name}\n")),
        _ => Ok(()),
    }
}

/// A location may have the backups of the clusters before a recovery too, and an error then lists all ids.
pub(super) async fn with_own_cluster_marked(failure: Failure, client: &AdminClient) -> Failure {
    let Failure::Said(message) = &failure else { return failure };
    let Ok(status) = client.status().await else { return failure };
    let id = format!("{:032x}", status.position.cluster_id());
    Failure::Said(message.replace(&format!("{id} ("), &format!("{id} (the running cluster ")))
}

pub(super) async fn from(
    global: &GlobalArgs,
    file: &Path,
    what: &str,
    settings: &RestoreSettings,
    json: bool,
) -> Outcome {
    let client = connect(global).await?;
    let restored =
        with_progress(what, global, async |tell| client.restore_with(file, settings, tell).await).await;
    tell(&restored.map_err(|failure| Failure::of(&failure))?, json)
}

/// Copies a table of another cluster into the cluster of the connected node.
pub(super) async fn import(global: &GlobalArgs, args: &ImportArgs) -> Outcome {
    let client = connect(global).await?;
    let theirs =
        GlobalArgs { node: args.from.clone(), secret_file: args.from_secret_file.clone(), ..global.clone() };
    let source = AdminClient::connect(&theirs.node, read_secret(&theirs)?, theirs.timeout).await?;
    let title = format!("import {}", args.table);
    let settings = args.settings();
    let imported = with_progress(&title, global, async |tell| {
        client.import_with(&source, &args.table, &settings, tell).await
    });
    tell(&imported.await.map_err(|failure| Failure::of(&failure))?, args.output.json)
}

/// Prints the report, and the warnings on stderr.
pub(super) fn tell(outcome: &RestoreOutcome, json: bool) -> Outcome {
    outcome.warnings.iter().for_each(|warning| output::warn(warning));
    output::show(json, outcome, |outcome| output::restore_text(&outcome.report))
}
