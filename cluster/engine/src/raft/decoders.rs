//! Entry points for the fuzzer into this module.

use bytes::Bytes;
use tabularaft_store::Position;
use tabularaft_store::log::LogEntry;

use super::codec;
use super::message::{RaftAnswer, RaftMessage};
use super::types::EntryPayload;

/// Reads the bytes as a message and as an answer.
pub fn message(bytes: &[u8]) {
    if let Ok(message) = codec::decode::<(u32, RaftMessage)>(bytes) {
        codec::encode(&message).expect("what was decoded can be encoded");
    }
    if let Ok(answer) = codec::decode::<RaftAnswer>(bytes) {
        codec::encode(&answer).expect("what was decoded can be encoded");
    }
}

/// Reads the bytes as a log entry.
pub fn entry(bytes: &[u8]) {
    let entry = LogEntry { position: Position::new(3, 7), payload: Bytes::copy_from_slice(bytes) };
    if let Ok(entry) = codec::from_log(entry)
        && matches!(entry.payload, EntryPayload::Normal(_))
    {
        let (written, _) = codec::to_log(entry).expect("what was read can be written");
        assert_eq!(written.payload, bytes);
    }
}
