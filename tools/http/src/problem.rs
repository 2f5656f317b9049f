//! A refused or failed request, as JSON.

use axum::Json;
use axum::extract::rejection::{PathRejection, QueryRejection};
use axum::http::{HeaderName, HeaderValue, StatusCode, header};
use axum::response::{IntoResponse, Response};
use serde_json::{Map, Value, json};
use tabularaft::admin::{AdminError, AdminErrorKind};
use tabularaft::internal::gateway::WriteFailure;

/// A message may quote what the client has sent.
const MESSAGE_CHARS_MAX: usize = 8_000;
const ACCEPT_PATCH: HeaderName = HeaderName::from_static("accept-patch");
pub(crate) const MERGE_PATCH: &str = "application/merge-patch+json";

pub(crate) struct Problem {
    status: StatusCode,
    /// `kind`, `message`, and what only some errors have.
    fields: Box<Map<String, Value>>,
}

pub(crate) type Answer<T = Json<Value>> = Result<T, Problem>;

impl Problem {
    pub(crate) fn new(status: StatusCode, kind: impl Into<Value>, message: impl ToString) -> Self {
        let message: String = message.to_string().chars().take(MESSAGE_CHARS_MAX).collect();
        Self { status, fields: Box::default() }.with("kind", kind).with("message", message)
    }

    /// `missing` is `table`, `record` or `route`.
    pub(crate) fn not_found(missing: &str, message: impl ToString) -> Self {
        Self::new(StatusCode::NOT_FOUND, "not-found", message).with("missing", missing)
    }

    pub(crate) fn too_large(message: impl ToString) -> Self {
        Self::new(StatusCode::PAYLOAD_TOO_LARGE, "too-large", message)
    }

    pub(crate) fn version_differs(message: impl ToString) -> Self {
        Self::new(StatusCode::PRECONDITION_FAILED, "version-differs", message)
    }

    pub(crate) fn wrong_method() -> Self {
        Self::new(
            StatusCode::METHOD_NOT_ALLOWED,
            "invalid",
            "this route takes other methods, or needs a key; see api/v1/openapi.json",
        )
    }

    pub(crate) fn may_pass(&self) -> bool {
        self.status == StatusCode::SERVICE_UNAVAILABLE
    }

    pub(crate) fn is_failed_condition(&self) -> bool {
        self.status == StatusCode::PRECONDITION_FAILED
    }

    pub(crate) fn with(mut self, name: &str, value: impl Into<Value>) -> Self {
        self.fields.insert(name.to_owned(), value.into());
        self
    }

    pub(crate) fn too_many(message: impl ToString) -> Self {
        Self::new(StatusCode::TOO_MANY_REQUESTS, "too-many", message)
    }

    pub(crate) fn document(&self) -> Value {
        json!({ "error": self.fields })
    }
}

impl From<AdminError> for Problem {
    fn from(error: AdminError) -> Self {
        let status = match error.kind {
            AdminErrorKind::Invalid => StatusCode::BAD_REQUEST,
            AdminErrorKind::Forbidden => StatusCode::FORBIDDEN,
            // No route asks the node for anything else by its name.
            AdminErrorKind::NotFound => return Self::not_found("table", error.message),
            AdminErrorKind::Refused => StatusCode::CONFLICT,
            AdminErrorKind::NotReady | AdminErrorKind::Unreachable => StatusCode::SERVICE_UNAVAILABLE,
            AdminErrorKind::Unknown => StatusCode::GATEWAY_TIMEOUT,
            _ => StatusCode::INTERNAL_SERVER_ERROR,
        };
        Self::new(status, json!(error.kind), error.message)
    }
}

impl From<WriteFailure> for Problem {
    fn from(failure: WriteFailure) -> Self {
        let unchanged =
            |why: &str| Self::version_differs(format!("{why}, so nothing was changed; read it again"));
        match failure {
            WriteFailure::VersionDiffers(0) => unchanged("there is no record"),
            WriteFailure::VersionDiffers(found) => unchanged(&format!("the record has version {found}")),
            WriteFailure::Condition(place) => {
                unchanged(&format!("operation {place}: the record is not at its `if_version`"))
                    .with("operation", place)
            }
            WriteFailure::NoRecord(message) => Self::not_found("record", message),
            WriteFailure::TooLarge(message) => Self::too_large(message),
            WriteFailure::Failed(error, None) => error.into(),
            WriteFailure::Failed(error, Some(place)) => {
                Self::from(AdminError::new(error.kind, format!("operation {place}: {error}")))
                    .with("operation", place)
            }
        }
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
            StatusCode::UNSUPPORTED_MEDIA_TYPE => add(ACCEPT_PATCH, MERGE_PATCH),
            StatusCode::SERVICE_UNAVAILABLE => add(header::RETRY_AFTER, "1"),
            StatusCode::TOO_MANY_REQUESTS => {
                add(header::RETRY_AFTER, "5").or(add(header::CONNECTION, "close"))
            }
            _ => None,
        };
        response
    }
}
