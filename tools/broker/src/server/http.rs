//! `/metrics` and `/readyz`, on a port of their own. They answer before the broker serves.

use std::convert::Infallible;
use std::net::SocketAddr;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use hyper::header::CONTENT_TYPE;
use hyper::server::conn::http1;
use hyper::{Request, Response};
use hyper_util::rt::TokioIo;
use tokio::net::TcpListener;
use tokio::sync::Semaphore;

use crate::broker::Broker;

const CONNECTIONS_MAX: usize = 64;
const REQUEST_TIMEOUT: Duration = Duration::from_secs(5);
const ACCEPT_PAUSE: Duration = Duration::from_millis(100);
const OPEN_METRICS: &str = "application/openmetrics-text; version=1.0.0; charset=utf-8";
const TEXT: &str = "text/plain; charset=utf-8";
const STARTING: &str = "this broker is starting; its log says what it waits for";

pub(super) async fn bind(address: SocketAddr) -> Result<TcpListener, String> {
    TcpListener::bind(address)
        .await
        .map_err(|error| format!("cannot listen on {address}: {error}; change metrics.listen"))
}

pub(super) async fn run(socket: TcpListener, running: Arc<OnceLock<Arc<Broker>>>) {
    let slots = Arc::new(Semaphore::new(CONNECTIONS_MAX));
    loop {
        let (slot, running) = (Arc::clone(&slots).acquire_owned().await, Arc::clone(&running));
        let Ok((stream, _)) = socket.accept().await else {
            tokio::time::sleep(ACCEPT_PAUSE).await;
            continue;
        };
        let service = hyper::service::service_fn(move |request: Request<_>| {
            std::future::ready(Ok::<_, Infallible>(respond(request.uri().path(), running.get())))
        });
        let connection =
            http1::Builder::new().keep_alive(false).serve_connection(TokioIo::new(stream), service);
        tokio::spawn(async move {
            let _ = tokio::time::timeout(REQUEST_TIMEOUT, connection).await;
            drop(slot);
        });
    }
}

fn respond(path: &str, broker: Option<&Arc<Broker>>) -> Response<String> {
    let why_not_ready = broker.map_or_else(|| Some(STARTING.to_owned()), |broker| broker.explain_not_ready());
    let (status, content_type, body) = match (path, why_not_ready) {
        ("/metrics", _) => (
            200,
            OPEN_METRICS,
            broker.map(|broker| broker.snapshot()).unwrap_or_default().into_open_metrics(),
        ),
        ("/readyz", None) => (200, TEXT, "ready\n".to_owned()),
        ("/readyz", Some(why)) => (503, TEXT, format!("{why}\n")),
        _ => (404, TEXT, "this port serves /metrics and /readyz\n".to_owned()),
    };
    Response::builder()
        .status(status)
        .header(CONTENT_TYPE, content_type)
        .body(body)
        .expect("status and header are constants")
}
