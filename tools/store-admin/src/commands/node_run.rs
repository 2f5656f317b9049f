//! `node run`

use std::convert::Infallible;
use std::time::Duration;

use tabularaft::{Backoff, Node, NodeBuilder, NodeConfig, NotReady, StartError};
use tokio::signal::unix::{SignalKind, signal};

use crate::args::{GlobalArgs, RunArgs};
use crate::failure::{Context, Failure, Outcome};
use crate::files::node_file;
use crate::log_output::{ignore_hangup, log_to_stderr, say};
use crate::session::read_secret;

/// How often a node that is not ready checks what it waits for.
const LOOK_AGAIN: Duration = Duration::from_millis(500);
/// The pause between two attempts to join.
const JOIN_PAUSE_MIN: Duration = Duration::from_millis(200);
const JOIN_PAUSE_MAX: Duration = Duration::from_secs(2);
/// How often the node logs which peer it waits for.
const SAY_EVERY: Duration = Duration::from_secs(10);

/// Runs a node until SIGTERM or SIGINT. A second signal ends the process without waiting for a clean stop.
pub(super) async fn run(global: &GlobalArgs, args: RunArgs) -> Outcome {
    log_to_stderr();
    if args.join.as_ref().is_some_and(|peer| *peer == args.listen || Some(peer) == args.advertise.as_ref()) {
        return Err(Failure::usage("--join names this node itself: leave it out where a cluster begins"));
    }
    ignore_hangup().context("cannot listen for signals")?;
    let mut signals = Signals::new()?;
    let node = tokio::select! {
        started = start(global, &args) => started?,
        // Dropping an unfinished start has the effect of a crash at this moment, which a node survives.
        signal = signals.next() => return Err(Failure::new(format_args!("{signal} before the node served"))),
    };
    let signal = tokio::select! {
        // All arms may be dropped at any point: they only wait, or report the node's state.
        signal = signals.next() => signal,
        cause = node.when_stopped() => return Err(Failure::new(cause)),
        never = tell_readiness(&node) => match never {},
    };
    tracing::info!(signal, "stopping");
    tokio::select! {
        () = node.shutdown() => Ok(()),
        signal = signals.next() => Err(Failure::new(format_args!("{signal} while the node was stopping"))),
    }
}

/// Starts the node. While the peer of `--join` is not up yet, or has no leader, the start is retried: nodes may be
/// started together in any order.
async fn start(global: &GlobalArgs, args: &RunArgs) -> Outcome<Node> {
    let mut backoff = Backoff::new(JOIN_PAUSE_MIN, JOIN_PAUSE_MAX);
    let mut waiting: Option<String> = None;
    let mut reminder = tokio::time::interval(SAY_EVERY);
    loop {
        let starting = builder(global, args)?.start();
        tokio::pin!(starting);
        let started = loop {
            tokio::select! {
                // The start is polled in place, and a missed tick is made up for later.
                biased;
                started = &mut starting => break started,
                _ = reminder.tick(), if waiting.is_some() => waiting.iter().for_each(|why| tracing::warn!("{why}")),
            }
        };
        match started {
            Ok(node) => return Ok(node),
            Err(StartError::Join { peer, source }) if source.is_retryable() => {
                let why = format!("waiting for {peer}, to join its cluster: {source}; it is tried again");
                if waiting.replace(why).is_none() {
                    reminder.reset_immediately();
                }
            }
            Err(error) => return Err(Failure::of(&error)),
        }
        tokio::time::sleep(backoff.pause()).await;
    }
}

fn builder(global: &GlobalArgs, args: &RunArgs) -> Outcome<NodeBuilder> {
    let mut builder = Node::builder(args.name.as_str())
        .listen(&args.listen)
        .config(config(args)?)
        .on_local_data(args.on_local_data.into());
    builder = match &args.data_dir {
        Some(dir) => builder.data_dir(dir),
        None => builder.diskless(),
    };
    if let Some(address) = &args.advertise {
        builder = builder.advertise(address);
    }
    if let Some(secret) = read_secret(global)? {
        builder = builder.secret(secret);
    }
    if let Some(peer) = &args.join {
        builder = builder.join(peer);
    }
    Ok(builder)
}

fn config(args: &RunArgs) -> Outcome<NodeConfig> {
    let mut config = args.config.as_deref().map_or_else(|| Ok(NodeConfig::default()), node_file::read)?;
    if let Some(flag) = &args.discovery {
        config.discovery.set_strategy(flag).map_err(Failure::usage)?;
    }
    config.discovery.form = args.form.or(config.discovery.form);
    Ok(config)
}

/// Prints once that the node is ready; until then, prints what it waits for whenever that changes. The node serves
/// local reads meanwhile.
async fn tell_readiness(node: &Node) -> Infallible {
    let mut logged = String::new();
    loop {
        let readiness = node.wait_for_tables(&[], LOOK_AGAIN).await;
        let who = format!("name={} listen={}", node.name(), node.listen_address());
        let line = match (readiness, node.incarnation()) {
            (Ok(()), Some(incarnation)) => {
                say(&format!("ready {who} incarnation={incarnation}"));
                return std::future::pending().await;
            }
            (Ok(()), None) => continue,
            (Err(not_ready), Some(incarnation)) => {
                format!("waiting for {} {who} incarnation={incarnation}", waits_for(&not_ready))
            }
            (Err(not_ready), None) => format!("waiting for a cluster: {} {who}", not_ready.why),
        };
        if line != logged {
            say(&line);
            logged = line;
        }
    }
}

fn waits_for(not_ready: &NotReady) -> String {
    let tables: Vec<String> = not_ready.tables.iter().map(ToString::to_string).collect();
    let missing: Vec<String> = not_ready.missing.iter().map(ToString::to_string).collect();
    match (missing.as_slice(), tables.as_slice()) {
        ([_, ..], _) if not_ready.have < not_ready.need => {
            format!("{}: {}", missing.join(", "), not_ready.why)
        }
        (_, [_, ..]) => format!("the tables {}: {}", tables.join(", "), not_ready.why),
        _ => format!("a leader: {}", not_ready.why),
    }
}

/// The signals that stop a node, and a watch.
pub(super) struct Signals {
    terminate: tokio::signal::unix::Signal,
    interrupt: tokio::signal::unix::Signal,
}

impl Signals {
    pub(super) fn new() -> Outcome<Self> {
        let of = |kind| signal(kind).context("cannot listen for signals");
        Ok(Self { terminate: of(SignalKind::terminate())?, interrupt: of(SignalKind::interrupt())? })
    }

    /// Waits for the next signal. Cancel-safe: a signal that is not received here is received by the next call.
    pub(super) async fn next(&mut self) -> &'static str {
        tokio::select! {
            _ = self.terminate.recv() => "SIGTERM",
            _ = self.interrupt.recv() => "SIGINT",
        }
    }
}
