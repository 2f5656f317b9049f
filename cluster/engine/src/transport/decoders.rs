//! Entry points for the fuzzer into this module.

use bytes::BytesMut;
use serde::Serialize;
use serde::de::DeserializeOwned;

use super::handshake::hello::Accepted;
use super::handshake::noise::key_pair;
use super::handshake::refusal::CallRefusal;
use super::wire::frame::FrameDecoder;
use super::wire::parts::Incoming;
use super::wire::preamble::{PREAMBLE_BYTES, Preamble};
use super::wire::record::{Opener, Sealer};
use super::{Hello, Refusal};

/// Small limits, so that the fuzzer often exceeds them.
const FRAME_BYTES_MAX: usize = 64;
const MESSAGE_BYTES_MAX: usize = 200;

/// Opens the bytes as records. Then seals them into valid records, and reads the frames and messages in those.
pub fn connection(bytes: &[u8]) {
    let (dialer, listener) = key_pair();
    let _ = Opener::new(listener.clone()).open(&mut BytesMut::from(bytes), &mut BytesMut::new());
    let mut sealed = Vec::new();
    let mut sealer = Sealer::new(dialer);
    bytes.chunks(sealer.capacity()).for_each(|plain| sealer.seal(plain, &mut sealed));
    let mut frames = FrameDecoder::new(FRAME_BYTES_MAX);
    let opened = Opener::new(listener).open(&mut BytesMut::from(sealed.as_slice()), frames.arrived());
    assert!(opened.is_ok(), "what was just sealed opens");
    let mut messages = Incoming::new(MESSAGE_BYTES_MAX);
    while let Ok(Some(frame)) = frames.next() {
        assert!(frame.payload.len() <= FRAME_BYTES_MAX, "a frame keeps to the limit");
        match messages.take(frame) {
            Ok(Some(message)) => {
                assert!(message.payload.len() <= MESSAGE_BYTES_MAX, "a message keeps to the limit")
            }
            Ok(None) => {}
            Err(_) => return,
        }
    }
}

/// Decodes the bytes as each message of the handshake.
pub fn handshake(bytes: &[u8]) {
    if let Some(preamble) = bytes.first_chunk::<PREAMBLE_BYTES>().and_then(|bytes| Preamble::decode(*bytes)) {
        assert_eq!(Preamble::decode(preamble.encode()), Some(preamble));
    }
    again::<Hello>(bytes);
    again::<Accepted>(bytes);
    again::<Refusal>(bytes);
    again::<CallRefusal>(bytes);
}

fn again<T: Serialize + DeserializeOwned + PartialEq + std::fmt::Debug>(bytes: &[u8]) {
    let Ok(value) = postcard::from_bytes::<T>(bytes) else { return };
    let written = postcard::to_stdvec(&value).expect("what was decoded can be encoded");
    assert_eq!(postcard::from_bytes::<T>(&written).ok(), Some(value));
}
