//! `/livez` and `/readyz`.

use axum::Json;
use axum::extract::{Query, State};
use axum::http::{HeaderMap, StatusCode, header};
use axum::response::{IntoResponse, Response};
use serde_json::json;
use tabularaft::admin::AdminError;
use tabularaft::admin::monitoring::HealthCheck;

use crate::problem::Answer;
use crate::shared::Shared;

type Parameters = Query<Vec<(String, String)>>;

pub(crate) async fn live(
    State(shared): State<Shared>,
    query: Parameters,
    headers: HeaderMap,
) -> Answer<Response> {
    let mut checks = shared.node.health().checks;
    checks.retain(|check| check.name == "process");
    answer(checks, &query, &headers)
}

pub(crate) async fn ready(
    State(shared): State<Shared>,
    query: Parameters,
    headers: HeaderMap,
) -> Answer<Response> {
    answer(shared.node.health().checks, &query, &headers)
}

fn answer(mut checks: Vec<HealthCheck>, query: &Parameters, headers: &HeaderMap) -> Answer<Response> {
    let (mut is_verbose, names) = (false, checks.iter().map(|check| check.name.clone()).collect::<Vec<_>>());
    for (name, value) in &query.0 {
        match (name.as_str(), value.as_str()) {
            ("verbose", _) => is_verbose = true,
            ("reads", "local") => checks.retain(|check| ["process", "tables"].contains(&check.name.as_str())),
            ("exclude", _) if names.contains(value) => checks.retain(|check| check.name != *value),
            _ => {
                let known = format!(
                    "the parameters are verbose, reads=local, and exclude= with one of: {}",
                    names.join(", ")
                );
                return Err(AdminError::invalid(known).into());
            }
        }
    }
    let is_ok = checks.iter().all(|check| check.problem.is_none());
    let status = if is_ok { StatusCode::OK } else { StatusCode::SERVICE_UNAVAILABLE };
    if headers.get(header::ACCEPT).is_some_and(|accept| accept.as_bytes().starts_with(b"application/json")) {
        return Ok((status, Json(json!({ "ok": is_ok, "checks": checks }))).into_response());
    }
    let lines = checks.iter().filter_map(|check| match &check.problem {
        Some(why) => Some(format!("[-]{}: {why}\n", check.name)),
        None => is_verbose.then(|| format!("[+]{} ok\n", check.name)),
    });
    Ok((status, lines.chain([if is_ok { "ok\n" } else { "failed\n" }.to_owned()]).collect::<String>())
        .into_response())
}
