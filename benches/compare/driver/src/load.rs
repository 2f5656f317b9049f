//! Copying, loading and holding a large table: a node that gets a copy, a node that starts again, memory per record.

use std::time::Instant;

use compare_lines::{Failure, Figures, Line};

use crate::compare::{SceneResult, Settings, WorkloadResult, step};
use crate::figures::count;
use crate::peers::{Cluster, Peer, Setup, Store, mnesia, tabularaft};
use crate::workload::{Contender, Group, Measure, Promise, Workload};
use compare_lines::process::Process;

/// The heading of its tables.
pub const TITLE: &str = "Copy, restart and memory of a large table";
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

/// Takes the figures for a table in this copy mode.
pub async fn run(copy: &'static str, records: u64, settings: &Settings) -> SceneResult {
    step(format!("{TITLE}, {copy}"));
    let [own, mnesia] = PEERS.map(|peer| Contender::new(peer, TABLE, Promise::Nothing));
    let twin = settings.against.is_some().then_some(own.on_other_build());
    let mut all = Vec::new();
    for contender in
        [Some(own), twin, settings.peers.contains(&mnesia.peer).then_some(mnesia)].into_iter().flatten()
    {
        let store = contender.store();
        let taken = of_store(store, copy, records, settings).await.map_err(|error| error.to_string());
        all.push((contender, taken.inspect_err(|error| step(format!("{store} failed: {error}")))));
    }

    let mut workloads = Vec::new();
    let mut add = |title: &str, measure, what: fn(&Taken) -> &Vec<Figures>| {
        let mut row = row(title.to_owned(), measure);
        for (contender, taken) in &all {
            let outcome = taken.as_ref().map(|taken| what(taken).clone()).map_err(Clone::clone);
            row.outcomes.push((*contender, outcome));
        }
        workloads.push(row);
    };
    let size = count(records as f64);
    add(&format!("copy of {size} records to another node"), Measure::Seconds, |taken| &taken.copies);
    add("memory per record", Measure::Bytes, |taken| &taken.memory);
    add("memory per record after a copy", Measure::Bytes, |taken| &taken.memory_after_copy);
    if copy == "disc" {
        add("memory per record after a restart", Measure::Bytes, |taken| &taken.memory_after_restart);
        add("restart of a single node", Measure::Seconds, |taken| &taken.restarts);
    }
    SceneResult { subject: TITLE, copy, group: Group::Load, workloads }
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

async fn of_store(store: Store, copy: &str, records: u64, settings: &Settings) -> Result<Taken, Failure> {
    let other_build = settings.other_build(store);
    let setup = Setup { nodes: 1, synced: copy == "disc", checkpoints_often: false, other_build };
    let mut cluster = Cluster::form(store.peer, &settings.dir, setup).await?;
    let dir = cluster.dir().to_owned();
    let mut node = cluster.nodes.pop().ok_or("a cluster without nodes")?;
    let command = |verb| Line::new(verb).with("table", TABLE).with("copy", copy).with("records", records);
    node.order(&command("create")).await?;
    let before = node.resident_bytes()?;
    node.order(&command("fill")).await?;
    node.order(&command("wait")).await?;
    let memory = |node: &Process| {
        let bytes = node.resident_bytes()?.saturating_sub(before);
        Ok::<_, Failure>(figure(store, "bytes per record", bytes as f64 / records as f64))
    };
    let mut taken = Taken { memory: vec![memory(&node)?], ..Taken::default() };
    let mut other = start(store.peer, &dir, 2, setup).await?;
    for _ in 0..settings.rounds {
        let copied = other.ask(&command("copy").with("peer", &node.address)).await?;
        taken.copies.push(figure(store, "copy, s", copied.number("seconds")?));
        if taken.memory_after_copy.is_empty() {
            taken.memory_after_copy.push(memory(&other)?);
        }
        other.order(&command("drop-copy")).await?;
    }
    other.stop().await?;
    for _ in 0..if copy == "disc" { settings.rounds } else { 0 } {
        node.stop().await?;
        let began = Instant::now();
        node = start(store.peer, &dir, 1, setup).await?;
        node.order(&Line::new("resume")).await?;
        node.order(&command("wait")).await?;
        taken.restarts.push(figure(store, "restart, s", began.elapsed().as_secs_f64()));
        taken.memory_after_restart.push(memory(&node)?);
    }
    Ok(taken)
}

async fn start(
    peer: Peer,
    dir: &std::path::Path,
    number: usize,
    setup: Setup<'_>,
) -> Result<Process, Failure> {
    match peer {
        Peer::Tabularaft => tabularaft::start(dir, number, setup, None).await,
        _ => mnesia::start(dir, number).await,
    }
}

/// One value, in the place of a call's time.
fn figure(store: Store, what: &str, value: f64) -> Figures {
    step(format!("{store}: {what}: {value:.3}"));
    Figures { p50_micros: value, ..Figures::default() }
}
