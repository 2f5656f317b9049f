//! Three processes of either store, with the same routes.

use compare_lines::process::Process;
use compare_lines::{Failure, Line};
use futures::future::try_join_all;
use tempfile::TempDir;
use tokio::process::Command;

use crate::footprint::SETTLING;

const NODES: usize = 3;
const MODULES: [&str; 5] = [
    "mnesia/routes_node.erl",
    "mnesia/routes_search.erl",
    "mnesia/routes_trie.erl",
    "../compare/nodes/mnesia/compare_node.erl",
    "../compare/nodes/mnesia/compare_loop.erl",
];
/// Schedulers that do not spin are Mnesia's best setting on few cores. The larger buffer serves dirty writes.
const EMULATOR: &str = "+sbwt none +sbwtdcpu none +sbwtdio none +zdbbl 8192 -noshell -setcookie routes \
    -kernel inet_dist_use_interface {127,0,0,1} logger_level emergency prevent_overlapping_partitions false \
    -s routes_node main";

#[derive(Clone, Copy, PartialEq)]
pub(super) enum Store {
    Tabularaft,
    Mnesia,
}

pub(super) struct Cluster {
    store: Store,
    routes: usize,
    nodes: Vec<Process>,
    started: usize,
    dir: TempDir,
}

impl Cluster {
    pub(super) async fn form(store: Store) -> Result<Self, Failure> {
        let mut cluster = Self { store, routes: 0, nodes: Vec::new(), started: 0, dir: TempDir::new()? };
        if store == Store::Mnesia {
            let mut erlc = Command::new("erlc");
            erlc.current_dir(env!("CARGO_MANIFEST_DIR")).arg("-o").arg(cluster.dir.path()).args(MODULES);
            if !erlc.status().await.is_ok_and(|status| status.success()) {
                return Err("erlc has failed; are erlang-base and erlang-mnesia installed?".into());
            }
        }
        for _ in 0..NODES {
            let mut node = cluster.start().await?;
            node.order(&cluster.entry()).await?;
            cluster.nodes.push(node);
        }
        Ok(cluster)
    }

    /// Each node adds a third. Returns by how many bytes per route a process has grown on average.
    pub(super) async fn load(&mut self, routes: usize, has_wildcard: bool) -> Result<f64, Failure> {
        let before = self.resident_bytes()?;
        self.routes = routes;
        let load = Line::new("load").with("routes", routes).with("wildcard", has_wildcard);
        self.share(&load, "count", routes).await?;
        tokio::time::sleep(SETTLING).await;
        Ok((self.resident_bytes()? - before) / (NODES * routes) as f64)
    }

    /// A fourth node joins and leaves. Returns the seconds until it had the routes, and its growth per route.
    pub(super) async fn join(&mut self) -> Result<(f64, f64), Failure> {
        let mut node = self.start().await?;
        let before = node.resident_bytes()? as f64;
        let seconds = node.order(&self.entry()).await?;
        check(&mut node, self.routes).await?;
        tokio::time::sleep(SETTLING).await;
        let bytes = node.resident_bytes()? as f64 - before;
        node.order(&Line::new("leave")).await?;
        Ok((seconds, bytes / self.routes as f64))
    }

    /// Look-ups per second of one caller.
    pub(super) async fn lookup(&mut self, way: &str, seconds: f64) -> Result<f64, Failure> {
        let lookup = Line::new("lookup").with("way", way).with("routes", self.routes).with("callers", 1);
        self.ask_one(&lookup.with("seconds", seconds)).await?.number("rate")
    }

    pub(super) async fn ask_one(&mut self, command: &Line) -> Result<Line, Failure> {
        self.nodes.last_mut().ok_or("no node")?.ask(command).await
    }

    /// Changes per second. A call makes two: it subscribes, and then unsubscribes.
    pub(super) async fn subscribe(
        &mut self,
        way: &str,
        callers: usize,
        seconds: f64,
    ) -> Result<f64, Failure> {
        let subscribe = Line::new("subscribe").with("way", way).with("seconds", seconds);
        let replies = self.share(&subscribe, "callers", callers).await?;
        replies.iter().map(|reply| Ok(2.0 * reply.number::<f64>("rate")?)).sum()
    }

    /// Runs a command on all nodes at once, each with its part of `total` in `field`. Then each must hold all routes.
    async fn share(&mut self, command: &Line, field: &str, total: usize) -> Result<Vec<Line>, Failure> {
        let asked = self.nodes.iter_mut().enumerate().map(|(position, node)| async move {
            let (first, end) = (total * position / NODES, total * (position + 1) / NODES);
            node.ask(&command.clone().with("first", first).with(field, end - first)).await
        });
        let replies = try_join_all(asked).await?;
        try_join_all(self.nodes.iter_mut().map(|node| check(node, self.routes))).await?;
        Ok(replies)
    }

    /// The command with which a new node gets the tables.
    fn entry(&self) -> Line {
        self.nodes.first().map_or(Line::new("create"), |first| Line::new("join").with("peer", &first.address))
    }

    async fn start(&mut self) -> Result<Process, Failure> {
        self.started += 1;
        let name = format!("broker{}@127.0.0.1", self.started);
        let mut program;
        if self.store == Store::Tabularaft {
            program = Command::new(std::env::current_exe()?);
            program.args(["node", &name, &name]);
        } else {
            program = Command::new("erl");
            program.args(["-name", &name]).args(EMULATOR.split(' '));
        }
        program.current_dir(&self.dir);
        Process::start(name, program).await
    }

    fn resident_bytes(&self) -> Result<f64, Failure> {
        self.nodes.iter().map(|node| Ok(node.resident_bytes()? as f64)).sum()
    }
}

async fn check(node: &mut Process, routes: usize) -> Result<(), Failure> {
    let held: usize = node.ask(&Line::new("count")).await?.number("routes")?;
    if held == routes { Ok(()) } else { Err(format!("{} holds {held} routes of {routes}", node.name).into()) }
}
