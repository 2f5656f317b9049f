//! `demo`: the store at work on one machine, step by step.

mod crash;
mod nodes;
mod process;
mod records;
mod shards;
mod steps;
mod wait;

use crate::args::DemoArgs;
use crate::failure::{Failure, Outcome};
use crate::output;
use crate::system::{self, Signals};

use nodes::Nodes;
pub use process::{NodeProcess, log_tail};
pub use wait::until;

const LAST_WORDS: &str =
    "all copies are equal, all nodes stopped; `store-admin demo --keep` leaves them running";

/// Runs all steps. No node is left running unless all steps succeeded and `--keep` was given.
pub(super) async fn run(args: &DemoArgs) -> Outcome {
    let interrupted = interrupted()?;
    let mut nodes = Nodes::new(args.nodes)?;
    let mut steps = Steps::default();
    let result = tokio::select! {
        result = show(args, &mut nodes, &mut steps) => {
            result.map_err(|failure| steps.failed(failure, &nodes.log_tails()))
        }
        failure = interrupted => Err(failure),
    };
    match result {
        Ok(()) if args.keep => nodes.keep().await,
        Ok(()) if args.shards => {
            nodes.stop(&mut steps, "no write has failed or is lost, all nodes stopped").await
        }
        Ok(()) => nodes.stop(&mut steps, LAST_WORDS).await,
        Err(failure) => {
            nodes.kill().await;
            Err(failure)
        }
    }
}

/// Catches SIGINT, SIGTERM and SIGHUP from now on. The future ends at the first of them.
pub fn interrupted() -> Outcome<impl Future<Output = Failure>> {
    let (mut signals, mut hangups) = (Signals::new()?, system::hangups()?);
    Ok(async move {
        // All arms only wait.
        tokio::select! {
                   _ = signals.next() => {}
        _ = hangups.recv() => {}
               }
        Failure::new("interrupted; all nodes of the demo are stopped")
    })
}

/// What is printed while the demo runs: numbered steps, and under each what was observed.
#[derive(Default)]
pub struct Steps {
    count: usize,
    title: String,
}

impl Steps {
    /// Prints the title of the next step.
    pub fn begin(&mut self, title: &str) -> Outcome {
        self.count += 1;
        self.title = title.into();
        output::print(&format!("\n{:2}. {title}\n", self.count))
    }

    /// Prints what was observed.
    pub fn saw(&self, what: &str) -> Outcome {
        let lines: String = what
            .lines()
            .map(|line| if line.is_empty() { "\n".into() } else { format!("    {line}\n") })
            .collect();
        output::print(&lines)
    }

    /// Names the step, and shows the last log lines of the nodes on stderr.
    pub fn failed(&self, failure: Failure, log_tails: &str) -> Failure {
        match failure {
            Failure::BrokenPipe => Failure::BrokenPipe,
            Failure::Said(why) | Failure::Usage(why) => {
                eprint!("{log_tails}");
                Failure::new(format_args!("step {} ({}): {why}", self.count, self.title))
            }
        }
    }
}

async fn show(args: &DemoArgs, nodes: &mut Nodes, steps: &mut Steps) -> Outcome {
    if args.shards { shards::run(nodes, steps).await } else { steps::run(nodes, steps).await }
}
