//! `POST /api/v1/admin`: the requests of `store-admin` and of typed clients, in the encoding of the node's own port.

use axum::Extension;
use axum::body::{Body, Bytes};
use axum::extract::State;
use axum::http::header;
use axum::response::IntoResponse;
use tabularaft::admin::AdminError;
use tabularaft::internal::gateway::{self, Part, Session, Share};
use tabularaft::internal::tunnel::TunnelRequest;
use tabularaft::internal::wire::{AdminReply, AdminRequest};

use super::{body, watch};
use crate::access::Credentials;
use crate::flow::counted;
use crate::problem::Answer;
use crate::shared::Shared;

pub(super) async fn request(
    State(shared): State<Shared>,
    credentials: Extension<Credentials>,
    body: Body,
) -> Answer<impl IntoResponse> {
    let session = credentials.session(&shared.node)?;
    let body = body::read(&session, body).await?;
    // As an HTTP error, since a client of another version could not read the message in a reply.
    AdminRequest::check_version(&body.bytes).map_err(AdminError::refused)?;
    let (answer, share) = if TunnelRequest::is_in(&body.bytes) {
        of_typed_client(&shared, &session, body).await?
    } else {
        administrative(&shared, &credentials, &session, body).await?
    };
    Ok(([(header::CONTENT_TYPE, "application/octet-stream")], counted(answer, share)))
}

/// A client takes each HTTP error of a node for "not applied", so none may follow the answer.
async fn of_typed_client(shared: &Shared, session: &Session, body: gateway::Body) -> Answer<(Bytes, Share)> {
    let request = TunnelRequest::decode(session, body).await;
    let _stream = request.is_watch().then(|| watch::admit(shared)).transpose()?;
    Ok(request.answer().await)
}

async fn administrative(
    shared: &Shared,
    credentials: &Credentials,
    session: &Session,
    gateway::Body { bytes, share }: gateway::Body,
) -> Answer<(Bytes, Share)> {
    let request = session.decode(&bytes);
    drop(bytes);
    let stream = matches!(request, Ok(AdminRequest::Watch(_))).then(|| watch::admit(shared)).transpose()?;
    let (answer, share) = match async { session.answer(request?, Some(share)).await }.await {
        Ok((reply, share)) => (Ok(reply), share),
        Err(error) => (Err(error), session.share(Part::Documents)),
    };
    if stream.is_some() {
        // The token may have been revoked while the watch waited.
        credentials.session(&shared.node)?;
    }
    Ok((AdminReply::encode(&answer), share))
}
