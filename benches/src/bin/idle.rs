//! Counts how often the threads of idle nodes are woken, and fails if a node exceeds its budget.
//!
//! ```console
//! $ cargo run -p tabularaft-benches --bin idle
//! $ cargo run -p tabularaft-benches --bin idle -- --seconds 60
//! ```
//!
//! One line per node: context switches per second, voluntary and not, of all threads of its process. An optimised
//! build has somewhat fewer.

use std::path::PathBuf;
use std::process::ExitCode;
use std::time::Duration;

use clap::{Parser, Subcommand};
use tabularaft_benches::Failure;
use tabularaft_benches::cluster::Cluster;
use tabularaft_benches::node::{self, NodeArgs};
use tabularaft_benches::protocol::Command;
use tracing_subscriber::EnvFilter;

/// Context switches per second that a node may need: alone, following, and leading three nodes. The probes of the
/// failure detector are included: one a second to and from each peer.
const BUDGETS: [(&str, f64); 3] = [("single node", 10.0), ("follower", 25.0), ("leader", 60.0)];

/// Counts context switches of nodes without callers.
#[derive(Parser)]
#[command(args_conflicts_with_subcommands = true)]
struct Args {
    #[command(subcommand)]
    role: Option<Role>,
    /// How long the nodes are watched.
    #[arg(long, default_value_t = 20.0)]
    seconds: f64,
    /// How long they are left alone before: threads for blocking work end after 10 seconds.
    #[arg(long, default_value_t = 12.0)]
    settle_seconds: f64,
    /// Where the nodes keep their data. Default: the directory for temporary files.
    #[arg(long)]
    dir: Option<PathBuf>,
}

#[derive(Subcommand)]
enum Role {
    /// A node process, which the measuring process starts.
    #[command(hide = true)]
    Node(NodeArgs),
}

#[tokio::main]
async fn main() -> ExitCode {
    let filter = EnvFilter::try_from_default_env().unwrap_or_else(|_| EnvFilter::new("warn,openraft=error"));
    tracing_subscriber::fmt().with_env_filter(filter).with_writer(std::io::stderr).init();
    let mut args = Args::parse();
    let within_budget = match args.role.take() {
        Some(Role::Node(node)) => node::run(node).await.map(|()| true),
        None => measure(&args).await,
    };
    match within_budget {
        Ok(true) => ExitCode::SUCCESS,
        Ok(false) => ExitCode::FAILURE,
        Err(error) => {
            eprintln!("idle: {error}");
            ExitCode::FAILURE
        }
    }
}

/// Whether all nodes stay within their budgets.
async fn measure(args: &Args) -> Result<bool, Failure> {
    let mut cluster = Cluster::form(&args.dir.clone().unwrap_or_else(std::env::temp_dir)).await?;
    let mut single = cluster.start_another().await?;
    single.order(&Command::CreateTables).await?;
    let leader = cluster.leader().await?;
    tokio::time::sleep(Duration::from_secs_f64(args.settle_seconds)).await;
    let (leading, following) = (cluster.nodes.get(leader), cluster.nodes.get(usize::from(leader == 0)));
    let nodes = [&single, following.ok_or("no follower")?, leading.ok_or("no leader")?];
    let mut before = Vec::new();
    for node in nodes {
        before.push(node.context_switches()?);
    }
    tokio::time::sleep(Duration::from_secs_f64(args.seconds)).await;
    let mut is_within = true;
    for ((node, before), (name, budget)) in nodes.into_iter().zip(before).zip(BUDGETS) {
        let after = node.context_switches()?;
        let since = |(thread, count): (&u64, &u64)| count - before.get(thread).copied().unwrap_or(0);
        let per_second = after.iter().map(since).sum::<u64>() as f64 / args.seconds;
        is_within &= per_second <= budget;
        println!("{name:<12} {per_second:>7.1} switches/s, budget {budget}");
    }
    if cluster.leader().await? != leader {
        return Err("another node leads now; run it again".into());
    }
    Ok(is_within)
}
