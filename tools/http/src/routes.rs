//! All routes, and which of them are open.

use std::sync::Arc;
use std::time::Instant;

use axum::Router;
use axum::extract::{Request, State};
use axum::http::{HeaderValue, Version, header};
use axum::middleware::{Next, from_fn, from_fn_with_state};
use axum::response::Response;
use axum::routing::get;
use tabularaft::Node;
use tabularaft::internal::gateway::is_leaving;
use tokio::sync::Semaphore;

use crate::access::{self, Gate};
use crate::monitoring::{probes, scrape};
use crate::problem::Problem;
use crate::shared::{Access, Shared};
use crate::{api, console, flow};

const POLICY: &str = "default-src 'self'; base-uri 'none'; form-action 'none'; frame-ancestors 'none'";

/// The routes of a node, to be served as they are or mounted with [`Router::nest_service`], which fits a router of any state.
/// They bound bodies, queries and streams. TLS, and limits on connections, are up to the server. An open watch ends when the node
/// stops, so a graceful shutdown must not wait for it without a limit.
///
/// # Panics
/// Outside of a tokio runtime: it starts a task that samples the node for the console's plots, until the router is dropped.
pub fn router(node: &Node, access: Access) -> Router {
    routes(Shared::new(node, Arc::default(), Semaphore::MAX_PERMITS), access, Router::new())
}

/// `rest` has the fallback.
pub(crate) fn routes(shared: Shared, access: Access, rest: Router<Shared>) -> Router {
    let node = &shared.node;
    let gate = Gate::new(node, access);
    // Each layer applies to the routes above it, and the last one runs first.
    rest.nest("/api/v1", api::routes())
        .merge(console::data(node))
        .route_layer(from_fn_with_state(shared.clone(), flow::admit))
        .route_layer(from_fn_with_state(gate.closed(), access::authenticate))
        .route("/metrics", get(scrape::metrics).route_layer(from_fn_with_state(gate, access::authenticate)))
        .route_layer(from_fn(access::check_origin))
        .merge(console::files())
        .route("/api/v1/openapi.json", get(api::description))
        .route_layer(from_fn(access::check_request))
        .route("/livez", get(probes::live))
        .route("/readyz", get(probes::ready))
        .method_not_allowed_fallback(async || Problem::wrong_method())
        .layer(from_fn_with_state(shared.clone(), conclude))
        .with_state(shared)
}

/// What is done for each answer.
async fn conclude(State(shared): State<Shared>, request: Request, next: Next) -> Response {
    let began = Instant::now();
    let method = request.method().clone();
    let has_own_connection = request.version() <= Version::HTTP_11;
    let mut response = next.run(request).await;
    shared.figures.note(&method, response.status(), began.elapsed());
    // So that the client's next request finds a node that stays.
    if has_own_connection && is_leaving(&shared.node) {
        response.headers_mut().insert(header::CONNECTION, HeaderValue::from_static("close"));
    }
    // A browser never takes a record for a page, and no cache keeps one.
    let headers = [
        (header::CONTENT_SECURITY_POLICY, POLICY),
        (header::X_CONTENT_TYPE_OPTIONS, "nosniff"),
        (header::CACHE_CONTROL, "no-store"),
        (header::REFERRER_POLICY, "no-referrer"),
    ];
    response.headers_mut().extend(headers.map(|(name, value)| (name, HeaderValue::from_static(value))));
    response
}
