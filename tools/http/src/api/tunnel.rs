//! `POST /api/v1/admin`: the requests of `store-admin`, in the encoding of the node's own port.

use axum::Extension;
use axum::body::{Body, Bytes};
use axum::extract::State;
use tabularaft::admin::gateway::Link as _;
use tabularaft::admin::protocol::{AdminReply, AdminRequest};

use super::{body, watch};
use crate::access::Credentials;
use crate::problem::Answer;
use crate::shared::Shared;

pub(super) async fn request(
    State(shared): State<Shared>,
    credentials: Extension<Credentials>,
    body: Body,
) -> Answer<Bytes> {
    let session = credentials.session(&shared.node)?;
    let (bytes, _room) = body::read(&shared, &session, body).await?;
    let request = match AdminRequest::decode(&bytes) {
        Ok(request) => request,
        Err(error) => return Ok(AdminReply::encode(&Err(error))),
    };
    let stream = matches!(request, AdminRequest::Watch(_)).then(|| watch::admit(&shared)).transpose()?;
    let answer = session.ask(&request).await;
    if stream.is_some() {
        // The token may have been revoked while the watch waited.
        credentials.session(&shared.node)?;
    }
    Ok(AdminReply::encode(&answer))
}
