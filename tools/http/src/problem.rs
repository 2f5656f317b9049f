//! A refused or failed request, as JSON.

use axum::Json;
use axum::extract::rejection::{PathRejection, QueryRejection};
use axum::http::{HeaderValue, StatusCode, header};
use axum::response::{IntoResponse, Response};
use serde_json::{Value, json};
use tabularaft::admin::{AdminError, AdminErrorKind};

pub(crate) struct Problem {
    status: StatusCode,
    kind: Value,
    message: String,
}

pub(crate) type Answer<T = Json<Value>> = Result<T, Problem>;

impl Problem {
    pub(crate) fn new(status: StatusCode, kind: &'static str, message: impl ToString) -> Self {
        Self { status, kind: kind.into(), message: message.to_string() }
    }

    pub(crate) fn too_many(message: impl ToString) -> Self {
        Self::new(StatusCode::TOO_MANY_REQUESTS, "too-many", message)
    }

    pub(crate) fn document(&self) -> Value {
        json!({ "error": { "kind": self.kind, "message": self.message } })
    }
}

impl From<AdminError> for Problem {
    fn from(error: AdminError) -> Self {
        let status = match error.kind {
            AdminErrorKind::Invalid => StatusCode::BAD_REQUEST,
            AdminErrorKind::Forbidden => StatusCode::FORBIDDEN,
            AdminErrorKind::NotFound => StatusCode::NOT_FOUND,
            AdminErrorKind::Refused => StatusCode::CONFLICT,
            AdminErrorKind::NotReady | AdminErrorKind::Unreachable => StatusCode::SERVICE_UNAVAILABLE,
            AdminErrorKind::Unknown => StatusCode::GATEWAY_TIMEOUT,
            _ => StatusCode::INTERNAL_SERVER_ERROR,
        };
        Self { status, kind: json!(error.kind), message: error.message }
    }
}

impl From<QueryRejection> for Problem {
    fn from(rejection: QueryRejection) -> Self {
        AdminError::invalid(rejection.body_text()).into()
    }
}

impl From<PathRejection> for Problem {
    fn from(rejection: PathRejection) -> Self {
        AdminError::invalid(rejection.body_text()).into()
    }
}

impl IntoResponse for Problem {
    fn into_response(self) -> Response {
        let mut response = (self.status, Json(self.document())).into_response();
        let mut add = |name, value| response.headers_mut().insert(name, HeaderValue::from_static(value));
        match self.status {
            StatusCode::UNAUTHORIZED => add(header::WWW_AUTHENTICATE, "Bearer"),
            StatusCode::SERVICE_UNAVAILABLE => add(header::RETRY_AFTER, "1"),
            StatusCode::TOO_MANY_REQUESTS => {
                add(header::RETRY_AFTER, "5").or(add(header::CONNECTION, "close"))
            }
            _ => None,
        };
        response
    }
}
