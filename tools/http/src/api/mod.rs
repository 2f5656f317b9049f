//! `/api/v1/`. `openapi.json` describes it.

mod body;
mod bookmark;
mod conditions;
mod documents;
mod media_type;
mod records;
mod tunnel;
mod watch;

use axum::Router;
use axum::http::header;
use axum::response::IntoResponse;
use axum::routing::{get, post};

use crate::shared::Shared;

pub(crate) fn routes() -> Router<Shared> {
    let record = get(records::get).put(records::write).patch(records::write).delete(records::write);
    Router::new()
        .route("/status", get(documents::status))
        .route("/members", get(documents::members))
        .route("/reachability", get(documents::reachability))
        .route("/discovery", get(documents::discovery))
        .route("/events", get(documents::events))
        .route("/services", get(documents::services))
        .route("/needs", get(documents::needs))
        .route("/locks", get(documents::locks))
        .route("/singletons", get(documents::singletons))
        .route("/tables", get(documents::tables))
        .route("/tables/{table}", get(documents::table))
        .route("/tables/{table}/records", record.clone())
        // The empty string is a key too.
        .route("/tables/{table}/records/", record.clone())
        .route("/tables/{table}/records/{*key}", record)
        .route("/tables/{table}/watch", get(watch::watch))
        .route("/batch", post(records::batch))
        .route("/admin", post(tunnel::request))
}

pub(crate) async fn description() -> impl IntoResponse {
    ([(header::CONTENT_TYPE, "application/json")], include_str!("../../openapi.json"))
}
