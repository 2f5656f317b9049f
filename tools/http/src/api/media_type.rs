//! The media type of a `PATCH`, which says what its body means.

use axum::http::{HeaderMap, StatusCode, header};

use crate::problem::{Answer, MERGE_PATCH, Problem};

/// Plain JSON counts as a merge patch too, since that is what most HTTP libraries send.
pub(super) fn check_merge_patch(headers: &HeaderMap) -> Answer<()> {
    let given = headers.get(header::CONTENT_TYPE).and_then(|value| value.to_str().ok()).unwrap_or_default();
    let without_parameters = given.split(';').next().unwrap_or_default().trim();
    if [MERGE_PATCH, "application/json"].iter().any(|known| without_parameters.eq_ignore_ascii_case(known)) {
        return Ok(());
    }
    Err(Problem::new(
        StatusCode::UNSUPPORTED_MEDIA_TYPE,
        "invalid",
        format!(
            "PATCH takes a JSON object with the fields to change, and the header `Content-Type: {MERGE_PATCH}`"
        ),
    ))
}
