//! The commands.

pub(crate) mod attend;
mod backup;
mod changed_table;
pub(crate) mod cluster;
mod config;
mod copy_table;
mod delete;
mod deletion;
pub(crate) mod demo;
mod dump;
mod in_flight;
mod index;
mod live_majority;
mod load;
mod locks;
pub(crate) mod member_tips;
mod migrate;
mod named_table;
pub(crate) mod node;
mod node_run;
mod pages;
mod reads;
mod records;
mod recover;
mod reshape;
mod restore;
mod scan;
mod secret;
mod services;
mod shards;
mod shards_backup;
mod shards_reconcile;
mod shards_status;
mod singletons;
mod sorted_records;
mod status_watch;
mod stored_indexes;
mod support;
mod table;
mod table_listings;
mod token;
mod transform;
mod verify;
mod watch;

use clap::CommandFactory as _;
use tabularaft::admin::protocol::OperationStatus;

use crate::args::{Cli, Command, GlobalArgs, SourceArgs, SupportCommand};
use crate::failure::{Failure, Outcome};
use crate::files::backup_source::BackupSource;
use crate::output::{self, Bar};
use crate::system::{self, Signals};

/// Runs the command that the command line names.
pub(crate) async fn run(cli: Cli) -> Outcome {
    let (global, consent) = (cli.global, cli.command.consent());
    match cli.command {
        Command::Demo(args) => demo::run(&args).await,
        Command::Node(command) => node::run(&global, command).await,
        Command::Discovery(command) => node::discovery(&global, command).await,
        Command::Config(command) => config::run(&command, global.encoding),
        Command::Secret(command) => secret::run(&command),
        Command::Token(command) => token::run(&global, command).await,
        Command::Support(SupportCommand::Gather { file, overwrite }) => {
            unless_interrupted(support::gather(&global, &file, overwrite)).await
        }
        Command::Completion { shell } => {
            let mut script = Vec::new();
            clap_complete::generate(shell, &mut Cli::command(), "store-admin", &mut script);
            // For bash, clap_complete 4.6 spells a hyphen in the program's name in two ways, and so completes no subcommand.
            output::print(&String::from_utf8_lossy(&script).replace("store__subcmd__admin", "store__admin"))
        }
        Command::Cluster(command) => cluster::run(&global, command, consent).await,
        Command::Shards(command) => shards::run(&global, command, consent).await,
        Command::Services(command) => services::run(&global, command).await,
        Command::Needs(args) => services::needs(&global, &args).await,
        Command::Locks(command) => locks::run(&global, command).await,
        Command::Singletons(command) => singletons::run(&global, command).await,
        Command::Table(command) => table::run(&global, command, consent).await,
        Command::Index(command) => index::run(&global, command).await,
        Command::CopyTable(args) => copy_table::copy(&global, &args, consent).await,
        Command::MoveCopy(args) => copy_table::move_copy(&global, &args).await,
        Command::DelCopy(args) => copy_table::delete(&global, &args, consent).await,
        Command::Recover(args) => recover::run(&global, args).await,
        Command::Migrate(args) => {
            system::check_old_program_runs()?;
            unless_interrupted(migrate::run(&args)).await
        }
        Command::Put(args) => records::put(&global, &args).await,
        Command::Get(args) => records::get(&global, &args).await,
        Command::Delete(args) => delete::run(&global, &args, consent).await,
        Command::Scan(args) => scan::run(&global, &args).await,
        Command::Load(args) => load::run(&global, &args).await,
        Command::Dump(args) => unless_interrupted(dump::run(&global, &args)).await,
        // It leaves no file, and a write to a full pipe must not hold up a signal.
        Command::Backup(args) if args.file.as_os_str() == "-" => backup::take(&global, &args).await,
        Command::Backup(args) => unless_interrupted(backup::take(&global, &args)).await,
        Command::BackupInfo(args) => reading(&args.source, backup::info(&args)).await,
        Command::BackupList(args) => backup::list(&args).await,
        Command::Restore(args) => reading(&args.source, restore::run(&global, &args)).await,
        Command::Import(args) => restore::import(&global, &args).await,
        Command::Verify(args) => verify::run(&global, &args).await,
        Command::Watch(args) => watch::run(&global, &args).await,
    }
}

/// Drops the work at a signal, so that its unfinished files are deleted.
async fn unless_interrupted(work: impl Future<Output = Outcome>) -> Outcome {
    let mut signals = Signals::new()?;
    tokio::select! {
        // The work may be dropped at any point; its unfinished files are deleted with it.
        done = work => done,
        signal = signals.next() => Err(Failure::new(format_args!("{signal} before the end; no file is left"))),
    }
}

/// A signal leaves no temporary copy of the backup.
async fn reading(source: &SourceArgs, work: impl Future<Output = Outcome>) -> Outcome {
    if BackupSource::is_copied(source) { unless_interrupted(work).await } else { work.await }
}

/// As [`with_progress`], for a change that the node completes by itself. Ctrl-C ends only this command, and it says so.
async fn with_bar<T, E>(
    title: &str,
    global: &GlobalArgs,
    operation: impl AsyncFnOnce(&mut (dyn FnMut(&OperationStatus) + Send)) -> Result<T, E>,
) -> Result<T, E> {
    warn_at_interrupt(format!(
        "interrupted; the node continues `{title}` if it has begun; see `store-admin cluster status`"
    ));
    with_progress(title, global, operation).await
}

/// From now on Ctrl-C prints this warning, and ends the command.
fn warn_at_interrupt(note: String) {
    // It stays until the process ends, as the handler of the signal does.
    tokio::spawn(async move {
        if tokio::signal::ctrl_c().await.is_ok() {
            output::warn(&note);
            // A shell ends its script only if the signal itself has ended the command.
            system::end_as_interrupted();
        }
    });
}

/// Runs an operation with a bar on stderr. It gets the callback for progress reports.
async fn with_progress<T, E>(
    title: &str,
    global: &GlobalArgs,
    operation: impl AsyncFnOnce(&mut (dyn FnMut(&OperationStatus) + Send)) -> Result<T, E>,
) -> Result<T, E> {
    let mut bar = Bar::new(title, global.progress);
    let result = operation(&mut |status: &OperationStatus| {
        bar.follow(&format!("{title}: {}", status.phase), status.progress);
    })
    .await;
    bar.finish();
    result
}
