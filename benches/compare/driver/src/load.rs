//! Copying, loading and holding a large table: a node that gets a copy, a node that starts again, memory per record.

use std::time::Instant;

use compare_lines::process::Process;
use compare_lines::{Failure, Figures, Line};

use crate::compare::{SceneResult, Settings, WorkloadResult, step};
use crate::figures::count;
use crate::peers::{Cluster, Peer, Setup, Store, mnesia, tabularaft};
use crate::workload::{Contender, Group, Measure, Promise, Workload};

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
    let table = LargeTable { copy, records };

    let mut all = Vec::new();
    for contender in
        [Some(own), twin, settings.peers.contains(&mnesia.peer).then_some(mnesia)].into_iter().flatten()
    {
        let store = contender.store();
        let filled = FilledStore::new(store, table, settings).await;
        all.push((contender, filled.map_err(|error| report_failure(store, &error))));
    }

    take_turns(&mut all, settings.rounds, FilledStore::copy).await;
    if copy == "disc" {
        // A restart stops the node that receives the copies, so the restarts come last.
        take_turns(&mut all, settings.rounds, FilledStore::restart).await;
    }

    let mut workloads = Vec::new();
    let mut add = |title: &str, measure, what: fn(&Taken) -> &Vec<Figures>| {
        let mut row = row(title.to_owned(), measure);
        for (contender, filled) in &all {
            let outcome = filled.as_ref().map(|filled| what(&filled.taken).clone()).map_err(Clone::clone);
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
        callers_on: None,
        records_per_call: 1.0,
        contenders: Vec::new(),
    };
    WorkloadResult { workload, outcomes: Vec::new() }
}

/// Measures each store once in each round, and begins each round with another store.
///
/// The time that a virtual machine needs for fresh memory drifts within seconds. A store that did all its rounds in a
/// row would be measured on a faster or slower machine than the next store.
async fn take_turns<'a>(
    all: &mut [(Contender, Result<FilledStore<'a>, String>)],
    rounds: usize,
    measure: impl AsyncFn(&mut FilledStore<'a>) -> Result<(), Failure>,
) {
    let count = all.len();
    for round in 0..rounds {
        for turn in 0..count {
            let Some((contender, outcome)) = all.get_mut((round + turn) % count) else { continue };
            let Ok(filled) = outcome else { continue };

            if let Err(error) = measure(filled).await {
                *outcome = Err(report_failure(contender.store(), &error));
            }
        }
    }
}

fn report_failure(store: Store, error: &Failure) -> String {
    step(format!("{store} failed: {error}"));
    error.to_string()
}

/// The copy mode and the size of the table.
#[derive(Clone, Copy)]
struct LargeTable {
    copy: &'static str,
    records: u64,
}

impl LargeTable {
    fn command(self, verb: &str) -> Line {
        Line::new(verb).with("table", TABLE).with("copy", self.copy).with("records", self.records)
    }
}

/// A node that holds the filled table, and a second node that receives the copies.
struct FilledStore<'a> {
    store: Store,
    setup: Setup<'a>,
    table: LargeTable,
    /// `None` only during a restart.
    source: Option<Process>,
    /// `None` after the first restart, which measures a single node.
    target: Option<Process>,
    /// The resident bytes of the source before the table was filled.
    empty_bytes: u64,
    taken: Taken,
    /// Dropping the cluster deletes the data of both nodes, so this field comes after the nodes.
    cluster: Cluster,
}

impl<'a> FilledStore<'a> {
    async fn new(store: Store, table: LargeTable, settings: &'a Settings) -> Result<Self, Failure> {
        let other_build = settings.other_build(store);
        let setup = Setup {
            nodes: 1,
            synced: table.copy == "disc",
            checkpoints_often: false,
            other_build,
            round_trip: std::time::Duration::ZERO,
        };
        let mut cluster = Cluster::form(store.peer, &settings.dir, setup).await?;
        let mut source = cluster.nodes.pop().ok_or("a cluster without nodes")?;

        source.order(&table.command("create")).await?;
        let empty_bytes = source.resident_bytes()?;

        source.order(&table.command("fill")).await?;
        source.order(&table.command("wait")).await?;

        let taken = Taken::default();
        let mut filled =
            Self { store, setup, table, source: None, target: None, empty_bytes, taken, cluster };
        filled.taken.memory.push(filled.memory_of(&source)?);
        filled.source = Some(source);
        filled.target = Some(start(store.peer, filled.cluster.dir(), 2, setup).await?);
        Ok(filled)
    }

    async fn copy(&mut self) -> Result<(), Failure> {
        let source = self.source.as_ref().ok_or("the source has stopped")?;
        let mut target = self.target.take().ok_or("the target has stopped")?;

        let copied = target.ask(&self.table.command("copy").with("peer", &source.address)).await?;
        self.taken.copies.push(figure(self.store, "copy, s", copied.number("seconds")?));
        if self.taken.memory_after_copy.is_empty() {
            self.taken.memory_after_copy.push(self.memory_of(&target)?);
        }

        target.order(&self.table.command("drop-copy")).await?;
        self.target = Some(target);
        Ok(())
    }

    async fn restart(&mut self) -> Result<(), Failure> {
        for mut node in [self.target.take(), self.source.take()].into_iter().flatten() {
            node.stop().await?;
        }

        let began = Instant::now();
        let mut source = start(self.store.peer, self.cluster.dir(), 1, self.setup).await?;
        source.order(&Line::new("resume")).await?;
        source.order(&self.table.command("wait")).await?;

        self.taken.restarts.push(figure(self.store, "restart, s", began.elapsed().as_secs_f64()));
        self.taken.memory_after_restart.push(self.memory_of(&source)?);
        self.source = Some(source);
        Ok(())
    }

    fn memory_of(&self, node: &Process) -> Result<Figures, Failure> {
        let bytes = node.resident_bytes()?.saturating_sub(self.empty_bytes);
        Ok(figure(self.store, "bytes per record", bytes as f64 / self.table.records as f64))
    }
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
