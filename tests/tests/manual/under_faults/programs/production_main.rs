use std::net::SocketAddr;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use axum::Router;
use axum::extract::{Path, State};
use axum::http::StatusCode;
use axum::routing::get;
use serde::{Deserialize, Serialize};
use tabularaft::discovery::{Form, Strategy};
use tabularaft::{Error, Node, NodeConfig, Record, Secret, Table};
use tabularaft_http::Access;
use tokio::signal::unix::{SignalKind, signal};

/// The load balancer needs this time to notice that the instance is not ready.
const SERVE_FOR: Duration = Duration::from_secs(5);
/// The platform's grace period must be longer.
const WAIT_AT_MOST: Duration = Duration::from_secs(3_600);
const REQUEST_GRACE: Duration = Duration::from_secs(5);

#[derive(Record, Serialize, Deserialize)]
#[record(table = "note", copy = "disc")]
struct Note { #[key] title: String, text: String }

struct App { node: Node, notes: OnceLock<Table<Note>> }

#[tokio::main]
async fn main() -> Result<(), Box<dyn std::error::Error>> {
    // First, so that a signal during the start does not kill the process.
    let mut sigterm = signal(SignalKind::terminate())?;
    let setting = |name| std::env::var(name).map_err(|error| format!("{name}: {error}"));

    let mut config = NodeConfig::default();
    config.discovery.strategy = Strategy::Static;
    config.discovery.seeds = setting("SEEDS")?.split(',').map(String::from).collect();
    config.discovery.form = Some(Form::Expect(3));
    let listener = tokio::net::TcpListener::bind(setting("HTTP_ADDRESS")?).await?;
    let node = Node::builder(setting("NODE_NAME")?)
        .listen(setting("NODE_ADDRESS")?)
        .data_dir(setting("DATA_DIR")?)
        .secret(Secret::load(setting("SECRET_FILE")?)?)
        .config(config)
        .start()
        .await?;

    // Serve before the tables are open, because the liveness probe must pass without a quorum.
    let app = Arc::new(App { node: node.clone(), notes: OnceLock::new() });
    let routes = Router::new()
        .route("/notes/{title}", get(read_note).put(write_note))
        .route("/readyz", get(readiness))
        .nest_service("/store", tabularaft_http::router(&node, Access::Tokens))
        .with_state(Arc::clone(&app));
    let (stop_server, stopping) = tokio::sync::oneshot::channel::<()>();
    let server = axum::serve(listener, routes.into_make_service_with_connect_info::<SocketAddr>());
    let server = tokio::spawn(server.with_graceful_shutdown(async { stopping.await.unwrap_or(()) }).into_future());

    let outcome = tokio::select! {
        _ = sigterm.recv() => Ok(()),
        cause = node.when_stopped() => Err(cause.into()),
        Err(error) = open_tables(&app) => Err(error.into()),
    };

    // 1. Fail the readiness probe, serve on, drain, and wait while this stop would end the quorum.
    if let Err(error) = node.prepare_stop(SERVE_FOR, WAIT_AT_MOST).await {
        eprintln!("stopping anyway: {error}");
    }
    // 2. Finish the open requests. A watch of `/store` never ends by itself, so limit the wait.
    drop(stop_server);
    let _ = tokio::time::timeout(REQUEST_GRACE, server).await;
    // 3. Stop the node last, because the requests need the node.
    node.shutdown().await;
    outcome
}

async fn open_tables(app: &App) -> Result<(), Error> {
    let open = async || -> Result<Table<Note>, Error> {
        app.node.wait_for_tables(&[], Duration::from_secs(30)).await?;
        app.node.create_table::<Note>().await?;
        Ok(app.node.table()?)
    };
    while app.notes.get().is_none() {
        match open().await {
            Ok(notes) => drop(app.notes.set(notes)),
            // Creating a table twice is harmless.
            Err(error) if error.is_retryable() || error.may_have_happened() => {
                eprintln!("waiting for the cluster: {error}");
                tokio::time::sleep(Duration::from_secs(1)).await;
            }
            Err(error) => return Err(error),
        }
    }
    Ok(())
}

async fn readiness(State(app): State<Arc<App>>) -> StatusCode {
    // Unlike `Node::is_ready`, the health also fails during a drain.
    let is_ready = app.notes.get().is_some() && app.node.health().is_ready();
    if is_ready { StatusCode::OK } else { StatusCode::SERVICE_UNAVAILABLE }
}

async fn read_note(State(app): State<Arc<App>>, Path(title): Path<String>) -> Result<String, StatusCode> {
    let notes = app.notes.get().ok_or(StatusCode::SERVICE_UNAVAILABLE)?;
    notes.get(&title).map_err(status)?.map(|note| note.text).ok_or(StatusCode::NOT_FOUND)
}

async fn write_note(State(app): State<Arc<App>>, Path(title): Path<String>, text: String) -> Result<(), StatusCode> {
    let notes = app.notes.get().ok_or(StatusCode::SERVICE_UNAVAILABLE)?;
    notes.insert(&Note { title, text }).await.map(drop).map_err(status)
}

fn status(error: impl Into<Error>) -> StatusCode {
    let error = error.into();
    eprintln!("a request has failed: {error}");
    if error.is_retryable() { StatusCode::SERVICE_UNAVAILABLE } else { StatusCode::INTERNAL_SERVER_ERROR }
}
