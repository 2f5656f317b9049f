//! The command line of the trials on real processes.

use std::process::ExitCode;

use clap::Parser;

use super::driver::Fault;
use super::processes::{on_processes, run_node};
use super::{timings, trials};

/// Runs three node processes. Run it on an idle machine, and as root for partitions.
///
/// With `HISTORY_DIR` in the environment, the history and the logs of the nodes are kept there.
#[derive(Parser)]
#[command(bin_name = "cargo xtask services")]
struct Args {
    #[command(subcommand)]
    trial: Trial,
    /// How long the trial lasts
    #[arg(long, global = true)]
    seconds: Option<u64>,
    /// How often it is repeated
    #[arg(long, global = true)]
    runs: Option<u64>,
    /// The number of locks or names
    #[arg(long, global = true, default_value_t = 100_000)]
    count: u64,
    /// Chooses the faults and the operations
    #[arg(long, global = true, default_value_t = 0)]
    seed: u64,
    /// The lease of the nodes
    #[arg(long, global = true, default_value_t = 5_000)]
    lease_ms: u64,
}

#[derive(clap::Subcommand)]
enum Trial {
    /// 300 s of names, calls, 30 contenders for a lock and a singleton under faults: the history is correct, and no
    /// waiter waits for a dead holder longer than the lease plus one election
    Faults,
    /// The same with each of six weakened builds: its checker catches it; keep the default lease
    Mutations,
    /// 60 s in which the leader changes each second: leases of dead holders end within two periods
    Leaders,
    /// 10 leader kills with 100,000 held locks: the median gap is at most the longest of 10 without
    Failover,
    /// 5 crashes, pauses, partitions (gap: at most the lease plus one election), drains, upgrades (500 ms)
    Singleton,
    /// 500 offers: a wait for them returns within 50 ms (p99) on all nodes
    Needs,
    /// 100,000 names of one node end together: no other write takes over 500 ms
    Registrations,
    #[command(hide = true)]
    Node { args: String },
}

/// Runs the program with the arguments of this process.
pub fn command() -> ExitCode {
    match run(Args::parse_from(std::env::args_os().skip(1))) {
        Ok(()) => {
            println!("passed");
            ExitCode::SUCCESS
        }
        Err(why) => {
            eprintln!("FAILED: {why}");
            ExitCode::FAILURE
        }
    }
}

fn run(Args { trial, seconds, runs, count, seed, lease_ms }: Args) -> Result<(), String> {
    let driver = || on_processes(lease_ms, None);
    let report = match trial {
        Trial::Faults => {
            trials::faults(&mut driver()?, seed, &[Fault::Partition, Fault::Kill], seconds.unwrap_or(300))
        }
        Trial::Leaders => trials::leaders(&mut driver()?, seed, seconds.unwrap_or(60)),
        Trial::Singleton => trials::singleton(&mut driver()?, runs.unwrap_or(5)),
        Trial::Failover => timings::failover(&mut driver()?, runs.unwrap_or(10), count),
        Trial::Needs => timings::needs(&mut driver()?, runs.unwrap_or(500)),
        Trial::Registrations => timings::registrations(&mut driver()?, count),
        Trial::Mutations => {
            for (bug, ..) in trials::WEAKENED {
                println!("{bug:?}: {}", trials::catch(&mut on_processes(lease_ms, Some(bug))?, seed, bug)?);
            }
            return Ok(());
        }
        Trial::Node { args } => return run_node(&args).map_err(|error| error.to_string()),
    }?;
    let load = std::fs::read_to_string("/proc/loadavg").unwrap_or_default();
    println!("{report}load average {}", load.split_whitespace().next().unwrap_or("unknown"));
    report.check_limits()
}
