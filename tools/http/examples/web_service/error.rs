//! The service's error type, and its HTTP statuses.

use axum::http::StatusCode;
use axum::response::{IntoResponse, Response};

#[derive(Debug)]
pub(crate) enum AppError {
    Status(StatusCode),
    Store(tabularaft::Error),
}

impl<E: Into<tabularaft::Error>> From<E> for AppError {
    fn from(error: E) -> Self {
        Self::Store(error.into())
    }
}

impl IntoResponse for AppError {
    fn into_response(self) -> Response {
        let status = match self {
            Self::Status(status) => status,
            Self::Store(error) if error.is_retryable() => StatusCode::SERVICE_UNAVAILABLE,
            Self::Store(error) => {
                eprintln!("a request has failed: {error}");
                StatusCode::INTERNAL_SERVER_ERROR
            }
        };
        status.into_response()
    }
}
