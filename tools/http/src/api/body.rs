//! Reading the body of a request, within limits.

use std::time::Duration;

use axum::body::HttpBody as _;
use axum::http::StatusCode;
use futures::StreamExt as _;
use tabularaft::admin::{AdminError, TokenRole};
use tabularaft::internal::gateway::{Body, Part, Session};

use crate::problem::{Answer, Problem};

/// Room for the largest record as JSON.
const BODY_BYTES_MAX: usize = 16 << 20;
/// A caller that can only read must not use up the room of the writers.
const READER_BODY_BYTES_MAX: usize = 64 << 10;
const BODY_TIMEOUT: Duration = Duration::from_secs(30);

pub(super) async fn read(session: &Session, body: axum::body::Body) -> Answer<Body> {
    let is_reader = session.role() < TokenRole::Write;
    let limit = if is_reader { READER_BODY_BYTES_MAX } else { BODY_BYTES_MAX };
    let too_large = || {
        let way_out = if is_reader {
            "send fewer keys at a time, or use a token of the role write"
        } else {
            "send less at a time"
        };
        Problem::too_large(format!("the body has more than {limit} bytes; {way_out}"))
    };
    let late = |why: &str| {
        Problem::new(StatusCode::REQUEST_TIMEOUT, "not-ready", format!("{why}; nothing was written"))
    };
    let announced = body.size_hint().exact().unwrap_or(limit as u64);
    let expected = usize::try_from(announced).ok().filter(|bytes| *bytes <= limit).ok_or_else(too_large)?;
    let reading = async {
        let mut pieces = body.into_data_stream();
        let mut share = session.share(Part::Bodies);
        let mut bytes = Vec::new();
        while let Some(piece) =
            share.unless_stalled(pieces.next()).await.ok_or_else(|| late("the body has stalled"))?
        {
            let piece =
                piece.map_err(|error| AdminError::invalid(format!("the body cannot be read: {error}")))?;
            let arrived = bytes.len() + piece.len();
            if arrived > expected {
                return Err(too_large());
            }
            // All of the room at once: bodies that grew step by step could fill it with none of them complete.
            if arrived > Part::Bodies.small() && share.is_small() {
                share.wait_for(expected).await;
                bytes.reserve_exact(expected - bytes.len());
            }
            bytes.extend_from_slice(&piece);
        }
        share.try_resize(bytes.len());
        Ok(Body { bytes: bytes.into_boxed_slice().into(), share })
    };
    let read = tokio::time::timeout(BODY_TIMEOUT, reading).await;
    read.map_err(|_| late(&format!("the body was not read within {} s", BODY_TIMEOUT.as_secs())))?
}
