//! The console: its files, which are open, and the two documents that only it reads.

mod history;
mod overview;

use axum::extract::OriginalUri;
use axum::http::header;
use axum::response::Redirect;
use axum::routing::get;
use axum::{Extension, Json, Router};
use tabularaft::Node;
use tabularaft::admin::TokenRole;
use tabularaft::internal::gateway::Session;

use crate::problem::Answer;
use crate::shared::Shared;

const SCRIPT: &str = "text/javascript; charset=utf-8";
const FILES: [(&str, &str, &str); 10] = [
    ("", "text/html; charset=utf-8", include_str!("../../console/index.html")),
    ("console.css", "text/css; charset=utf-8", include_str!("../../console/console.css")),
    ("icon.svg", "image/svg+xml", include_str!("../../console/icon.svg")),
    ("main.js", SCRIPT, include_str!("../../console/main.js")),
    ("dom.js", SCRIPT, include_str!("../../console/dom.js")),
    ("format.js", SCRIPT, include_str!("../../console/format.js")),
    ("names.js", SCRIPT, include_str!("../../console/names.js")),
    ("plots.js", SCRIPT, include_str!("../../console/plots.js")),
    ("cluster.js", SCRIPT, include_str!("../../console/cluster.js")),
    ("tables.js", SCRIPT, include_str!("../../console/tables.js")),
];

pub(crate) fn files() -> Router<Shared> {
    // The page names its files relative to itself, so that the routes can be nested.
    let to_console = get(async |OriginalUri(uri)| {
        let last = uri.path().rsplit('/').next().unwrap_or_default();
        Redirect::to(&if last.is_empty() { "console/".to_owned() } else { format!("./{last}/console/") })
    });
    let redirects =
        Router::new().route("/", to_console).route("/console", get(async || Redirect::to("console/")));
    FILES.into_iter().fold(redirects, |router, (name, kind, text)| {
        router.route(&format!("/console/{name}"), get(async move || ([(header::CONTENT_TYPE, kind)], text)))
    })
}

pub(crate) fn data(node: &Node) -> Router<Shared> {
    let history = history::start(node);
    let latest = overview::Latest::default();
    let samples = async move |caller: Extension<Session>| -> Answer<_> {
        caller.require(TokenRole::Read, None)?;
        Ok(Json(history.lock().clone()))
    };
    let overview = async move |caller: Extension<Session>| latest.get(&caller).await;
    Router::new().route("/console/history.json", get(samples)).route("/console/overview.json", get(overview))
}
