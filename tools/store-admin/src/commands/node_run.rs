//! `node run`

use std::convert::Infallible;
use std::time::Duration;

use tabularaft::error::{NotReady, StartError};
use tabularaft::internal::Backoff;
use tabularaft::{Node, NodeBuilder};
use tabularaft_http::{Server, Settings};

use super::attend::{attend, check_backups};
use super::config;
use crate::args::{GlobalArgs, HttpArgs, RunArgs};
use crate::failure::{Failure, Outcome};
use crate::files::node_file::NodeFile;
use crate::log_output::{log_as, say};
use crate::output::escaped;
use crate::session::read_secret;
use crate::system::{self, Signals, tell_systemd};

/// How often a node that is not ready checks what it waits for.
const LOOK_AGAIN: Duration = Duration::from_millis(500);
/// The pause between two attempts to join.
const JOIN_PAUSE_MIN: Duration = Duration::from_millis(200);
const JOIN_PAUSE_MAX: Duration = Duration::from_secs(2);
/// How often the node logs which peer it waits for.
const SAY_EVERY: Duration = Duration::from_secs(10);

/// Runs a node until SIGTERM or SIGINT. A second signal ends the process without waiting for a clean stop.
pub(super) async fn run(global: &GlobalArgs, args: RunArgs) -> Outcome {
    log_as(args.log_format);
    let peer_address = args.join.as_deref().and_then(|peer| peer.rsplit('@').next());
    if peer_address
        .is_some_and(|address| address == args.listen || Some(address) == args.advertise.as_deref())
    {
        return Err(Failure::usage("--join names this node itself: leave it out where a cluster begins"));
    }
    let settings = config::of(args.config.as_deref(), global.encoding, &args.settings)?;
    check_storage(&args, settings.config.disposable)?;
    check_backups(settings.backup.as_ref())?;
    system::raise_open_files_limit();
    let hangups = system::hangups()?;
    let (mut signals, http) = (Signals::new()?, bind_http(&args.http).await?);
    let node = tokio::select! {
        started = start(global, &args, &settings) => started?,
        // Dropping an unfinished start has the effect of a crash at this moment, which a node survives.
        signal = signals.next() => return Err(Failure::new(format_args!("{signal} before the node served"))),
        never = extend_start_timeout() => match never {},
    };
    tokio::spawn(tabularaft_shards::run_mover(node.clone()));
    // systemd does not wait for a quorum: the other machines may boot later.
    tell_systemd("READY=1");
    // Both arms may be dropped at any point. Probes are answered until the node has stopped.
    tokio::select! {
        stopped = run_until_signal(&node, http.as_ref(), signals) => stopped,
        never = attend(&node, http.as_ref(), global.secret_file.as_deref(), hangups) => match never {},
    }
}

/// The settings file may make the node disposable, so the command line alone cannot tell what is missing.
fn check_storage(args: &RunArgs, is_disposable: bool) -> Outcome {
    match &args.data_dir {
        Some(_) if is_disposable => Err(Failure::usage(
            "a disposable node keeps nothing on disk: leave out --data-dir, or `disposable`",
        )),
        None if !is_disposable && !args.diskless => {
            Err(Failure::usage("give the node --data-dir <DIR>, --diskless or --disposable"))
        }
        _ => Ok(()),
    }
}

async fn bind_http(args: &HttpArgs) -> Outcome<Option<Server>> {
    let Some(listen) = args.http else { return Ok(None) };
    let mut settings = Settings::default();
    (settings.certificate_file, settings.key_file) = (args.http_certificate.clone(), args.http_key.clone());
    (settings.listen, settings.behind_proxy, settings.require_token) =
        (listen, args.http_behind_proxy, args.http_require_token);
    settings.idle_timeout_ms =
        args.http_idle_timeout.map_or(settings.idle_timeout_ms, |time| time.as_millis() as u64);
    let unbound = |error| {
        Failure::new(format_args!("{error}; see the flags under HTTP in `store-admin node run --help`"))
    };
    Server::bind(settings).await.map(Some).map_err(unbound)
}

/// Loading large tables, and waiting for the peer of `--join`, may take any time.
async fn extend_start_timeout() -> Infallible {
    loop {
        tell_systemd(&format!("EXTEND_TIMEOUT_USEC={}", 3 * SAY_EVERY.as_micros()));
        tokio::time::sleep(SAY_EVERY).await;
    }
}

async fn run_until_signal(node: &Node, http: Option<&Server>, mut signals: Signals) -> Outcome {
    let signal = tokio::select! {
        // All arms may be dropped at any point: they only wait, or report the node's state.
        signal = signals.next() => signal,
        cause = node.when_stopped() => return Err(Failure::new(cause)),
        never = tell_readiness(node, http.map(Server::url)) => match never {},
    };
    tell_systemd("STOPPING=1");
    tracing::info!(signal, "stopping");
    tokio::select! {
        () = stop(node, http) => Ok(()),
        signal = signals.next() => Err(Failure::new(format_args!("{signal} while the node was stopping"))),
    }
}

/// The node finishes the writes that it has accepted, and then the server sends their answers.
async fn stop(node: &Node, http: Option<&Server>) {
    node.shutdown().await;
    if let Some(server) = http {
        server.finish().await;
    }
}

/// Starts the node. While the peer of `--join` is not up yet, or has no leader, the start is retried: nodes may be
/// started together in any order.
async fn start(global: &GlobalArgs, args: &RunArgs, settings: &NodeFile) -> Outcome<Node> {
    let mut backoff = Backoff::new(JOIN_PAUSE_MIN, JOIN_PAUSE_MAX);
    let mut waiting: Option<String> = None;
    let mut reminder = tokio::time::interval(SAY_EVERY);
    loop {
        let starting = builder(global, args, settings)?.start();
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

fn builder(global: &GlobalArgs, args: &RunArgs, settings: &NodeFile) -> Outcome<NodeBuilder> {
    let mut builder = Node::builder(args.name.as_str())
        .listen(&args.listen)
        .config(settings.config.clone())
        .wait_for_indexes(false)
        .on_local_data(args.on_local_data.into());
    builder = match &args.data_dir {
        Some(dir) => builder.data_dir(dir),
        None => builder.diskless(),
    };
    if let Some(backup) = &settings.backup {
        builder = builder.backups(backup.clone());
    }
    if let Some(tables) = &args.hold_only {
        builder = builder.hold_only(tables.iter().cloned());
    }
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

/// Prints once that the node is ready; until then, prints what it waits for whenever that changes. The node serves
/// local reads meanwhile.
async fn tell_readiness(node: &Node, url: Option<String>) -> Infallible {
    let (mut logged, http) = (String::new(), url.map(|url| format!(" http={url}")).unwrap_or_default());
    let report = |line: &str| {
        say(&format!("{line}{http}"));
        tell_systemd(&format!("STATUS={line}"));
    };
    loop {
        let readiness = node.wait_for_tables(&[], LOOK_AGAIN).await;
        let who = format!("name={} listen={}", node.name(), node.listen_address());
        let line = match (readiness, node.incarnation()) {
            (Ok(()), Some(incarnation)) => {
                let line = format!("ready {who} incarnation={incarnation}");
                report(&line);
                return tell_health(node, line).await;
            }
            (Ok(()), None) => continue,
            (Err(not_ready), Some(incarnation)) => {
                format!("waiting for {} {who} incarnation={incarnation}", waits_for(&not_ready))
            }
            (Err(not_ready), None) => format!("waiting for a cluster: {} {who}", not_ready.why),
        };
        if line != logged {
            report(&line);
            logged = line;
        }
    }
}

/// Keeps systemd's status line in step with `/readyz`.
async fn tell_health(node: &Node, ready: String) -> Infallible {
    let mut reported = ready.clone();
    loop {
        let problem = node.health().checks.into_iter().find_map(|check| check.problem);
        let line = problem.map_or_else(|| ready.clone(), |why| format!("not ready: {}", escaped(&why)));
        if line != reported {
            tell_systemd(&format!("STATUS={line}"));
            reported = line;
        }
        tokio::time::sleep(LOOK_AGAIN).await;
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
