//! Encodes the messages between nodes and clients.

use serde::Serialize;

/// A message about one small write fits, so that its buffer does not grow in steps.
pub(crate) const USUAL_MESSAGE_BYTES: usize = 512;

/// As `postcard::to_stdvec`, for a value that is sent and then dropped.
pub fn encode_message(message: &impl Serialize) -> Result<Vec<u8>, postcard::Error> {
    postcard::to_io(message, Vec::with_capacity(USUAL_MESSAGE_BYTES))
}
