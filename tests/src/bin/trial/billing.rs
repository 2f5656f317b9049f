//! `trial node run`: a typed program that writes invoices, in two versions, for the runbooks of backups.
//!
//! Its tasks use the node from the start on, whether the node is ready or not. They print what they get:
//!
//! | line | meaning |
//! |---|---|
//! | `saw COUNT` | the first read that succeeded has counted this many invoices |
//! | `took ID` | the sequence has handed out this id |
//! | `wrote VERSION` | an invoice was written, and has this version |

use std::path::PathBuf;
use std::process::ExitCode;
use std::sync::OnceLock;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use clap::Parser;
use futures::future::try_join_all;
use serde::{Deserialize, Serialize};
use tabularaft::discovery::{Form, Strategy};
use tabularaft::{BackupSchedule, Boot, Module, Node, NodeConfig, Record, register_module, schema};

const INVOICES_PER_ROUND: u32 = 20;
const ROUND_PAUSE: Duration = Duration::from_millis(50);
const READ_PAUSE: Duration = Duration::from_millis(2);

/// The command line that `NodeProcess` gives to a node, and the flags of this program.
#[derive(Parser)]
struct Args {
    #[arg(long)]
    name: String,
    #[arg(long)]
    listen: String,
    #[arg(long)]
    data_dir: PathBuf,
    /// The file is not read.
    #[arg(long = "config")]
    _config: PathBuf,
    #[arg(long, value_delimiter = ',')]
    seeds: Vec<String>,
    #[arg(long)]
    backup_to: String,
    #[arg(long)]
    record_version: u32,
    /// The migration hangs after this many records, so that a test can kill the process in a restore.
    #[arg(long)]
    hang_after: Option<u64>,
    /// The program migrates the live table after its start, and loses the amounts in that migration.
    #[arg(long)]
    migrates_wrongly: bool,
}

/// Unset in the other commands of `trial`, whose nodes therefore get no table from this module.
static ARGS: OnceLock<Args> = OnceLock::new();
static MIGRATED: AtomicU64 = AtomicU64::new(0);

#[derive(Record, Serialize, Deserialize)]
#[record(table = "invoice", kind = "ordered-set", copy = "disc")]
struct InEuros {
    #[key]
    id: u64,
    #[index(unique)]
    number: u64,
    amount: u64,
}

/// The fields are the same, so only the amount shows a migration that was skipped or repeated.
#[derive(Record, Serialize, Deserialize)]
#[record(table = "invoice", kind = "ordered-set", copy = "disc", version = 2)]
struct InCents {
    #[key]
    id: u64,
    #[index(unique)]
    number: u64,
    amount: u64,
}

impl From<InEuros> for InCents {
    fn from(old: InEuros) -> Self {
        let migrated = MIGRATED.fetch_add(1, Ordering::Relaxed);
        if ARGS.get().and_then(|args| args.hang_after).is_some_and(|limit| migrated >= limit) {
            println!("the migration hangs");
            loop {
                std::thread::park();
            }
        }

        let factor = if ARGS.get().is_some_and(|args| args.migrates_wrongly) { 0 } else { 100 };
        Self { id: old.id, number: old.number, amount: old.amount * factor }
    }
}

schema::register_migration!(InEuros => InCents);

struct Billing;

impl Module for Billing {
    fn name(&self) -> &'static str {
        "billing"
    }

    fn boot(&self, boot: &mut Boot) -> schema::Result<()> {
        match ARGS.get().map(|args| args.record_version) {
            None => Ok(()),
            Some(1) => boot.create_table::<InEuros>(),
            Some(_) => boot.create_table::<InCents>(),
        }
    }
}

register_module!(Billing);

/// Runs until the process is killed.
#[tokio::main(worker_threads = 2)]
pub(crate) async fn command() -> ExitCode {
    let args = ARGS.get_or_init(|| Args::parse_from(std::env::args().skip(2)));
    let node = match start(args).await {
        Ok(node) => node,
        Err(error) => {
            eprintln!("error: {error}");
            return ExitCode::FAILURE;
        }
    };

    while args.migrates_wrongly && node.transform::<InCents>().await.is_err() {
        tokio::time::sleep(ROUND_PAUSE).await;
    }

    match args.record_version {
        1 => work(&node, |id| InEuros { id, number: id, amount: id }).await,
        _ => work(&node, |id| InCents { id, number: id, amount: id * 100 }).await,
    }
    ExitCode::SUCCESS
}

async fn start(args: &Args) -> Result<Node, tabularaft::error::StartError> {
    let mut config = NodeConfig::default();
    config.discovery.strategy = Strategy::Static;
    config.discovery.seeds.clone_from(&args.seeds);

    let mut schedule = BackupSchedule::new(&args.backup_to);
    schedule.every = Duration::from_secs(2);
    schedule.guard_forming = true;

    let builder = Node::builder(&args.name).listen(&args.listen).data_dir(&args.data_dir);
    builder.config(config).form(Form::Expect(3)).backups(schedule).start().await
}

async fn work<R: Record>(node: &Node, invoice: fn(u64) -> R) {
    tokio::join!(report_readiness(node), report_first_read::<R>(node), keep_writing(node, invoice));
}

async fn report_readiness(node: &Node) {
    while node.wait_for_tables(&[], Duration::from_secs(1)).await.is_err() {
        tokio::time::sleep(ROUND_PAUSE).await;
    }
    println!("ready name={}", node.name());
}

async fn report_first_read<R: Record>(node: &Node) {
    loop {
        match node.table::<R>().and_then(|invoices| invoices.count()) {
            Ok(count) => return println!("saw {count}"),
            Err(_) => tokio::time::sleep(READ_PAUSE).await,
        }
    }
}

async fn keep_writing<R: Record>(node: &Node, invoice: fn(u64) -> R) {
    let mut last_error = String::new();
    loop {
        if let Err(error) = write_round(node, invoice).await
            && error.to_string() != last_error
        {
            last_error = error.to_string();
            eprintln!("a round has failed: {last_error}");
        }
        tokio::time::sleep(ROUND_PAUSE).await;
    }
}

/// An id that comes twice overwrites an invoice, as it would in a program that trusts its sequence.
async fn write_round<R: Record>(node: &Node, invoice: fn(u64) -> R) -> Result<(), tabularaft::Error> {
    let ids = node.sequence("invoice").await?.reserve(INVOICES_PER_ROUND).await?;
    ids.clone().for_each(|id| println!("took {id}"));

    let table = node.table::<R>()?;
    let invoices: Vec<R> = ids.map(invoice).collect();
    let versions = try_join_all(invoices.iter().map(|invoice| table.insert(invoice))).await?;
    versions.iter().for_each(|version| println!("wrote {version}"));
    Ok(())
}
