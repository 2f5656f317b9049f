//! Reading the body of a request, within limits.

use std::sync::Arc;
use std::time::Duration;

use axum::body::{Body, Bytes, HttpBody as _};
use axum::http::StatusCode;
use http_body_util::{BodyExt as _, LengthLimitError, Limited};
use tabularaft::admin::gateway::Session;
use tabularaft::admin::{AdminError, TokenRole};
use tokio::sync::OwnedSemaphorePermit;

use crate::problem::{Answer, Problem};
use crate::shared::Shared;

/// Room for the largest record as JSON.
const BODY_BYTES_MAX: usize = 16 << 20;
/// A caller that can only read must not use up the room of the writers.
const READER_BODY_BYTES_MAX: usize = 64 << 10;
const BODY_TIMEOUT: Duration = Duration::from_secs(30);

/// The body, and its share of the room for all bodies.
pub(super) async fn read(
    shared: &Shared,
    session: &Session,
    body: Body,
) -> Answer<(Bytes, OwnedSemaphorePermit)> {
    let is_reader = session.role() == TokenRole::Read;
    let limit = if is_reader { READER_BODY_BYTES_MAX } else { BODY_BYTES_MAX };
    let too_large = || {
        let way_out = if is_reader { "; records are written with a token of the role write" } else { "" };
        Problem::new(
            StatusCode::PAYLOAD_TOO_LARGE,
            "too-large",
            format!("the body has more than {limit} bytes{way_out}"),
        )
    };
    let bytes = body.size_hint().exact().unwrap_or(limit as u64);
    let bytes = u32::try_from(bytes).ok().filter(|bytes| *bytes as usize <= limit).ok_or_else(too_large)?;
    let reading = async {
        let room =
            Arc::clone(&shared.bodies).acquire_many_owned(bytes).await.map_err(AdminError::internal)?;
        match Limited::new(body, limit).collect().await {
            Ok(collected) => Ok((collected.to_bytes(), room)),
            Err(error) if error.is::<LengthLimitError>() => Err(too_large()),
            Err(error) => Err(AdminError::invalid(format!("the body cannot be read: {error}")).into()),
        }
    };
    let late = format!("the body was not read within {} s; nothing was written", BODY_TIMEOUT.as_secs());
    let read = tokio::time::timeout(BODY_TIMEOUT, reading).await;
    read.map_err(|_| Problem::new(StatusCode::REQUEST_TIMEOUT, "not-ready", late))?
}
