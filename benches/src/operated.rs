//! Clusters of `store-admin node run`, and callers in this process.

use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use futures::future::try_join_all;
use serde::{Deserialize, Serialize};
use tabularaft::Record;
use tabularaft_processes::NodeProcess;

use crate::Failure;

/// The programs that run the nodes.
#[derive(Debug, clap::Args)]
pub struct Programs {
    /// An optimised `store-admin`.
    #[arg(long, default_value = "target/release/store-admin")]
    pub(crate) program: PathBuf,
    /// Another one to compare it with.
    #[arg(long)]
    pub(crate) against: Option<PathBuf>,
}

#[derive(Record, Serialize, Deserialize)]
#[record(table = "item", kind = "ordered-set", copy = "ram")]
pub(crate) struct Item {
    #[key]
    pub(crate) id: u64,
    pub(crate) text: String,
}

impl Item {
    pub(crate) fn new(id: u64) -> Self {
        Self { id, text: "v".repeat(100) }
    }
}

pub(crate) fn stopped(program: &Path, number: usize) -> Result<NodeProcess, Failure> {
    Ok(NodeProcess::of_program(
        number,
        &program.canonicalize().map_err(|error| format!("{}: {error}", program.display()))?,
    ))
}

/// Three voters, of which the first leads.
pub(crate) fn voters(program: &Path) -> Result<Vec<NodeProcess>, Failure> {
    let mut nodes: Vec<NodeProcess> = Vec::new();
    for number in 0..3 {
        let mut node = stopped(program, number)?;
        node.flags.extend(nodes.first().map(|first| format!("--join={}", first.address)));
        node.start();
        node.await_line("ready name=");
        nodes.push(node);
    }
    Ok(nodes)
}

pub(crate) fn cpu_seconds(node: &NodeProcess) -> Result<f64, Failure> {
    compare_lines::process::cpu_seconds(node.process().pid().as_raw_nonzero().get().cast_unsigned())
}

/// Callers in a closed loop. Returns how many calls they have made.
pub(crate) async fn call_for<T, E: Into<Failure>>(
    seconds: u64,
    callers: usize,
    call: impl AsyncFn() -> Result<T, E>,
) -> Result<f64, Failure> {
    let until = Instant::now() + Duration::from_secs(seconds);
    let caller = async |_| {
        let mut calls = 0.0;
        while Instant::now() < until {
            call().await.map_err(Into::into)?;
            calls += 1.0;
        }
        Ok::<f64, Failure>(calls)
    };
    Ok(try_join_all((0..callers).map(caller)).await?.iter().sum())
}
