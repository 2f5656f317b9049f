//! Messages that are larger than a frame: cut into parts by the sender, put together by the receiver.
//!
//! ```text
//! unsafe: one frame of 40 MB      -> whatever is sent after it waits until it is through
//! safe:   Part, Part, …, Request  -> small messages travel between the parts
//! ```
//!
//! In each direction of a connection only one message at a time is sent in parts, so the receiver keeps at most
//! one unfinished message. The size of a message is not announced: the receiver expects that of the previous one,
//! since a buffer that grows is copied.

use super::frame::{FRAME_BYTES_MAX, Frame, FrameKind};
use crate::transport::Closed;

/// The most that is reserved for parts that have not arrived.
const EXPECTED_BYTES_MAX: usize = 16 << 20;

/// Cuts the next frame off a message that is on its way out. Also returns whether it is the last one.
pub(crate) fn next_frame(message: &mut Frame) -> (Frame, bool) {
    if message.payload.len() <= FRAME_BYTES_MAX {
        return (Frame { payload: std::mem::take(&mut message.payload), ..*message }, true);
    }
    let payload = message.payload.split_to(FRAME_BYTES_MAX);
    (Frame { kind: FrameKind::Part, id: message.id, payload }, false)
}

/// Puts the parts of messages together as they arrive.
#[derive(Debug)]
pub(crate) struct Incoming {
    /// The message of which parts have arrived, but not the last one.
    unfinished: Option<(u64, Vec<u8>)>,
    /// The size of the last message that came in parts.
    previous_bytes: usize,
    message_bytes_max: usize,
}

impl Incoming {
    pub(crate) fn new(message_bytes_max: usize) -> Self {
        Self { unfinished: None, previous_bytes: 0, message_bytes_max }
    }

    /// Takes the next frame; returns a whole message, or any frame that belongs to none.
    ///
    /// # Errors
    ///
    /// A message above the limit, which its sender should have refused, and parts of two messages at once.
    pub(crate) fn take(&mut self, frame: Frame) -> Result<Option<Frame>, Closed> {
        let arrived =
            self.unfinished.as_ref().filter(|(id, _)| *id == frame.id).map(|(_, arrived)| arrived.len());
        let is_message = matches!(frame.kind, FrameKind::Part | FrameKind::Request | FrameKind::Reply);
        let bytes = arrived.unwrap_or_default() + frame.payload.len();
        if is_message && bytes > self.message_bytes_max {
            return Err(Closed::MessageTooLarge { limit: self.message_bytes_max as u64 });
        }
        match (&mut self.unfinished, frame.kind) {
            (Some((id, arrived)), FrameKind::Part) if *id == frame.id => {
                arrived.extend_from_slice(&frame.payload);
                Ok(None)
            }
            (Some(_), FrameKind::Part) => Err(Closed::Damaged { what: "parts of two messages at once" }),
            (None, FrameKind::Part) => {
                let mut arrived =
                    Vec::with_capacity(self.previous_bytes.min(EXPECTED_BYTES_MAX) + FRAME_BYTES_MAX);
                arrived.extend_from_slice(&frame.payload);
                self.unfinished = Some((frame.id, arrived));
                Ok(None)
            }
            (Some((id, _)), FrameKind::Request | FrameKind::Reply) if *id == frame.id => {
                let (id, mut arrived) = self.unfinished.take().expect("it was just looked at");
                arrived.extend_from_slice(&frame.payload);
                // Limits count the length of a message, so it must not hold much more.
                arrived.shrink_to(2 * bytes);
                self.previous_bytes = bytes;
                Ok(Some(Frame { kind: frame.kind, id, payload: arrived.into() }))
            }
            _ => Ok(Some(frame)),
        }
    }
}
