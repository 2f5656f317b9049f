//! Sessions that expire, and a limit on each user's requests across all nodes.

use std::time::{Duration, SystemTime, UNIX_EPOCH};

use axum::extract::{FromRequestParts, Path, State};
use axum::http::request::Parts;
use axum::http::{StatusCode, header};
use serde::{Deserialize, Serialize};
use tabularaft::Record;

use crate::app::App;
use crate::error::AppError;

const SESSION_LIFE: Duration = Duration::from_secs(8 * 3_600);
const WINDOW_SECONDS: u64 = 3_600;
pub(crate) const REQUESTS_MAX: u64 = 100;

#[derive(Record, Serialize, Deserialize)]
#[record(table = "session", copy = "disc")]
pub(crate) struct Session {
    #[key]
    token: String,
    user: String,
    #[expires]
    ends: SystemTime,
}

/// The requests of a user in one window.
#[derive(Record, Serialize, Deserialize)]
#[record(table = "usage", copy = "ram", ttl = "2h")]
pub(crate) struct Usage {
    #[key]
    user: String,
    #[key]
    window: u64,
    requests: u64,
}

/// A real service checks a password here.
pub(crate) async fn log_in(State(app): State<App>, Path(user): Path<String>) -> Result<String, AppError> {
    let token = format!("{:032x}", rand::random::<u128>());
    let session = Session { token, user, ends: SystemTime::now() + SESSION_LIFE };
    app.sessions.insert(&session).await?;
    Ok(session.token)
}

/// A caller with a session, within the limit.
pub(crate) struct User(pub(crate) String);

impl FromRequestParts<App> for User {
    type Rejection = AppError;

    async fn from_request_parts(request: &mut Parts, app: &App) -> Result<Self, AppError> {
        let authorization = request.headers.get(header::AUTHORIZATION).and_then(|value| value.to_str().ok());
        let token = authorization.and_then(|value| value.strip_prefix("Bearer "));
        let session = find(app, token.ok_or(AppError::Status(StatusCode::UNAUTHORIZED))?).await?;
        count_request(app, &session.user).await?;
        Ok(Self(session.user))
    }
}

async fn find(app: &App, token: &str) -> Result<Session, AppError> {
    if !app.sessions.contains(token)? {
        // The user may have logged in at another node a moment ago.
        app.sessions.linearize().await?;
    }
    app.sessions.get(token)?.ok_or(AppError::Status(StatusCode::UNAUTHORIZED))
}

pub(crate) fn present_window() -> u64 {
    SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default().as_secs() / WINDOW_SECONDS
}

async fn count_request(app: &App, user: &str) -> Result<(), AppError> {
    let window = present_window();
    let unused = Usage { user: user.to_owned(), window, requests: 0 };
    let requests = app.usage.update((user, window), Usage::fields().requests.plus(1), Some(&unused)).await?;
    if requests > REQUESTS_MAX { Err(AppError::Status(StatusCode::TOO_MANY_REQUESTS)) } else { Ok(()) }
}
