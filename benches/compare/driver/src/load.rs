//! Copying, loading and holding a large table: a node that gets a copy, a node that starts again, memory per record.

use std::time::Instant;

use compare_lines::{Failure, Figures, Line};

use crate::compare::{SceneResult, Settings, WorkloadResult, step};
use crate::peers::{Cluster, Peer, mnesia, tabularaft};
use crate::workload::{Contender, Measure, Promise, Workload};
use compare_lines::process::Process;

/// The heading of its table.
pub const TITLE: &str = "A table of many records: copy to a node that has none, restart, memory";
const TABLE: &str = "item";
const PEERS: [Peer; 2] = [Peer::Tabularaft, Peer::Mnesia];

/// What one peer came to.
#[derive(Default)]
struct Taken {
    memory: Vec<Figures>,
    copies: Vec<Figures>,
    memory_after_copy: Vec<Figures>,
    restarts: Vec<Figures>,
    memory_after_restart: Vec<Figures>,
}

/// Takes the figures for tables in ram and on disc.
pub async fn run(records: u64, settings: &Settings) -> SceneResult {
    step(TITLE);
    let mut workloads = Vec::new();
    for copy in ["ram", "disc"] {
        let mut all = Vec::new();
        for peer in PEERS.into_iter().filter(|peer| settings.peers.contains(peer)) {
            let taken = of_peer(peer, copy, records, settings).await.map_err(|error| error.to_string());
            all.push((peer, taken.inspect_err(|error| step(format!("{peer} failed: {error}")))));
        }
        let mut add = |title: &str, measure, what: fn(&Taken) -> &Vec<Figures>| {
            let mut row = row(format!("{title}, {copy}"), measure);
            for (peer, taken) in &all {
                let outcome = taken.as_ref().map(|taken| what(taken).clone()).map_err(Clone::clone);
                row.outcomes.push((Contender::new(*peer, TABLE, Promise::Nothing), outcome));
            }
            workloads.push(row);
        };
        add("bytes of memory per record", Measure::Bytes, |taken| &taken.memory);
        add(&format!("copy of {records} records"), Measure::Seconds, |taken| &taken.copies);
        add("bytes per record after the first copy", Measure::Bytes, |taken| &taken.memory_after_copy);
        if copy == "disc" {
            add(&format!("restart of a node alone with {records} records"), Measure::Seconds, |taken| {
                &taken.restarts
            });
            add("bytes per record after a restart", Measure::Bytes, |taken| &taken.memory_after_restart);
        }
    }
    SceneResult { title: TITLE, workloads }
}

fn row(title: String, measure: Measure) -> WorkloadResult {
    let workload = Workload {
        title,
        measure,
        command: Line::new("load"),
        records_per_call: 1.0,
        contenders: Vec::new(),
    };
    WorkloadResult { workload, outcomes: Vec::new() }
}

async fn of_peer(peer: Peer, copy: &str, records: u64, settings: &Settings) -> Result<Taken, Failure> {
    let mut cluster = Cluster::form(peer, &settings.dir, 1, copy == "disc").await?;
    let dir = cluster.dir().to_owned();
    let mut node = cluster.nodes.pop().ok_or("a cluster without nodes")?;
    let command = |verb| Line::new(verb).with("table", TABLE).with("copy", copy).with("records", records);
    node.order(&command("create")).await?;
    let before = node.resident_bytes()?;
    node.order(&command("fill")).await?;
    node.order(&command("wait")).await?;
    let memory = |node: &Process| {
        let bytes = node.resident_bytes()?.saturating_sub(before);
        Ok::<_, Failure>(figure(peer, "bytes per record", bytes as f64 / records as f64))
    };
    let mut taken = Taken { memory: vec![memory(&node)?], ..Taken::default() };
    let mut other = start(peer, &dir, 2).await?;
    for _ in 0..settings.rounds {
        let copied = other.ask(&command("copy").with("peer", &node.address)).await?;
        taken.copies.push(figure(peer, "copy, s", copied.number("seconds")?));
        if taken.memory_after_copy.is_empty() {
            taken.memory_after_copy.push(memory(&other)?);
        }
        other.order(&command("drop-copy")).await?;
    }
    other.stop().await?;
    for _ in 0..if copy == "disc" { settings.rounds } else { 0 } {
        node.stop().await?;
        let began = Instant::now();
        node = start(peer, &dir, 1).await?;
        node.order(&Line::new("resume")).await?;
        node.order(&command("wait")).await?;
        taken.restarts.push(figure(peer, "restart, s", began.elapsed().as_secs_f64()));
        taken.memory_after_restart.push(memory(&node)?);
    }
    Ok(taken)
}

async fn start(peer: Peer, dir: &std::path::Path, number: usize) -> Result<Process, Failure> {
    match peer {
        Peer::Tabularaft => tabularaft::start(dir, number, None).await,
        _ => mnesia::start(dir, number).await,
    }
}

/// One value, in the place of a call's time.
fn figure(peer: Peer, what: &str, value: f64) -> Figures {
    step(format!("{peer}: {what}: {value:.3}"));
    Figures { p50_micros: value, ..Figures::default() }
}
