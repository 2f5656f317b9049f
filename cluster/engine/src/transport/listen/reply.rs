//! The one reply to one request.

use std::mem;
use std::sync::Arc;

use bytes::Bytes;

use crate::base::budget::Share;
use crate::base::encoding::encode_message;
use crate::base::logging;
use crate::transport::handshake::refusal::CallRefusal;
use crate::transport::wire::frame::{Frame, FrameKind};
use crate::transport::wire::outbox::{Order, Outbox, Parked};

/// The way back to the caller of one request. It may be moved anywhere and used at any time, in any order.
///
/// Dropping it unused sends [`CallRefusal::NoAnswer`], so no caller waits for ever.
#[must_use = "dropping a reply tells the caller that there is no answer"]
pub struct Reply {
    /// `None` once the reply was given.
    outbox: Option<Arc<Outbox>>,
    id: u64,
    /// The size of the request, which counts as kept until it is answered.
    request_bytes: usize,
    message_bytes_max: usize,
    /// What the request of a client holds of the budget.
    pub(super) share: Option<Share>,
    parked: Option<Parked>,
}

impl Reply {
    /// The way back to the caller of a request of `request_bytes` bytes.
    pub(crate) fn new(outbox: Arc<Outbox>, id: u64, request_bytes: usize, message_bytes_max: usize) -> Self {
        outbox.asked(request_bytes);
        Self { outbox: Some(outbox), id, request_bytes, message_bytes_max, share: None, parked: None }
    }

    /// The request may wait for a long time, so it does not count against the connection's limit on unanswered requests.
    pub fn park(&mut self) {
        self.parked = self.outbox.as_ref().map(Outbox::park);
    }

    /// Answers the request. Never blocks; when the connection has ended, the reply is dropped.
    ///
    /// A payload larger than a message may be is replaced by [`CallRefusal::ReplyTooLarge`].
    pub fn send(mut self, payload: Bytes) {
        if payload.len() > self.message_bytes_max {
            let bytes = payload.len() as u64;
            self.push_refusal(&CallRefusal::ReplyTooLarge { bytes, limit: self.message_bytes_max as u64 });
        } else {
            self.push(FrameKind::Reply, payload);
        }
    }

    /// As [`Self::send`], for an answer that is encoded with postcard.
    pub fn send_encoded(self, answer: &impl serde::Serialize) {
        match encode_message(answer) {
            Ok(bytes) => self.send(bytes.into()),
            Err(error) => logging::error!(%error, "an answer cannot be encoded"),
        }
    }

    /// How many bytes wait to be written on its connection.
    pub fn queued_bytes(&self) -> usize {
        self.outbox.as_ref().map_or(0, |outbox| outbox.queued_bytes())
    }

    fn push_refusal(&mut self, refusal: &CallRefusal) {
        let payload = postcard::to_stdvec(refusal).unwrap_or_default();
        self.push(FrameKind::NoReply, payload.into());
    }

    fn push(&mut self, kind: FrameKind, payload: Bytes) {
        if let Some(outbox) = mem::take(&mut self.outbox) {
            // If the connection has ended, the caller's request has already failed with an unknown outcome.
            let _ = outbox.push(Frame { kind, id: self.id, payload }, Order::Any);
            outbox.released(self.request_bytes);
        }
    }
}

impl Drop for Reply {
    fn drop(&mut self) {
        if self.outbox.is_some() {
            self.push_refusal(&CallRefusal::NoAnswer);
        }
    }
}
