//! Bounds the requests that are served at once, and the answers that clients have not read yet.

use std::convert::Infallible;
use std::sync::Arc;

use axum::Extension;
use axum::body::{Body, Bytes, HttpBody as _, to_bytes};
use axum::extract::{Request, State};
use axum::http::{Method, header};
use axum::middleware::Next;
use axum::response::{IntoResponse as _, Response};
use futures::stream;
use http_body_util::BodyExt as _;
use tabularaft::admin::AdminError;
use tabularaft::internal::gateway::{Part, Session, Share};
use tokio::sync::mpsc;

use crate::problem::Answer;
use crate::shared::{REQUESTS_MAX, Shared};

const PIECE_BYTES: usize = 16 << 10;

/// Refuses a request at once if too many are being served. One that waited would hold its connection.
pub(crate) async fn admit(
    State(shared): State<Shared>,
    caller: Extension<Session>,
    request: Request,
    next: Next,
) -> Answer<Response> {
    let busy = |what: &str| {
        AdminError::not_ready(format!("{what}, and nothing was done; try again, or use another node"))
    };
    let reads = request.method().is_safe();
    let Ok(slot) = Arc::clone(&shared.requests).try_acquire_owned() else {
        if matches!(*request.method(), Method::PUT | Method::PATCH | Method::DELETE)
            || request.uri().path().ends_with("/v1/batch")
        {
            caller.count_overload();
        }
        return Err(busy(&format!("this node serves {REQUESTS_MAX} requests already")).into());
    };
    let mut response = next.run(request).await;
    // A large answer with a known size is a document, which has no share yet.
    let bytes = response.body().size_hint().exact().filter(|_| reads).unwrap_or(0);
    let mut share = caller.share(Part::Documents);
    if !share.try_resize(bytes as usize) {
        return Err(busy("other clients have not read their answers").into());
    }
    if !share.is_small() {
        let (head, body) = response.into_parts();
        response = (head, counted(to_bytes(body, usize::MAX).await.map_err(AdminError::internal)?, share))
            .into_response();
    }
    Ok(holding(response, slot))
}

/// The guard is dropped when the body has been sent, or its connection has ended.
pub(crate) fn holding(response: Response, guard: impl Send + 'static) -> Response {
    let hold = move |error| {
        let _held = &guard;
        error
    };
    response.map(|body| Body::new(body.map_err(hold)))
}

/// An answer that keeps its share until the client has read it.
pub(crate) fn counted(bytes: Bytes, share: Share) -> Response {
    if share.is_small() && bytes.len() <= PIECE_BYTES {
        return Response::new(bytes.into());
    }
    let length = [(header::CONTENT_LENGTH, bytes.len())];
    let (outlet, body) = Outlet::new();
    tokio::spawn(async move { outlet.send(&bytes, share).await });
    (length, body).into_response()
}

/// The way into a body. The server gets small copies, so the whole can be dropped although its client does not read.
pub(crate) struct Outlet(mpsc::Sender<Result<Bytes, Infallible>>);

impl Outlet {
    pub(crate) fn new() -> (Self, Body) {
        let (pieces, mut taken) = mpsc::channel(1);
        (Self(pieces), Body::from_stream(stream::poll_fn(move |context| taken.poll_recv(context))))
    }

    /// `None`: the client has gone, or has stalled while others wait for its share.
    pub(crate) async fn send(&self, bytes: &[u8], mut share: Share) -> Option<()> {
        share.try_resize(bytes.len());
        for piece in bytes.chunks(PIECE_BYTES) {
            share.unless_stalled(self.0.reserve()).await?.ok()?.send(Ok(Bytes::copy_from_slice(piece)));
        }
        Some(())
    }

    pub(crate) async fn closed(&self) {
        self.0.closed().await;
    }
}
