//! `broker run`

use std::convert::Infallible;
use std::error::Error;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use store_admin::toolkit::{LogFormat, attend, check_backups, log_as, say, secret_in};
use tabularaft::services::Offer;
use tabularaft::{Node, StopCause};
use tabularaft_http::Server;
use tokio::net::TcpSocket;
use tokio::signal::unix::{SignalKind, signal};
use tokio::task::JoinSet;

use super::{broken_links, hooks, http, losses, monitor, peer_service, reload, sweeper, voters_clocks};
use crate::access::passwords::Passwords;
use crate::broker::Broker;
use crate::config::{Config, NodeSettings};
use crate::control::protocol::CONTROL;
use crate::control::{self};
use crate::listener::port::TcpPort;
use crate::listener::{self, Listener};
use crate::publish::{hand_over, held};
use crate::routing::registration::register;
use crate::routing::service::{SERVER_REFERENCE, SERVICE};
use crate::status::{Quorum, Status};
use crate::store::session_tables::SessionTables;
use crate::store::tables::User;

/// How often a broker that cannot serve yet says what it waits for.
const REPORT_INTERVAL: Duration = Duration::from_secs(5);
const RETRY_PAUSE: Duration = Duration::from_millis(200);
/// Connections that wait to be accepted. The kernel may allow fewer.
const BACKLOG: u32 = 8_192;

/// Runs a broker until SIGTERM or SIGINT.
pub(crate) async fn run(config: Config, log_format: LogFormat) -> Result<(), Box<dyn Error>> {
    log_as(log_format);
    check_backups(config.backup.as_ref()).map_err(|failure| format!("[backup]: {}", failure.message()))?;
    let hangups = signal(SignalKind::hangup())?;
    for (rule, why) in config.acl.idle_rules() {
        tracing::warn!(rule, %why, "an acl.rule can never match");
    }
    let (passwords, ports) = (Passwords::new(&config.auth)?, listener::bind_all(&config.listeners)?);
    let (status, running) =
        (Arc::new(Status::new(config.partition.policy, &config.store)), Arc::new(OnceLock::new()));
    let mut tasks = JoinSet::new();
    let mut urls: Vec<_> = ports.iter().map(|(listener, _)| listener.url()).collect();
    if let Some(address) = config.metrics.listen {
        let socket = http::bind(address).await?;
        urls.push(format!("http://{}", socket.local_addr()?));
        tasks.spawn(http::run(socket, Arc::clone(&running)));
    }
    let store_http = match config.http.clone() {
        Some(settings) => {
            Some(Arc::new(Server::bind(settings).await.map_err(|error| format!("[http]: {error}"))?))
        }
        None => None,
    };
    urls.extend(store_http.as_ref().map(|server| format!("console={}/console/", server.url())));
    let store_hangups = signal(SignalKind::hangup())?;
    let node = hooks::attach(node_builder(&config)?, &status, &running).start().await?;
    SessionTables::protect(&node);
    let server = store_http.clone();
    let (store, secret_file) = (node.clone(), config.node.secret_file.clone());
    tasks.spawn(async move {
        match attend(&store, server.as_deref(), secret_file.as_deref(), store_hangups).await {}
    });
    let serve = async {
        // If the cluster is founded from a backup, this waits for the end of the restore. No client and no sweeper may
        // see the tables before.
        wait_for_tables(&node).await?;
        let broker = Arc::new(Broker::new(config, node.clone(), passwords, status)?);
        let listeners = ports.iter().map(|(listener, _)| Arc::clone(listener)).collect();
        tasks.spawn(reload::renew_certificates(Vec::clone(&listeners)));
        tasks.spawn(reload::run(hangups, Arc::clone(&broker), Vec::clone(&listeners)));
        open(&broker, listeners, &mut tasks).await;
        listen(&broker, ports, &mut tasks)?;
        warn_if_nobody_can_connect(&broker);
        let _ = running.set(Arc::clone(&broker));
        // The listeners refuse clients meanwhile, and `broker ctl` works.
        while broker.obstacle().is_some() {
            tokio::time::sleep(RETRY_PAUSE).await;
        }
        say(&format!("ready name={} listen={} {}", node.name(), node.listen_address(), urls.join(" ")));
        tasks.join_next().await;
        Err::<Infallible, Box<dyn Error>>("a task of the broker has failed; see the log".into())
    };
    // The broker continues while the node runs its shutdown hooks.
    let stopped = tokio::select! {
        cause = node.run_until_signal() => match cause? {
            StopCause::Shutdown => Ok(()),
            cause => Err(cause.into()),
        },
        Err(error) = serve => {
            node.shutdown().await;
            Err(error)
        }
    };
    if let Some(server) = store_http {
        server.finish().await;
    }
    stopped
}

/// A client of MQTT 3.1.1 would only learn that it is "not authorised".
fn warn_if_nobody_can_connect(broker: &Broker) {
    let Config { auth, listeners, .. } = &broker.config;
    let takes_certificates =
        listeners.iter().flat_map(|port| &port.tls).any(|tls| tls.client_ca_file.is_some());
    let has_users = broker.count::<User>() > 0 || !broker.passwords.of_file().is_empty();
    if !(auth.allow_anonymous || takes_certificates || has_users) {
        tracing::warn!("no client can connect: run `broker ctl users add NAME`, or set auth.allow_anonymous");
    }
}

fn node_builder(config: &Config) -> Result<tabularaft::NodeBuilder, Box<dyn Error>> {
    let NodeSettings { data_dir, listen, advertise, secret_file, .. } = &config.node;
    let mut builder = Node::builder(config.node.name()?.as_str()).listen(listen).config(config.store.clone());
    builder = match data_dir {
        _ if config.store.disposable => builder,
        Some(dir) => builder.data_dir(dir),
        None => return Err("the broker has no data directory: set `data_dir` under [node]".into()),
    };
    // No task of the broker blocks, so the node can share its runtime. That spares each write two changes of threads.
    builder = builder.worker_threads(0);
    // The probes are answered while indexes are built. The listeners wait for the tables in any case.
    builder = builder.wait_for_indexes(false);
    if let Some(schedule) = config.backup.clone() {
        builder = builder.backups(schedule);
    }
    if let Some(address) = advertise {
        builder = builder.advertise(address);
    }
    if let Some(secret) = secret_in(secret_file.as_deref()).map_err(|failure| failure.message().to_owned())? {
        builder = builder.secret(secret);
    }
    Ok(builder)
}

pub(crate) async fn wait_for_tables(node: &Node) -> Result<(), Box<dyn Error>> {
    let tables = tabularaft::schema::boot_modules()?;
    let names: Vec<_> = tables.iter().map(|table| table.name.as_str()).collect();
    while let Err(why) = node.wait_for_tables(&names, REPORT_INTERVAL).await {
        tracing::warn!(%why, "the listeners wait for the store");
    }
    Ok(())
}

/// The listeners may listen when this returns: by then other brokers know this one, and it has all subscriptions.
pub(crate) async fn open(broker: &Arc<Broker>, listeners: Vec<Arc<Listener>>, tasks: &mut JoinSet<()>) {
    let port = listeners.first().map_or(0, |listener| listener.address.port());
    let reference = broker
        .config
        .node
        .server_reference
        .clone()
        .unwrap_or_else(|| format!("{}:{port}", broker.node.name().host()));
    let shared = || Arc::clone(broker);
    // A long wait for the registrations is no stall.
    tasks.spawn(monitor::detect_stalls(shared()));
    let offer = Offer::group(SERVICE).with(SERVER_REFERENCE, reference);
    broker.registration.register(&broker.node, offer, peer_service::build(broker)).await;
    voters_clocks::read_first(broker).await;
    register(&broker.node, &Offer::group(CONTROL), &control::service(broker, listeners.into())).await;

    tasks.spawn(voters_clocks::follow(shared()));
    tasks.spawn(monitor::follow_quorum(shared()));
    tasks.spawn(monitor::follow_obstacles(shared()));
    tasks.spawn(monitor::follow_queues(shared()));
    tasks.spawn(monitor::follow_restores(shared()));
    tasks.spawn(monitor::audit_clients(shared()));
    tasks.spawn(monitor::publish_sys_topics(shared()));
    tasks.spawn(losses::follow_lifecycle(shared()));
    tasks.spawn(losses::follow_senders(shared()));
    tasks.spawn(losses::follow_silent_senders(shared()));
    tasks.spawn(losses::announce_backlogs(shared()));
    tasks.spawn(broken_links::run(shared()));
    tasks.spawn(held::run(shared()));
    tasks.spawn(hand_over::run(shared()));
    tasks.spawn(sweeper::run(shared()));
    let writer = shared();
    tasks.spawn(async move { writer.route_writer.run(&writer.node, &writer.routes, &writer.status).await });
    broker.status.until(Quorum::Present).await;
}

fn listen(
    broker: &Arc<Broker>,
    ports: Vec<(Arc<Listener>, TcpSocket)>,
    tasks: &mut JoinSet<()>,
) -> Result<(), String> {
    for (listener, socket) in ports {
        let socket = socket
            .listen(BACKLOG)
            .map_err(|error| format!("cannot listen on {}: {error}", listener.address))?;
        tasks.spawn(listener.run(Box::new(TcpPort(socket)), Arc::clone(broker)));
    }
    Ok(())
}
