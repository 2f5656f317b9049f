//! Marks: keys of locks that name no record, but a scan or a turn.
//!
//! Wire format. The leader answers a mark with the last version that it has decided, so that the holder can wait for a view that
//! is current.

use std::ops::Bound;

use bytes::Bytes;
use tabularaft_schema::TableId;

use super::row_lock_table::RecordKey;
use crate::write::guard::Space;

/// Locks are advisory, so a record whose key begins with this prefix only goes without a lock.
const PREFIX: &[u8] = b"\xff\xff\0tabularaft\0";

/// The holder of this lock has the table's [turn](super::turns).
pub fn turn(table: TableId) -> RecordKey {
    (table, Bytes::from_static(PREFIX))
}

/// The lock for the scans that begin at this place, such as the head of a queue.
pub fn scan(table: TableId, space: &Space, origin: &Bound<Bytes>) -> RecordKey {
    let place = postcard::to_stdvec(&(space, origin)).expect("its sequences have a known length");
    (table, [PREFIX, &crc32c::crc32c(&place).to_be_bytes()].concat().into())
}

pub fn is_mark((_, key): &RecordKey) -> bool {
    key.starts_with(PREFIX)
}

pub(super) fn is_turn((_, key): &RecordKey) -> bool {
    key == PREFIX
}

/// What a grant holds in the place of a record.
pub(super) fn content(last_version: u64) -> Bytes {
    Bytes::copy_from_slice(&last_version.to_be_bytes())
}

pub(super) fn last_version(content: &[u8]) -> Option<u64> {
    content.try_into().ok().map(u64::from_be_bytes)
}
