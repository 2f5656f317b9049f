//! Packs records into a chunk.
//!
//! The receiver of a copy waits for each chunk. So the records are encoded by hand as they are read, into the bytes that postcard
//! makes of `WireRecord`.

use std::ops::Range;

use tabularaft_schema::TableId;

use super::chunk::{CopyChunk, FORMAT};
use crate::os::checksummed;
use crate::table::row::RowRef;

/// The most bytes that a record takes in a chunk besides key and value.
const RECORD_OVERHEAD_BYTES: usize = 40;
/// The buffer of a larger chunk grows, since its table may be small.
const RESERVED_BYTES_MAX: usize = 256 << 10;

pub(crate) struct ChunkWriter {
    records: Vec<u8>,
    count: u64,
    /// Where the last key lies in `records`.
    last_key: Range<usize>,
    room_bytes: usize,
    has_more: bool,
}

impl ChunkWriter {
    pub(crate) fn new(bytes_max: usize) -> Self {
        let records = Vec::with_capacity(bytes_max.min(RESERVED_BYTES_MAX));
        Self { records, count: 0, last_key: 0..0, room_bytes: bytes_max, has_more: false }
    }

    /// False if the record is left for the next chunk. The first record always fits.
    #[inline]
    pub(crate) fn push(&mut self, key: &[u8], row: RowRef<'_>) -> bool {
        let bytes = key.len() + row.value().len() + RECORD_OVERHEAD_BYTES;
        if bytes > self.room_bytes && self.count > 0 {
            self.has_more = true;
            return false;
        }
        self.room_bytes = self.room_bytes.saturating_sub(bytes);
        self.count += 1;

        self.put_bytes(key);
        self.last_key = self.records.len() - key.len()..self.records.len();
        self.put_varint(row.version());
        match row.owner() {
            None => self.records.push(0),
            owner => drop(postcard::to_io(&owner, &mut self.records).expect("an owner has only numbers")),
        }
        self.put_bytes(row.value());
        self.put_varint(row.record_version().into());
        true
    }

    /// `after` is the cursor that the records follow.
    pub(crate) fn finish(self, table: TableId, after: Option<&[u8]>) -> CopyChunk {
        let next = self.records.get(self.last_key).filter(|_| self.has_more);
        let bytes = checksummed::seal_with_tail(FORMAT, &(table, after, next, self.count), &self.records);
        CopyChunk { records: self.count, bytes: bytes.into(), next: next.map(<[u8]>::to_vec) }
    }

    #[inline]
    fn put_bytes(&mut self, bytes: &[u8]) {
        self.put_varint(bytes.len() as u64);
        self.records.extend_from_slice(bytes);
    }

    #[inline]
    fn put_varint(&mut self, mut number: u64) {
        while number >= 0x80 {
            self.records.push(number as u8 | 0x80);
            number >>= 7;
        }
        self.records.push(number as u8);
    }
}

#[cfg(test)]
mod tests {
    use proptest::collection::vec;
    use proptest::prelude::*;

    use super::*;
    use crate::Incarnation;
    use crate::copy::chunk::WireChunk;

    proptest! {
        #[test]
        fn a_chunk_has_the_bytes_that_postcard_writes(
            key in vec(any::<u8>(), 0..300),
            value in vec(any::<u8>(), 0..300),
            (number, shift) in (any::<u64>(), 0..64_u32),
            owner: Option<(u64, u64)>,
            bytes_max in 0..3_000_usize,
        ) {
            let owner = owner.map(|(node, start)| Incarnation { node, start });
            let row = RowRef::new(number >> shift, owner, &value).with_record_version((number >> shift) as u32);
            let mut writer = ChunkWriter::new(bytes_max);
            let taken = (0..5).take_while(|_| writer.push(&key, row)).count();
            let chunk = writer.finish(TableId(300), Some(&value));

            let read = WireChunk::read(&chunk.bytes).unwrap();
            prop_assert_eq!(checksummed::seal(FORMAT, &read), chunk.bytes.to_vec());
            prop_assert_eq!((read.after, read.next), (Some(&value[..]), (taken < 5).then_some(&key[..])));
            let records = read.records.iter().map(|record| (record.key, record.row()));
            prop_assert!(taken > 0 && records.eq(vec![(&key[..], row); taken]));
        }
    }
}
