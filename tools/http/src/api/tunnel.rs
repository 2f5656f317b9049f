//! `POST /api/v1/admin`: the requests of `store-admin`, in the encoding of the node's own port.

use axum::Extension;
use axum::body::Body;
use axum::extract::State;
use axum::http::header;
use axum::response::IntoResponse;
use tabularaft::admin::gateway::{self, Part};
use tabularaft::admin::protocol::{AdminReply, AdminRequest};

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
    let gateway::Body { bytes, share } = body::read(&session, body).await?;
    let request = session.decode(&bytes);
    drop(bytes);
    let stream = matches!(request, Ok(AdminRequest::Watch(_))).then(|| watch::admit(&shared)).transpose()?;
    let (answer, share) = match async { session.answer(request?, Some(share)).await }.await {
        Ok((reply, share)) => (Ok(reply), share),
        Err(error) => (Err(error), session.share(Part::Documents)),
    };
    if stream.is_some() {
        // The token may have been revoked while the watch waited.
        credentials.session(&shared.node)?;
    }
    Ok(([(header::CONTENT_TYPE, "application/octet-stream")], counted(AdminReply::encode(&answer), share)))
}
