//! Converts between openraft's entries and the bytes that the log stores.
//!
//! Persistent: add, never change or reuse a tag. A batch of effects is stored as it is, so that it is encoded once, by
//! the sequencer; its first byte is a format version far below the tags used here.

use std::io;

use bytes::Bytes;
use serde::Serialize;
use serde::de::DeserializeOwned;
use tabularaft_store::log::{Durability, LogEntry};
use tabularaft_store::{Position, batch_needs_sync};

use super::types::{Entry, EntryPayload, Payload, Vote, log_id, position};
use super::wire;
use crate::base::encoding::encode_message;

const TAG_BLANK: u8 = 0xF0;
const TAG_MEMBERSHIP: u8 = 0xF1;

pub(crate) fn to_log(entry: Entry) -> io::Result<(LogEntry, Durability)> {
    let position = position(&entry.log_id);
    let (payload, durability) = match entry.payload {
        EntryPayload::Normal(Payload(bytes)) => {
            let durability = if batch_needs_sync(&bytes) { Durability::Synced } else { Durability::Written };
            (bytes, durability)
        }
        EntryPayload::Blank => (Bytes::from_static(&[TAG_BLANK]), Durability::Synced),
        EntryPayload::Membership(membership) => {
            let bytes = postcard::to_io(&wire::Membership(membership), vec![TAG_MEMBERSHIP])
                .map_err(io::Error::other)?;
            (Bytes::from(bytes), Durability::Synced)
        }
    };
    Ok((LogEntry { position, payload }, durability))
}

pub(crate) fn from_log(entry: LogEntry) -> io::Result<Entry> {
    let payload = match entry.payload.split_first() {
        Some((&TAG_BLANK, _)) => EntryPayload::Blank,
        Some((&TAG_MEMBERSHIP, rest)) => match decode(rest) {
            Ok(wire::Membership(membership)) => EntryPayload::Membership(membership),
            Err(error) => return Err(damaged(entry.position, &error.to_string())),
        },
        Some(_) => EntryPayload::Normal(Payload(entry.payload)),
        None => return Err(damaged(entry.position, "it is empty")),
    };
    Ok(Entry { log_id: log_id(entry.position), payload })
}

/// A vote as the log stores it.
pub(super) fn encode_vote(vote: Vote) -> io::Result<Bytes> {
    encode(&wire::Vote::from(vote)).map(Bytes::from)
}

pub(crate) fn encode<T: Serialize>(value: &T) -> io::Result<Vec<u8>> {
    encode_message(value).map_err(io::Error::other)
}

pub(crate) fn decode<T: DeserializeOwned>(bytes: &[u8]) -> io::Result<T> {
    postcard::from_bytes(bytes).map_err(|error| io::Error::new(io::ErrorKind::InvalidData, error))
}

fn damaged(position: Position, why: &str) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, format!("log entry {position} cannot be read: {why}"))
}
