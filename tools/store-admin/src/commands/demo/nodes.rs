//! The nodes of the demo: their directories, their processes, and connections to them.

use std::path::PathBuf;
use std::time::Duration;

use tabularaft::admin::{AdminClient, TokenRole};
use tabularaft::schema::NodeName;
use tempfile::TempDir;

use super::Steps;
use super::process::{NodeProcess, Start, log_tail};
use crate::failure::{Context, Failure, Outcome};
use crate::{output, system};

/// How long an answer may take. Generous, because a write waits for the next leader when one is killed.
const TIMEOUT: Duration = Duration::from_secs(20);

/// All nodes of the demo, running or not.
pub(super) struct Nodes {
    nodes: Vec<DemoNode>,
    dir: TempDir,
}

struct DemoNode {
    name: NodeName,
    data_dir: PathBuf,
    log: PathBuf,
    /// Port 0 until the node has a port, and then that one, so that it restarts at the same address.
    listen: String,
    /// The URL of its HTTP port, while it runs.
    http: Option<String>,
    process: Option<NodeProcess>,
}

impl Nodes {
    /// `count` nodes in a new temporary directory; none runs yet.
    pub(super) fn new(count: u8) -> Outcome<Self> {
        let dir = tempfile::Builder::new().prefix("tabularaft-demo-").tempdir();
        let dir = dir.context("cannot make a temporary directory")?;
        let nodes = (1..=count).map(|number| DemoNode::new(number, &dir)).collect::<Outcome<_>>()?;
        Ok(Self { nodes, dir })
    }

    pub(super) fn count(&self) -> usize {
        self.nodes.len()
    }

    /// The indexes of all nodes, from 0.
    pub(super) fn places(&self) -> std::ops::Range<usize> {
        0..self.nodes.len()
    }

    pub(super) fn dir(&self) -> String {
        self.dir.path().display().to_string()
    }

    pub(super) fn name(&self, place: usize) -> Outcome<NodeName> {
        Ok(self.node(place)?.name.clone())
    }

    pub(super) fn address(&self, place: usize) -> Outcome<String> {
        Ok(self.node(place)?.listen.clone())
    }

    /// The index of the node with this name.
    pub(super) fn place_of(&self, name: &NodeName) -> Outcome<usize> {
        let place = self.nodes.iter().position(|node| node.name == *name);
        place.ok_or_else(|| Failure::new(format_args!("{name} is no node of the demo")))
    }

    /// Starts a node, joining through another if one is given, and waits until it serves. Returns a description of
    /// it.
    pub(super) async fn start(&mut self, place: usize, join: Option<usize>) -> Outcome<String> {
        let peer = join.map(|peer| self.address(peer)).transpose()?;
        let node = self.node_mut(place)?;
        let start = Start {
            name: node.name.as_str(),
            listen: &node.listen,
            data_dir: &node.data_dir,
            log: &node.log,
            join: peer.as_deref(),
        };
        let (process, ready) = NodeProcess::start(&start).await?;
        node.listen = ready.listen.clone();
        node.http = ready.http;
        node.process = Some(process);
        Ok(format!("{} serves on {}, incarnation {}", node.name, ready.listen, ready.incarnation))
    }

    /// SIGKILL for one node.
    pub(super) async fn kill_one(&mut self, place: usize) -> Outcome {
        match self.node_mut(place)?.process.take() {
            Some(mut process) => process.kill().await,
            None => Ok(()),
        }
    }

    /// A connection to one node.
    pub(super) async fn client(&self, place: usize) -> Outcome<AdminClient> {
        Ok(AdminClient::connect(&self.address(place)?, None, TIMEOUT).await?)
    }

    /// Stops all nodes as an operator would.
    pub(super) async fn stop(mut self, steps: &mut Steps, last_words: &str) -> Outcome {
        steps.begin(&format!("The nodes are stopped with {}", system::STOPPED_BY))?;
        for node in &mut self.nodes {
            let Some(mut process) = node.process.take() else { continue };
            let status = process.stop().await?;
            if !status.success() {
                eprint!("{}", log_tail(node.name.as_str(), &node.log));
                return Err(Failure::new(format_args!("{} did not stop cleanly: {status}", node.name)));
            }
            steps.saw(&format!("{} stopped, {status}", node.name))?;
        }
        output::print(&format!("\n{last_words}\n"))
    }

    /// Ends all nodes at once. The directory must not vanish under a process that still writes, hence the
    /// waiting.
    pub(super) async fn kill(mut self) {
        for node in &mut self.nodes {
            if let Some(mut process) = node.process.take() {
                // It may have ended already; the earlier failure is the one that is reported.
                let _ = process.kill().await;
            }
        }
    }

    /// Leaves all nodes running and prints commands to try.
    pub(super) async fn keep(mut self) -> Outcome {
        let token = self.client(0).await?.create_token("demo-console", TokenRole::Read).await?;
        let mut pids = Vec::new();
        for node in &mut self.nodes {
            if let Some(process) = &mut node.process {
                process.keep();
                pids.extend(process.id().map(|id| id.to_string()));
            }
        }
        self.dir.disable_cleanup(true);
        output::print(&self.commands_to_try(&pids, &token)?)
    }

    /// The token follows a `#`, which a browser keeps to itself.
    fn commands_to_try(&self, pids: &[String], token: &str) -> Outcome<String> {
        let (first, last) = (self.address(0)?, self.address(self.count() - 1)?);
        let dir = self.dir();
        let http = self.node(0)?.http.as_deref().unwrap_or_default();
        let (export, clean_up) =
            (system::line_to_export("STORE_NODE", &first), system::line_to_clean_up(pids, &dir));
        Ok(format!(
            "\nall copies are equal; the nodes are left running, their data and logs are in {dir}\n\
             the console is at {http}/console/#token={token}\n\n\
             {export}\n\
             store-admin cluster status\n\
             store-admin table list\n\
             store-admin get account 7\n\
             store-admin scan account --from 10 --to 13\n\
             store-admin put account '{{\"id\":7,\"owner\":\"you\",\"balance\":-1}}'\n\
             store-admin get account 7 --node {last} \n\
             store-admin dump session\n\
             store-admin verify\n\n\
             {clean_up}    # to end it\n"
        ))
    }

    /// The last log lines of the nodes.
    pub(super) fn log_tails(&self) -> String {
        self.nodes.iter().map(|node| log_tail(node.name.as_str(), &node.log)).collect()
    }

    fn node(&self, place: usize) -> Outcome<&DemoNode> {
        self.nodes.get(place).ok_or_else(|| no_such(place))
    }

    fn node_mut(&mut self, place: usize) -> Outcome<&mut DemoNode> {
        self.nodes.get_mut(place).ok_or_else(|| no_such(place))
    }
}

fn no_such(place: usize) -> Failure {
    Failure::new(format_args!("the demo has no node {}", place + 1))
}

impl DemoNode {
    fn new(number: u8, dir: &TempDir) -> Outcome<Self> {
        let name = NodeName::new(&format!("n{number}@127.0.0.1")).map_err(Failure::new)?;
        Ok(Self {
            name,
            data_dir: dir.path().join(format!("n{number}")),
            log: dir.path().join(format!("n{number}.log")),
            listen: "127.0.0.1:0".into(),
            http: None,
            process: None,
        })
    }
}
