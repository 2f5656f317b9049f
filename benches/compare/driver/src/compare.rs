//! Runs scenes: all contenders in turns, several rounds, so that a disturbance of the machine falls on all of them.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::time::Duration;

use compare_lines::{Failure, Figures, Line};
use futures::future::try_join_all;

use crate::checkpoints;
use crate::figures::{Outcome, all_figures};
use crate::peers::{Cluster, Peer, Setup, Store};
use crate::workload::{CallersOn, Contender, Group, Scene, Table, Workload};

/// How often and how long.
#[derive(Debug, Clone)]
pub struct Settings {
    /// Rounds of every workload.
    pub rounds: usize,
    /// Seconds of one run.
    pub seconds: f64,
    /// The systems that are measured.
    pub peers: Vec<Peer>,
    /// Where the nodes keep their data.
    pub dir: PathBuf,
    /// Another build of Tabularaft's node.
    pub against: Option<PathBuf>,
    /// Between the nodes.
    pub round_trip: Duration,
}

impl Settings {
    /// The program of `--against`, if the store runs on it.
    pub fn other_build(&self, store: Store) -> Option<&Path> {
        self.against.as_deref().filter(|_| store.is_other_build)
    }
}

/// What came of one scene.
pub struct SceneResult {
    /// What it is about, without the copy mode.
    pub subject: &'static str,
    /// `ram` or `disc`.
    pub copy: &'static str,
    /// The part of the comparison.
    pub group: Group,
    /// One for each workload, in order.
    pub workloads: Vec<WorkloadResult>,
}

impl SceneResult {
    /// The result of this scene.
    pub fn new(scene: &Scene, workloads: Vec<WorkloadResult>) -> Self {
        Self { subject: scene.subject, copy: scene.copy, group: scene.group, workloads }
    }

    /// The contenders that failed, with the reason, once for each workload.
    pub fn failures(&self) -> impl Iterator<Item = (&Contender, &str)> {
        let outcomes = self.workloads.iter().flat_map(|workload| &workload.outcomes);
        outcomes.filter_map(|(contender, outcome)| Some((contender, outcome.as_ref().err()?.as_str())))
    }
}

/// What came of one workload.
pub struct WorkloadResult {
    /// The workload.
    pub workload: Workload,
    /// Of each contender that took part, its figures round by round, or why it failed.
    pub outcomes: Vec<(Contender, Outcome)>,
}

/// Drivers of one run have numbers of their own, this far apart from those of the next run, and so of nodes.
const DRIVERS_MAX: usize = 3_000;
const NODES_MAX: usize = 3;
/// After tables were filled, background work is given this long.
const SETTLE: Duration = Duration::from_millis(1500);

/// Runs a scene. A contender that fails is left out of the workload, and its failure reported.
pub async fn run(scene: &Scene, settings: &Settings) -> SceneResult {
    step(scene.title());
    let mut clusters = BTreeMap::new();
    let mut failed = BTreeMap::new();
    for store in stores_of(scene, settings) {
        match prepare(store, scene, settings).await {
            Ok(cluster) => drop(clusters.insert(store, cluster)),
            Err(error) => {
                step(format!("{store} failed: {error}"));
                failed.insert(store, error.to_string());
            }
        }
    }
    tokio::time::sleep(SETTLE).await;
    let mut results: Vec<_> = scene.workloads.iter().map(|all| empty(all, settings, &failed)).collect();
    for round in 0..settings.rounds {
        for result in &mut results {
            run_round(result, round, &mut clusters, scene, settings).await;
        }
    }
    if matches!(scene.group, Group::Tpcb | Group::Telecom) {
        for (store, cluster) in &mut clusters {
            if let Err(error) = check(cluster, &scene.tables).await {
                step(format!("{store} failed: {error}"));
                spoil(&mut results, *store, &error.to_string());
            }
        }
    }
    SceneResult::new(scene, results)
}

/// Sums and bits must be right on every node, and the same on all.
async fn check(cluster: &mut Cluster, tables: &[Table]) -> Result<(), Failure> {
    tokio::time::sleep(SETTLE).await;
    for table in tables {
        let mut sums = BTreeSet::new();
        for node in &mut cluster.nodes {
            sums.insert(node.ask(&Line::new("check").with("table", table.name)).await?.number::<i64>("sum")?);
        }
        if sums.len() > 1 {
            return Err(format!("the nodes' sums of {} differ: {sums:?}", table.name).into());
        }
    }
    Ok(())
}

/// Figures of a peer whose tables are not right afterwards count for nothing.
fn spoil(results: &mut [WorkloadResult], store: Store, why: &str) {
    for (contender, outcome) in results.iter_mut().flat_map(|result| &mut result.outcomes) {
        if contender.store() == store {
            *outcome = Err(why.to_owned());
        }
    }
}

fn stores_of(scene: &Scene, settings: &Settings) -> BTreeSet<Store> {
    let contenders = scene.workloads.iter().flat_map(|workload| &workload.contenders);
    contenders.map(Contender::store).filter(|store| settings.peers.contains(&store.peer)).collect()
}

async fn prepare(store: Store, scene: &Scene, settings: &Settings) -> Result<Cluster, Failure> {
    let setup = Setup {
        nodes: scene.nodes,
        round_trip: settings.round_trip,
        synced: scene.copy == "disc",
        checkpoints_often: scene.group == Group::Checkpoints,
        other_build: settings.other_build(store),
    };
    let mut cluster = Cluster::form(store.peer, &settings.dir, setup).await?;
    for table in scene.tables.iter().filter(|table| table.peers.contains(&store.peer)) {
        fill(&mut cluster, table, scene.copy).await?;
    }
    Ok(cluster)
}

async fn fill(cluster: &mut Cluster, table: &Table, copy: &str) -> Result<(), Failure> {
    let command = |verb| {
        let command =
            Line::new(verb).with("table", table.name).with("copy", copy).with("records", table.records);
        table.fields.iter().fold(command, |command, (name, value)| command.with(name, value))
    };
    let leader = cluster.leader(table.name).await?;
    leader.order(&command("create")).await?;
    let seconds = leader.order(&command("fill")).await?;
    step(format!("{}: {} records of {} in {seconds:.1} s", leader.name, table.records, table.name));
    for node in &mut cluster.nodes {
        node.order(&command("wait")).await?;
    }
    Ok(())
}

fn empty(workload: &Workload, settings: &Settings, failed: &BTreeMap<Store, String>) -> WorkloadResult {
    let takes_part = |contender: &&Contender| settings.peers.contains(&contender.peer);
    let outcome = |contender: &Contender| match failed.get(&contender.store()) {
        Some(why) => (*contender, Err(why.clone())),
        None => (*contender, Ok(Vec::new())),
    };
    let outcomes = workload.contenders.iter().filter(takes_part).map(outcome).collect();
    WorkloadResult { workload: workload.clone(), outcomes }
}

/// One run of each contender. Each round begins with another one, so that none always follows the same one.
async fn run_round(
    result: &mut WorkloadResult,
    round: usize,
    clusters: &mut BTreeMap<Store, Cluster>,
    scene: &Scene,
    settings: &Settings,
) {
    let count = result.outcomes.len();
    for turn in 0..count {
        let Some((contender, outcome)) = result.outcomes.get_mut((round + turn) % count) else { continue };
        let (Ok(figures), Some(cluster)) = (outcome.as_mut(), clusters.get_mut(&contender.store())) else {
            continue;
        };
        let first = (round * count + turn) * DRIVERS_MAX;
        let taken = if scene.group == Group::Checkpoints {
            let seconds = settings.seconds.max(checkpoints::SECONDS_MIN);
            run_with_checkpoints(cluster, &result.workload.command_of(contender, seconds, first)).await
        } else {
            let command = result.workload.command_of(contender, settings.seconds, first);
            let callers_on = result.workload.callers_on.unwrap_or(scene.callers_on);
            run_one(cluster, callers_on, &command, result.workload.records_per_call).await
        };
        match taken {
            Ok(run) => {
                let Workload { title, measure, .. } = &result.workload;
                step(format!(
                    "{title}: {} ({}): {}, {:.0} restarts",
                    contender.label(),
                    contender.promise.text(),
                    all_figures(&[run], *measure),
                    run.restarts
                ));
                figures.push(run);
            }
            Err(error) => {
                step(format!("{}: {} failed: {error}", result.workload.title, contender.label()));
                *outcome = Err(error.to_string());
            }
        }
    }
}

async fn run_with_checkpoints(cluster: &mut Cluster, command: &Line) -> Result<Figures, Failure> {
    let (figures, made) = checkpoints::run(cluster, command).await?;
    step(format!("{:.0} writes a second, and {made:?} checkpoints on the nodes", figures.per_second));
    Ok(figures)
}

async fn run_one(
    cluster: &mut Cluster,
    callers_on: CallersOn,
    command: &Line,
    records_per_call: f64,
) -> Result<Figures, Failure> {
    let mut figures = match callers_on {
        CallersOn::Leader => {
            let leader = cluster.leader(command.text("table")?).await?;
            Figures::from_line(&leader.ask(command).await?)?
        }
        CallersOn::Follower => {
            let follower = cluster.follower(command.text("table")?).await?;
            Figures::from_line(&follower.ask(command).await?)?
        }
        CallersOn::EveryNode => on_every_node(cluster, command).await?,
    };
    figures.per_second *= records_per_call;
    Ok(figures)
}

async fn on_every_node(cluster: &mut Cluster, command: &Line) -> Result<Figures, Failure> {
    let first: usize = command.number("first")?;
    let runs = cluster.nodes.iter_mut().enumerate().map(|(number, node)| {
        let command = command.clone().with("first", first + number * DRIVERS_MAX / NODES_MAX);
        async move { Figures::from_line(&node.ask(&command).await?) }
    });
    let figures = try_join_all(runs).await?;
    Ok(Figures::of_nodes(&figures))
}

/// Prints the present step.
pub fn step(what: impl std::fmt::Display) {
    eprintln!("# {what}");
}
