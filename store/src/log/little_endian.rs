//! Little-endian fields at known places: reading that cannot run past the end.

use crate::entry::position::Position;

pub(super) fn u16_at(bytes: &[u8], at: usize) -> Option<u16> {
    Some(u16::from_le_bytes(*bytes.get(at..)?.first_chunk()?))
}

pub(super) fn u32_at(bytes: &[u8], at: usize) -> Option<u32> {
    Some(u32::from_le_bytes(*bytes.get(at..)?.first_chunk()?))
}

pub(super) fn u64_at(bytes: &[u8], at: usize) -> Option<u64> {
    Some(u64::from_le_bytes(*bytes.get(at..)?.first_chunk()?))
}

pub(super) fn position_at(bytes: &[u8], at: usize) -> Option<Position> {
    Some(Position { term: u64_at(bytes, at)?, index: u64_at(bytes, at.checked_add(8)?)? })
}

/// The next multiple of 8.
pub(super) const fn align(bytes: usize) -> usize {
    bytes.next_multiple_of(8)
}
