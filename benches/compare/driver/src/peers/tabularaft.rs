//! Tabularaft: each node is an embedding program, whose callers are in the same process.

use std::path::Path;

use tokio::process::Command;

use super::Setup;
use compare_lines::Failure;
use compare_lines::Line;
use compare_lines::process::Process;

/// About 1,000 writes fill this much of the log.
const OFTEN_CHECKPOINT_BYTES: u64 = 160 * 1024;

/// Starts the nodes, one process each, and joins them.
///
/// # Errors
///
/// When a node does not start or join.
pub async fn form(dir: &Path, setup: Setup<'_>, flag: Option<&str>) -> Result<Vec<Process>, Failure> {
    let mut formed: Vec<Process> = Vec::new();
    for number in 1..=setup.nodes {
        let mut node = start(dir, number, setup, flag).await?;
        if let Some(first) = formed.first() {
            node.order(&Line::new("join").with("peer", &first.address)).await?;
        }
        formed.push(node);
    }
    Ok(formed)
}

/// Starts one node, which is alone unless it has joined before.
///
/// # Errors
///
/// When it does not start.
pub async fn start(
    dir: &Path,
    number: usize,
    setup: Setup<'_>,
    flag: Option<&str>,
) -> Result<Process, Failure> {
    let name = format!("n{number}@localhost");
    let mut program = match setup.other_build {
        Some(path) => Command::new(path),
        None => super::program("tabularaft-node")?,
    };
    program.args(["--name", &name, "--dir"]).arg(dir.join(&name)).args(flag);
    if !setup.round_trip.is_zero() {
        let port = super::free_ports(1)?.pop().ok_or("no port")?;
        program.arg(format!("--listen=127.0.0.1:{port}"));
        program.arg(format!("--advertise=127.0.0.1:{}", super::distant_port(port, setup)?));
    }
    if setup.checkpoints_often {
        program.arg(format!("--checkpoint-bytes={OFTEN_CHECKPOINT_BYTES}"));
    }
    Process::start(format!("Tabularaft {name}"), program).await
}
