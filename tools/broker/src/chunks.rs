//! How much goes into one transaction, or into one call to another broker.

/// A chunk ends with the item that reaches this size.
pub(crate) const CHUNK_BYTES: usize = 1 << 20;
pub(crate) const CHUNK_RECORDS: usize = 4_096;

/// Splits items into the parts that fit one transaction each.
pub(crate) fn chunks<T>(mut items: &[T], bytes_of: fn(&T) -> usize) -> Vec<&[T]> {
    let mut chunks = Vec::new();
    while !items.is_empty() {
        let (chunk, rest) = items.split_at(chunk_length(items.iter().map(bytes_of)));
        chunks.push(chunk);
        items = rest;
    }
    chunks
}

/// How many items of these sizes the first chunk has.
pub(crate) fn chunk_length(sizes: impl Iterator<Item = usize>) -> usize {
    let bytes_before = sizes.scan(0, |sum, bytes| Some(std::mem::replace(sum, *sum + bytes)));
    bytes_before.take_while(|bytes| *bytes < CHUNK_BYTES).take(CHUNK_RECORDS).count()
}
