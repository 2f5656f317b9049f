//! What thousands of clients with idle subscriptions cost the nodes.
//!
//! `write_cpu` is the processor time of all nodes for a write to another table: in µs without clients, and with them as a
//! multiple of that. `memory` is the growth of the resident memory for each client.

use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use compare_lines::process::resident_bytes;
use futures::{StreamExt as _, TryStreamExt as _};
use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};
use tabularaft::TableName;
use tabularaft::remote::{Client, RemoteSubscription, RemoteTable};
use tabularaft_processes::{NodeProcess, leader_of};
use tokio::task::{JoinSet, block_in_place};

use super::pause;
use crate::Failure;
use crate::operated::{Item, call_for, cpu_seconds, stopped, voters};
use crate::report::{figure, step};

const PATIENCE: Duration = Duration::from_secs(60);
const CONNECTING_AT_ONCE: usize = 200;
/// After this time the polls of idle subscriptions have their full length.
const SETTLE_SECONDS: f64 = 8.0;
/// Together the turns of a cluster last as long as the longest poll.
const TURNS: usize = 8;
const TURN_SECONDS: u64 = 2;

/// The size of the figure.
#[derive(Debug, clap::Args)]
pub struct Crowd {
    /// An optimised `store-admin`.
    #[arg(long, default_value = "target/release/store-admin")]
    program: PathBuf,
    /// How many clients connect.
    #[arg(long, default_value_t = 5_000, value_parser = clap::value_parser!(u32).range(1..=9_000))]
    clients: u32,
}

/// A cluster with a busy and an idle table.
struct Served {
    nodes: Vec<NodeProcess>,
    busy: RemoteTable<Item>,
    idle: RemoteTable<Item>,
}

/// The sums over some turns.
#[derive(Default)]
struct Cost {
    cpu_seconds: f64,
    writes: f64,
}

impl Served {
    async fn start(program: &Path) -> Result<Self, Failure> {
        let nodes = voters(program)?;
        let client =
            Client::connect(nodes.iter().map(|node| &node.address), None).await?.with_timeout(PATIENCE);
        let idle_name = TableName::new("idle")?;
        client.create_table::<Item>().await?;
        client.create_table_named::<Item>(&idle_name).await?;
        Ok(Self { nodes, busy: client.table().await?, idle: client.table_named(&idle_name).await? })
    }

    /// Each task ends when its subscriber has got a record.
    async fn connect(&self, clients: u32) -> Result<JoinSet<Result<(), String>>, Failure> {
        let subscribe = async |_| {
            let client = Client::connect(self.nodes.iter().map(|node| &node.address), None).await?;
            let idle = client.with_timeout(PATIENCE).table_named::<Item>(self.idle.name()).await?;
            Ok::<_, Failure>(idle.subscribe().await?.1)
        };
        let mut subscribed =
            futures::stream::iter(0..clients).map(subscribe).buffer_unordered(CONNECTING_AT_ONCE);
        let mut subscribers = JoinSet::new();
        while let Some(changes) = subscribed.try_next().await? {
            subscribers.spawn(await_record(changes));
        }
        Ok(subscribers)
    }

    /// The seconds from the start of the former leader until it is ready.
    fn restart_leader(&mut self) -> Result<f64, Failure> {
        let name = leader_of(&self.nodes).name.clone();
        let leader = self.nodes.iter_mut().find(|node| node.name == name).ok_or("no leader")?;
        leader.stop();

        let began = Instant::now();
        leader.start();
        leader.await_line("ready name=");
        Ok(began.elapsed().as_secs_f64())
    }

    /// The seconds until a further node is ready.
    fn join(&mut self, program: &Path) -> Result<f64, Failure> {
        let began = Instant::now();
        let mut node = stopped(program, self.nodes.len())?;
        node.start_with(&["--join", &leader_of(&self.nodes).address], "");
        node.await_line("ready name=");
        self.nodes.push(node);
        Ok(began.elapsed().as_secs_f64())
    }

    fn cpu_seconds(&self) -> Result<f64, Failure> {
        self.nodes.iter().map(cpu_seconds).sum()
    }

    fn resident_bytes(&self) -> Result<f64, Failure> {
        let of_node =
            |node: &NodeProcess| resident_bytes(node.process().pid().as_raw_nonzero().get().cast_unsigned());
        Ok(self.nodes.iter().map(of_node).sum::<Result<u64, _>>()? as f64)
    }

    async fn write_turn(&self, cost: &mut Cost) -> Result<(), Failure> {
        let before = self.cpu_seconds()?;
        let write = async || self.busy.insert(&Item::new(rand::random_range(0..1_000))).await;
        cost.writes += call_for(TURN_SECONDS, 1, write).await?;
        cost.cpu_seconds += self.cpu_seconds()? - before;
        Ok(())
    }
}

/// Any error fails the figure: the subscribers must not notice the restart.
async fn await_record(mut changes: RemoteSubscription<Item>) -> Result<(), String> {
    loop {
        match changes.next().await {
            Ok(Some(change)) if change.new.is_some() => return Ok(()),
            Ok(Some(_)) => {}
            Ok(None) => return Err("a subscription has ended".to_owned()),
            Err(error) => return Err(format!("a subscription has failed: {error}")),
        }
    }
}

pub(super) async fn take(Crowd { program, clients }: &Crowd) -> Result<(), Failure> {
    let maximum = getrlimit(Resource::Nofile).maximum;
    setrlimit(Resource::Nofile, Rlimit { current: maximum, maximum })?;
    let mut alone = Served::start(program).await?;
    let mut crowded = Served::start(program).await?;
    let name = format!("clients.{clients}");

    step("the clients connect");
    let nodes_before = crowded.resident_bytes()?;
    let own_before = resident_bytes(std::process::id())? as f64;
    let began = Instant::now();
    let mut subscribers = crowded.connect(*clients).await?;
    figure(format!("{name}.subscribed"), began.elapsed().as_secs_f64(), "s");
    pause(2.0).await;
    let kib_each = |bytes: f64| bytes / f64::from(*clients) / 1024.0;
    figure(format!("{name}.memory.nodes"), kib_each(crowded.resident_bytes()? - nodes_before), "KiB");
    let own_growth = resident_bytes(std::process::id())? as f64 - own_before;
    figure(format!("{name}.memory.client"), kib_each(own_growth), "KiB");

    step("the leaders restart, and a node joins each cluster");
    figure(format!("{name}.restarted"), block_in_place(|| crowded.restart_leader())?, "s");
    figure(format!("{name}.joined"), block_in_place(|| crowded.join(program))?, "s");
    block_in_place(|| alone.restart_leader().and_then(|_| alone.join(program)))?;
    pause(SETTLE_SECONDS).await;

    step("the clusters write in turns");
    let mut without = Cost::default();
    let mut with = Cost::default();
    for _ in 0..TURNS {
        alone.write_turn(&mut without).await?;
        crowded.write_turn(&mut with).await?;
    }
    let seconds_without = without.cpu_seconds / without.writes;
    figure("clients.0.write_cpu", seconds_without * 1e6, "µs");
    figure(format!("{name}.write_cpu"), with.cpu_seconds / with.writes / seconds_without, "times");

    let began = Instant::now();
    crowded.idle.insert(&Item::new(0)).await?;
    while let Some(ended) = tokio::time::timeout(PATIENCE, subscribers.join_next()).await? {
        ended??;
    }
    figure(format!("{name}.change_delivered"), began.elapsed().as_secs_f64(), "s");
    Ok(())
}
