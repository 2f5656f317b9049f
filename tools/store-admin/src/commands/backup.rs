//! `backup`, `backup-info`, `backup-list`

use std::io::{self, IsTerminal as _, Write as _};
use std::path::Path;

use tabularaft::backup::{BackupLocation, BackupReport};
use tabularaft::error::BackupFailure;
use tabularaft::internal::gateway::StoppedNode;
use tabularaft::internal::store::DataDirError;
use tabularaft::recover::RecoverError;
use tabularaft::{BackupOptions, BackupReader, TableName};

use super::{reads, with_progress};
use crate::args::{BackupArgs, BackupInfoArgs, BackupListArgs, GlobalArgs};
use crate::failure::{Context as _, Failure, Outcome};
use crate::files::backup_source::{BackupSource, is_url};
use crate::files::output_file;
use crate::output;
use crate::session::connect;

/// Writes a backup of the tables of the connected node, or of a stopped node, to a local file.
pub(super) async fn take(global: &GlobalArgs, args: &BackupArgs) -> Outcome {
    let options = BackupOptions { tables: args.tables.clone(), read: args.read.into() };
    if args.file == Path::new("-") {
        return to_stdout(global, args, &options).await;
    }
    if is_url(&args.file) {
        return Err(Failure::usage(
            "a backup goes to a file or to stdout; for S3 pipe `backup -` to a tool that uploads it, or give `node run` --backup-to",
        ));
    }
    output_file::check_free(&args.file, args.overwrite)?;
    if args.file.metadata().is_ok_and(|metadata| !metadata.is_file()) {
        return Err(Failure::new(format_args!(
            "{} is not a file: a backup must be written to a file, or to `-` for stdout",
            args.file.display()
        )));
    }
    let report = match &args.data_dir {
        Some(dir) => {
            let file = args.file.clone();
            of_directory(dir, &args.tables, move |node, tables| node.backup(&file, tables)).await?
        }
        None => {
            let client = connect(global).await?;
            reads::check_extent(&client, &options, args.extent).await?;
            let taken =
                with_progress("backup", global, async |tell| client.backup(&args.file, &options, tell).await);
            taken.await.map_err(|failure| reads::failure_of_backup(failure, options.read))?
        }
    };

    if args.output.json {
        return output::print_json(&report);
    }
    output::print(&format!(
        "wrote {} of {} at log index {} to {}\n",
        output::records(report.records),
        output::tables(report.tables.len()),
        report.log_index,
        args.file.display()
    ))
}

/// A reader that closes the pipe early has no backup, so that is a failure here.
async fn to_stdout(global: &GlobalArgs, args: &BackupArgs, options: &BackupOptions) -> Outcome {
    if args.output.json || io::stdout().is_terminal() {
        return Err(Failure::usage(
            "`backup -` writes the backup itself to stdout; pipe or redirect it, and leave --json out",
        ));
    }
    let (mut stdout, _) = match &args.data_dir {
        Some(dir) => {
            of_directory(dir, &args.tables, |node, tables| node.backup_to(io::stdout(), tables)).await?
        }
        None => {
            let client = connect(global).await?;
            reads::check_extent(&client, options, args.extent).await?;
            let taken = with_progress("backup", global, async |tell| {
                client.backup_to(io::stdout(), options, tell).await
            });
            taken.await.map_err(|failure| reads::failure_of_backup(failure, options.read))?
        }
    };

    stdout.flush().context("cannot write the backup to stdout")
}

/// Opens the directory of a stopped node for `write`, and then says what the backup may lack.
async fn of_directory<T: Send + 'static>(
    dir: &Path,
    tables: &[TableName],
    write: impl FnOnce(&StoppedNode, &[TableName]) -> Result<T, BackupFailure> + Send + 'static,
) -> Outcome<T> {
    let dir = dir.to_owned();
    let tables = tables.to_vec();
    let written = tokio::task::spawn_blocking(move || {
        let node = StoppedNode::open(&dir).map_err(|error| match error {
            RecoverError::DataDir(DataDirError::InUse { path, by }) => Failure::new(format_args!(
                "the data directory {} is in use by {by}; back up a running node with --node instead of --data-dir",
                path.display()
            )),
            error => Failure::of(&error),
        })?;
        let written = write(&node, &tables).map_err(|failure| Failure::of(&failure))?;

        node.warnings(&tables).iter().for_each(|warning| output::warn(warning));
        Ok(written)
    });
    written.await.map_err(Failure::new)?
}

pub(super) async fn list(args: &BackupListArgs) -> Outcome {
    let own = BackupLocation::open(&args.location, args.s3.instance_credentials).map_err(Failure::new)?;
    let location = if args.shards { own.of_shards().map_err(Failure::new)? } else { own };
    // The first backup of all shards creates the subfolder.
    let folder = Path::new(&args.location);
    let lacks_subfolder =
        args.shards && folder.is_dir() && matches!(folder.join("shards").try_exists(), Ok(false));
    let backups = if lacks_subfolder {
        Vec::new()
    } else {
        location.list_with_reasons().await.map_err(Failure::new)?
    };
    if args.shards && !args.output.json && backups.is_empty() {
        return output::print("no scheduled backups of all shards\n");
    }
    output::show(args.output.json, backups.as_slice(), output::stored_text)?;

    if !args.shards
        && !args.output.json
        && let Ok(of_shards) = location.of_shards()
        && of_shards.list().await.is_ok_and(|backups| !backups.is_empty())
    {
        output::print("\nthese backups omit the other shards; --shards lists the backups of all shards\n")?;
    }
    Ok(())
}

/// Checks a backup and prints what it holds, without any node.
pub(super) async fn info(args: &BackupInfoArgs) -> Outcome {
    let source = BackupSource::open(&args.source).await?;
    let file = source.file.clone();
    let read = tokio::task::spawn_blocking(move || BackupReport::of_file(&file)).await;
    let report = read.map_err(Failure::new)?.map_err(|failure| source.failure(&failure))?;
    if args.output.json {
        return output::print_json(&report);
    }

    let reader = BackupReader::open(&source.file).map_err(|error| Failure::of(&error))?;
    output::print(&output::backup_text(&report, reader.header().recoveries))
}
