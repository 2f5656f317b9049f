//! The requests of remote tables in `POST /api/v1/admin`, for `tabularaft-http`. Nothing of its interface is stable.
//!
//! Wire format:
//!
//! ```text
//! request: as an administrative request with the name "remote"; its content is the bytes of `(Head, Ask)`
//! answer:  0xff | the `Answer` that the node's own port would send
//! ```
//!
//! HTTP has no preamble, so the first byte of the request is all that tells the client's protocol version. A node that takes
//! the request for an administrative one answers with an error, which begins with the node's version instead of 0xff.

mod decoding;
#[cfg(feature = "test-hooks")]
mod fuzzing;

use bytes::Bytes;
#[cfg(feature = "test-hooks")]
pub(crate) use fuzzing::fuzz;
use tabularaft_engine::base::budget::{Part, Share};
use tabularaft_engine::base::debug::impl_debug;
use tabularaft_engine::error::RemoteError;
use tabularaft_engine::transport::wire::confirmed;

use self::decoding::{Undecodable, decode_bounded, decoded_bytes};
use super::failure::Failure;
use super::message::{Ask, Head};
use super::server::{Sender, answer_sender, encode_refusal, not_understood};
use crate::admin::TokenRole;
use crate::admin::gateway::{Body, Session};
use crate::admin::protocol::ADMIN_VERSION;

const NAME: &str = "remote";
const ANSWER_MARK: u8 = 0xff;

/// The body of the HTTP request for an encoded `(Head, Ask)`.
pub(super) fn encode_request(request: Bytes) -> Bytes {
    confirmed::encode(ADMIN_VERSION, NAME, &request).expect("bytes can be encoded").into()
}

/// The encoded `Answer` in the body of an HTTP response. `None`: the body is something else.
pub(super) fn answer_in(body: &[u8]) -> Option<&[u8]> {
    body.strip_prefix(&[ANSWER_MARK])
}

/// Whether the body of an HTTP response is that of a node with a lower protocol version, which has not run the request.
pub(super) fn is_of_older_node(body: &[u8]) -> bool {
    body.first().is_some_and(|version| (1..ADMIN_VERSION).contains(version))
}

/// A request of a typed client that has come through HTTP.
pub struct TunnelRequest {
    session: Session,
    /// The encoded `Answer` if the request is refused as it is.
    content: Result<(Head, Ask), Vec<u8>>,
    /// What the decoded request holds of the budget.
    share: Share,
}

impl_debug!(TunnelRequest);

impl TunnelRequest {
    /// Whether the body is such a request, and not one of `store-admin`.
    pub fn is_in(body: &[u8]) -> bool {
        let name = body.strip_prefix(&[ADMIN_VERSION, NAME.len() as u8]);
        name.is_some_and(|name| name.starts_with(NAME.as_bytes()))
    }

    /// Reads the body. A fault of the body is told by [`answer`](Self::answer).
    ///
    /// # Cancel safety
    /// Safe: dropping the future changes nothing.
    pub async fn decode(session: &Session, body: Body) -> Self {
        // A field of a few bytes may become a large value, so large bodies are decoded one at a time.
        if body.share.is_small() {
            return Self::decode_now(session.clone(), body);
        }
        let own_session = session.clone();
        let budget = &session.node.transport.budget;
        budget.work(Part::Bodies, move || Self::decode_now(own_session, body)).await.unwrap_or_else(|error| {
            Self {
                session: session.clone(),
                content: Err(encode_refusal(Failure::unavailable(error))),
                share: session.share(Part::Bodies),
            }
        })
    }

    fn decode_now(session: Session, body: Body) -> Self {
        let Body { bytes, mut share } = body;
        let content = read_content(&session, &bytes, &mut share);
        Self { session, content, share }
    }

    /// Whether it is a poll of a subscription, which may wait for a long time.
    pub fn is_watch(&self) -> bool {
        matches!(self.content, Ok((_, Ask::Watch { .. })))
    }

    /// The body of the response, and its share of the budget.
    ///
    /// # Cancel safety
    /// A change continues when its caller has gone, so that it gets its audit event.
    pub async fn answer(self) -> (Bytes, Share) {
        let Self { session, content, share } = self;
        let (mut answer, share) = match content {
            Ok((head, ask)) => run(session, head, ask, share).await,
            Err(refusal) => (refusal, session.share(Part::Pages)),
        };
        answer.insert(0, ANSWER_MARK);
        (answer.into(), share)
    }
}

/// The error is an encoded `Answer`.
fn read_content(session: &Session, body: &[u8], share: &mut Share) -> Result<(Head, Ask), Vec<u8>> {
    // A caller who may send no such request learns nothing, not even the node's position.
    let allowed = session.require(TokenRole::Read, session.caller.scope.tables.first());
    allowed.map_err(|error| encode_refusal(Failure::Remote(RemoteError::Forbidden(error.message))))?;

    let content = confirmed::decode::<Bytes>(ADMIN_VERSION, |_| NAME, body);
    let content =
        content.map_err(|why| encode_refusal(Failure::invalid(format!("the request is damaged: {why}"))))?;
    let (head, ask) = match decode_bounded(&content, session.node.config.transaction_records_max) {
        Ok(request) => request,
        Err(Undecodable::Unknown) => return Err(not_understood()),
        Err(Undecodable::TooManyItems) => {
            return Err(encode_refusal(Failure::invalid(
                "the request has too many operations, guards or keys; split it into smaller ones",
            )));
        }
    };

    // It does not wait for room, since it would hold the memory meanwhile.
    if !share.try_resize(body.len() + decoded_bytes(&ask)) {
        session.count_overload();
        return Err(encode_refusal(Failure::unavailable("the memory of the node for requests is in use")));
    }
    Ok((head, ask))
}

/// Runs the request on the node's own runtime.
async fn run(session: Session, head: Head, ask: Ask, request_share: Share) -> (Vec<u8>, Share) {
    let is_read =
        matches!(ask, Ask::Greet | Ask::Linearize | Ask::Open { .. } | Ask::Read(_) | Ask::Watch { .. });
    let Session { node, caller } = session.clone();
    let answering = async move {
        let _request_share = request_share;
        answer_sender(&node, Sender::Tunnel(&caller), head, &ask).await
    };

    let executor = session.node.executor();
    let answered =
        if is_read { executor.spawn_owned(answering).await } else { executor.spawn(answering).await };
    answered.unwrap_or_else(|_| {
        let why = "the node stopped before it had answered";
        let failure = if is_read { Failure::unavailable(why) } else { Failure::Unknown(why.to_owned()) };
        (encode_refusal(failure), session.share(Part::Pages))
    })
}
