//! One record as pages and cells hold it: the length of the key, the key, and the row.

use crate::table::row::RowRef;

/// A key this long or longer has this as its first byte and its length in the next four bytes.
const LONG_KEY: u8 = u8::MAX;

#[inline]
pub(super) fn record_bytes(key: &[u8], row: RowRef<'_>) -> usize {
    let length_bytes = if key.len() < LONG_KEY.into() { 1 } else { 5 };
    length_bytes + key.len() + row.encoded_bytes()
}

/// Appends a record.
#[inline]
pub(super) fn write_record(out: &mut Vec<u8>, key: &[u8], row: RowRef<'_>) {
    write_key(out, key);
    row.write_to(out);
}

#[inline]
pub(super) fn write_key(out: &mut Vec<u8>, key: &[u8]) {
    with_length(key, |length| out.extend_from_slice(length));
    out.extend_from_slice(key);
}

/// Writes a record into room of exactly its size.
#[inline]
pub(super) fn fill_record(mut room: &mut [u8], key: &[u8], row: RowRef<'_>) {
    let mut put = |bytes: &[u8]| take(&mut room, bytes.len()).copy_from_slice(bytes);
    let (header, header_bytes) = row.header();
    with_length(key, &mut put);
    [key, header.split_at(header_bytes).0, row.value()].into_iter().for_each(put);
}

#[inline]
fn with_length(key: &[u8], mut put: impl FnMut(&[u8])) {
    match u8::try_from(key.len()) {
        Ok(length) if length < LONG_KEY => put(&[length]),
        _ => {
            put(&[LONG_KEY]);
            put(&small(key.len()).to_le_bytes());
        }
    }
}

/// Cuts the first items off.
#[inline]
pub(super) fn take<'a, T>(room: &mut &'a mut [T], count: usize) -> &'a mut [T] {
    room.split_off_mut(..count).expect("the room was counted before")
}

/// The key and the encoded row of a record.
#[inline]
pub(super) fn split_key(record: &[u8]) -> (&[u8], &[u8]) {
    let split = || {
        let (&length, rest) = record.split_first()?;
        if length < LONG_KEY {
            return rest.split_at_checked(length.into());
        }
        let (length, rest) = rest.split_first_chunk::<4>()?;
        rest.split_at_checked(u32::from_le_bytes(*length) as usize)
    };
    split().expect("records begin with their keys")
}

/// The key and the row of a record that [`write_record`] has written.
#[inline(always)]
pub(super) fn read_record(record: &[u8]) -> (&[u8], RowRef<'_>) {
    let (key, row) = split_key(record);
    (key, RowRef::from_bytes(row).expect("records end with encoded rows"))
}

/// Loads each cache line of the bytes. Safe Rust has no prefetch, but loads that nothing waits for have the same effect.
#[inline]
pub(super) fn touch(bytes: &[u8]) -> usize {
    const CACHE_LINE_BYTES: usize = 64;
    bytes.iter().step_by(CACHE_LINE_BYTES).chain(bytes.last()).map(|byte| usize::from(*byte)).sum()
}

/// As [`touch`] for the first 192 bytes, without a loop.
#[inline]
pub(super) fn touch_front(bytes: &[u8]) -> usize {
    let last = bytes.len().saturating_sub(1);
    [0, 64, 128, 191].into_iter().map(|at| bytes.get(last.min(at)).map_or(0, |byte| usize::from(*byte))).sum()
}

pub(super) fn small(number: usize) -> u32 {
    u32::try_from(number).expect("records are limited to far less than 4 GiB")
}
