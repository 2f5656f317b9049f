//! A node of Tabularaft: a program that embeds it, whose callers take their commands from standard input.

mod callers;
mod classics;
mod client;
mod copy_mode;
mod orders;
mod reads;
mod records;
mod tables;
mod writers;
// Not through the crate of the tests, which would switch on the hooks of the simulation in the store and in tokio.
#[path = "../../../tests/src/classics/mod.rs"]
#[expect(dead_code, unreachable_pub, reason = "the tests check more")]
mod workloads;

use std::path::PathBuf;
use std::time::{Duration, Instant};

use tabularaft::remote::Client;
use tabularaft::{CopyMode, Lifecycle, Node, NodeConfig, RemoveOptions, Secret};
use tokio::sync::broadcast::error::RecvError;
use tracing_subscriber::EnvFilter;

use compare_lines::Failure;
use compare_lines::Line;
use compare_lines::served::{self, Served, done, unknown};

/// Longer than anything here takes; what takes longer has failed.
const PATIENCE: Duration = Duration::from_secs(120);

/// A node of Tabularaft, which the measuring process starts.
#[derive(Debug, clap::Parser)]
pub struct NodeArgs {
    /// The node's name, `name@host`.
    #[arg(long)]
    name: String,
    /// Where it keeps its data.
    #[arg(long)]
    dir: PathBuf,
    /// Where it listens; port 0 takes a free one.
    #[arg(long, default_value = "127.0.0.1:0")]
    listen: String,
    /// Where other nodes reach it, if not where it listens.
    #[arg(long)]
    advertise: Option<String>,
    /// The cluster's secret, which a node needs outside of loopback.
    #[arg(long)]
    secret_file: Option<PathBuf>,
    /// Keeps nothing on disk.
    #[arg(long)]
    diskless: bool,
    /// Joins the member at this address, as a learner that holds no table until it is given a copy.
    #[arg(long)]
    learner_of: Option<String>,
    /// The setting `checkpoint_bytes`.
    #[arg(long, default_value_t = NodeConfig::default().checkpoint_bytes)]
    checkpoint_bytes: u64,
    /// The setting `log_keep_bytes`.
    #[arg(long, default_value_t = NodeConfig::default().log_keep_bytes)]
    log_keep_bytes: u64,
    /// Runs the node on the runtime of its callers: `worker_threads(0)`.
    #[arg(long)]
    pub inline: bool,
    /// Start no node, and call as a client of the member at this address.
    #[arg(long)]
    client_of: Option<String>,
}

/// Starts the node and serves commands.
pub async fn run(args: NodeArgs) -> Result<(), Failure> {
    let filter = EnvFilter::try_from_default_env().unwrap_or_else(|_| EnvFilter::new("error"));
    tracing_subscriber::fmt().with_env_filter(filter).with_writer(std::io::stderr).init();
    if let Some(seed) = &args.client_of {
        return served::serve(client::ClientCallers(Client::connect([seed], None).await?), seed).await;
    }
    let config = NodeConfig {
        checkpoint_bytes: args.checkpoint_bytes,
        log_keep_bytes: args.log_keep_bytes,
        ..NodeConfig::default()
    };
    let mut builder = Node::builder(args.name).config(config).data_dir(args.dir).listen(args.listen);
    if let Some(file) = args.secret_file {
        builder = builder.secret(Secret::load(file)?);
    }
    if let Some(address) = args.advertise {
        builder = builder.advertise(address);
    }
    if args.diskless {
        builder = builder.diskless();
    }
    if let Some(peer) = args.learner_of {
        builder = builder.hold_only([]).join(peer);
    }
    if args.inline {
        builder = builder.worker_threads(0);
    }
    let node = builder.start().await?;
    let address = node.listen_address().to_string();
    served::serve(TabularaftNode { node, writers: None }, &address).await
}

struct TabularaftNode {
    node: Node,
    writers: Option<writers::Writers>,
}

impl Served for TabularaftNode {
    async fn serve(&mut self, command: &Line) -> Result<Line, Failure> {
        let began = Instant::now();
        match command.verb.as_str() {
            "status" => return Ok(Line::new("status").with("leader", self.node.is_leader())),
            "join" => drop(self.node.join(command.text("peer")?).await?),
            "copy" => return self.join_for_a_copy(command.text("peer")?).await,
            "drop-copy" => self.node.leave().await?,
            "remove" => {
                let options = RemoveOptions { live: true, ..RemoveOptions::default() };
                self.node.remove(&command.text("member")?.parse()?, options).await?;
            }
            // It has begun with the process.
            "resume" => {}
            "create" => tables::create(&self.node, command).await?,
            "fill" => tables::fill(&self.node, command).await?,
            "wait" => tables::wait(&self.node, command, PATIENCE).await?,
            "orders" => orders::serve(&self.node, command).await?,
            // A change of the copy mode returns after a checkpoint, even if the mode stays the same.
            "checkpoint" => self.node.set_copy_mode(&"item".parse()?, CopyMode::Disc).await?,
            "checkpoints" => {
                return Ok(Line::new("checkpoints").with("counts", self.node.metrics().checkpoints));
            }
            "check" => return classics::check(&self.node, command),
            "tpcb" | "telecom" => return classics::run(&self.node, command).await,
            "write" | "write-at-rate" | "rmw" | "bag-insert" => {
                return callers::run(&self.node, command).await;
            }
            "read-beside-writer" => return reads::beside_writer(&self.node, command).await,
            "read" | "read-many" | "range" | "bag-read" | "index-read" => {
                return reads::run(&self.node, command);
            }
            "begin-writes" => self.writers = Some(writers::Writers::begin(&self.node, command)?),
            "end-writes" => return self.writers.take().ok_or("no writers run")?.end().await,
            "stop" => self.node.shutdown().await,
            _ => return Err(unknown(command)),
        }
        Ok(done(began))
    }
}

impl TabularaftNode {
    /// Joins, and tells how long the copying of the tables took, from the first record to the last.
    async fn join_for_a_copy(&self, peer: &str) -> Result<Line, Failure> {
        let mut events = self.node.lifecycle();
        let watch = tokio::spawn(async move {
            let (mut first, mut last) = (None, None);
            loop {
                match events.recv().await {
                    Ok(Lifecycle::Copying { .. }) => {
                        first.get_or_insert_with(Instant::now);
                        last = Some(Instant::now());
                    }
                    Ok(Lifecycle::CatchingUp) => last = Some(Instant::now()),
                    Ok(Lifecycle::Running { .. }) | Err(RecvError::Closed) => break,
                    Ok(_) | Err(RecvError::Lagged(_)) => {}
                }
            }
            first.zip(last).map(|(first, last)| last - first)
        });
        self.node.join(peer).await?;
        let copying = watch.await?.ok_or("no table was copied")?;
        Ok(Line::new("done").with("seconds", copying.as_secs_f64()))
    }
}
