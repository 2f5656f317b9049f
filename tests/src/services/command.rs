//! The command line of the trials on real processes.

use std::process::ExitCode;

use super::driver::Fault;
use super::processes::{on_processes, run_node};
use super::{timings, trials};

const USAGE: &str = "\
usage: cargo xtask services TRIAL [--seconds S] [--runs N] [--count N] [--seed N] [--lease-ms MS]
Three node processes with a lease of 5 s. Run it on an idle machine, and as root for partitions.
  faults         300 s of names, calls, 30 contenders for a lock and a singleton under faults: the history is correct,
                 and no waiter waits for a dead holder longer than the lease plus one election
  mutations      the same with each of six weakened builds: its checker catches it; keep the default lease
  leaders        60 s in which the leader changes each second: leases of dead holders end within two periods
  failover       10 leader kills with 100,000 held locks: the median gap is at most the longest of 10 without
  singleton      5 crashes, pauses, partitions (gap: at most the lease plus one election), drains, upgrades (500 ms)
  needs          500 offers: await_needs returns within 50 ms (p99) on all nodes
  registrations  100,000 names of one node end at once: no other write takes over 500 ms
With HISTORY_DIR in the environment, the history and the logs of the nodes are kept there.
";

const FLAGS: [&str; 5] = ["--seconds", "--runs", "--count", "--seed", "--lease-ms"];

/// Runs the program with these arguments.
pub fn command(arguments: &[String]) -> ExitCode {
    let outcome = match arguments {
        [word, args] if word == "node" => Some(run_node(args).map_err(|error| error.to_string())),
        [trial, flags @ ..] => parse(flags).and_then(|flags| run(trial, flags).transpose()),
        [] => None,
    };
    match outcome {
        Some(Ok(())) => {
            println!("passed");
            ExitCode::SUCCESS
        }
        Some(Err(why)) => {
            eprintln!("FAILED: {why}");
            ExitCode::FAILURE
        }
        None => {
            eprint!("{USAGE}");
            ExitCode::from(2)
        }
    }
}

/// The values in the order of [`FLAGS`].
fn parse(words: &[String]) -> Option<[Option<u64>; 5]> {
    let mut values = [None; 5];
    for pair in words.chunks(2) {
        let [flag, value] = pair else { return None };
        *values.get_mut(FLAGS.iter().position(|known| known == flag)?)? =
            Some(value.parse::<u32>().ok()?.into());
    }
    Some(values)
}

/// `None`: there is no such trial.
fn run(trial: &str, [seconds, runs, count, seed, lease_ms]: [Option<u64>; 5]) -> Result<Option<()>, String> {
    let (seed, lease_ms, count) = (seed.unwrap_or(0), lease_ms.unwrap_or(5_000), count.unwrap_or(100_000));
    let driver = || on_processes(lease_ms, None);
    let report = match trial {
        "faults" => {
            trials::faults(&mut driver()?, seed, &[Fault::Partition, Fault::Kill], seconds.unwrap_or(300))
        }
        "leaders" => trials::leaders(&mut driver()?, seed, seconds.unwrap_or(60)),
        "singleton" => trials::singleton(&mut driver()?, runs.unwrap_or(5)),
        "failover" => timings::failover(&mut driver()?, runs.unwrap_or(10), count),
        "needs" => timings::needs(&mut driver()?, runs.unwrap_or(500)),
        "registrations" => timings::registrations(&mut driver()?, count),
        "mutations" => {
            for (bug, ..) in trials::WEAKENED {
                println!("{bug:?}: {}", trials::catch(&mut on_processes(lease_ms, Some(bug))?, seed, bug)?);
            }
            return Ok(Some(()));
        }
        _ => return Ok(None),
    }?;
    let load = std::fs::read_to_string("/proc/loadavg").unwrap_or_default();
    println!("{report}load average {}", load.split_whitespace().next().unwrap_or("unknown"));
    report.check_limits().map(Some)
}
