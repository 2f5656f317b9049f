//! `/metrics` and `/readyz`, on a port of their own. They answer before the broker serves.

use std::net::SocketAddr;
use std::sync::{Arc, OnceLock};

use axum::Router;
use axum::extract::State;
use axum::http::StatusCode;
use axum::http::header::CONTENT_TYPE;
use axum::response::IntoResponse;
use axum::routing::get;
use tabularaft_http::toolkit::serve_routes;
use tokio::net::TcpListener;

use crate::broker::Broker;

/// Empty while the broker starts.
type Running = Arc<OnceLock<Arc<Broker>>>;

const OPEN_METRICS: &str = "application/openmetrics-text; version=1.0.0; charset=utf-8";
const STARTING: &str = "this broker is starting; its log says what it waits for";

pub(super) async fn bind(address: SocketAddr) -> Result<TcpListener, String> {
    TcpListener::bind(address)
        .await
        .map_err(|error| format!("cannot listen on {address}: {error}; change metrics.listen"))
}

pub(super) async fn run(socket: TcpListener, running: Running) {
    let routes = Router::new()
        .route("/metrics", get(metrics))
        .route("/readyz", get(readiness))
        .fallback((StatusCode::NOT_FOUND, "this port serves /metrics and /readyz\n"));
    match serve_routes(socket, routes.with_state(running)).await {}
}

async fn metrics(State(running): State<Running>) -> impl IntoResponse {
    let snapshot = running.get().map(|broker| broker.snapshot()).unwrap_or_default();
    ([(CONTENT_TYPE, OPEN_METRICS)], snapshot.into_open_metrics())
}

async fn readiness(State(running): State<Running>) -> (StatusCode, String) {
    match running.get().map_or_else(|| Some(STARTING.to_owned()), |broker| broker.explain_not_ready()) {
        None => (StatusCode::OK, "ready\n".to_owned()),
        Some(why) => (StatusCode::SERVICE_UNAVAILABLE, format!("{why}\n")),
    }
}
