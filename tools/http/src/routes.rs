//! All routes, and which of them are open.

use axum::Router;
use axum::http::{HeaderValue, StatusCode, header};
use axum::middleware::{from_fn_with_state, map_response};
use axum::response::Response;
use axum::routing::get;
use tabularaft::Node;

use crate::access::{self, Gate};
use crate::monitoring::{probes, scrape};
use crate::problem::Problem;
use crate::shared::{Access, Shared};
use crate::{api, console};

const POLICY: &str = "default-src 'self'; base-uri 'none'; form-action 'none'; frame-ancestors 'none'";

/// The routes of a node, to be served as they are or mounted with [`Router::nest_service`], which fits a router of any state.
/// They bound bodies, queries and streams. TLS, and limits on connections, are up to the server. An open watch ends when the node
/// stops, so a graceful shutdown must not wait for it without a limit.
///
/// # Panics
/// Outside of a tokio runtime: it starts a task that samples the node for the console's plots, until the router is dropped.
pub fn router(node: &Node, access: Access) -> Router {
    let (shared, gate) = (Shared::new(node), Gate::new(node, access));
    let guarded = Router::new()
        .route("/metrics", get(scrape::metrics))
        .nest("/api/v1", api::routes())
        .merge(console::data(node))
        .route_layer(from_fn_with_state(gate.clone(), access::authenticate));
    guarded
        .merge(console::files())
        .route("/api/v1/openapi.json", get(api::description))
        .route_layer(from_fn_with_state(gate, access::check_request))
        .route("/livez", get(probes::live))
        .route("/readyz", get(probes::ready))
        .method_not_allowed_fallback(async || {
            Problem::new(
                StatusCode::METHOD_NOT_ALLOWED,
                "invalid",
                "this route takes other methods; see api/v1/openapi.json",
            )
        })
        .layer(map_response(with_safe_headers))
        .with_state(shared)
}

/// A browser never takes a record for a page, and no cache keeps one.
async fn with_safe_headers(mut response: Response) -> Response {
    let headers = [
        (header::CONTENT_SECURITY_POLICY, POLICY),
        (header::X_CONTENT_TYPE_OPTIONS, "nosniff"),
        (header::CACHE_CONTROL, "no-store"),
        (header::REFERRER_POLICY, "no-referrer"),
    ];
    response.headers_mut().extend(headers.map(|(name, value)| (name, HeaderValue::from_static(value))));
    response
}
