//! Counts the requests of an administrative client against the node's budget while they arrive.

use std::sync::Arc;

use super::session::Session;
use crate::base::budget::{Budget, Part, Share};
use crate::transport::Closed;
use crate::transport::wire::frame::{Frame, FrameKind};
use crate::transport::wire::reader::FrameReader;

/// More than a leader takes as one write. A larger request is cut a little beyond this size, so that its session can refuse it.
pub const ADMIN_REQUEST_BYTES_MAX: usize = 20 << 20;

pub(super) struct Metered {
    budget: Arc<Budget>,
    /// For the request that arrives in parts.
    share: Share,
    /// The most bytes of it that are kept.
    limit: usize,
    /// Its id, and its bytes so far.
    unfinished: Option<(u64, usize)>,
}

impl Metered {
    pub(super) fn new(budget: &Arc<Budget>) -> Self {
        Self { budget: Arc::clone(budget), share: budget.share(Part::Bodies), limit: 0, unfinished: None }
    }

    pub(super) async fn next(
        &mut self,
        reader: &mut FrameReader,
        session: &mut dyn Session,
    ) -> Result<Frame, Closed> {
        let mut frame = self.share.unless_stalled(reader.next()).await.ok_or(Closed::Here)??;
        if frame.kind == FrameKind::Part {
            if self.unfinished.is_none() {
                self.limit =
                    if session.may_be_large(&frame.payload) { usize::MAX } else { ADMIN_REQUEST_BYTES_MAX };
            }
            // The size is not announced.
            self.share.wait_for(self.limit).await;
            let (_, bytes) = self.unfinished.get_or_insert((frame.id, 0));
            if *bytes > self.limit {
                frame.payload.clear();
            }
            *bytes += frame.payload.len();
        }
        Ok(frame)
    }

    /// The share of a whole request.
    pub(super) async fn share_of(&mut self, request: &Frame) -> Share {
        let mut share = self.budget.share(Part::Bodies);
        if self.unfinished.is_none() {
            share.wait_for(request.payload.len()).await;
            return share;
        }
        if self.unfinished.take_if(|(id, _)| *id == request.id).is_some() {
            std::mem::swap(&mut share, &mut self.share);
        }
        // A small request between the parts of a large one must not wait for the share of that one.
        share.try_resize(request.payload.len());
        share
    }
}
