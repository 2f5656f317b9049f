//! How much goes into one transaction, or into one call to another broker.

use crate::store::messages::Write;
use crate::store::tables::InFlight;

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
    length_within(sizes, CHUNK_BYTES)
}

/// As [`chunk_length`], for a smaller chunk.
pub(crate) fn length_within(sizes: impl Iterator<Item = usize>, bytes_max: usize) -> usize {
    let bytes_before = sizes.scan(0, |sum, bytes| Some(std::mem::replace(sum, *sum + bytes)));
    bytes_before.take_while(|bytes| *bytes < bytes_max).take(CHUNK_RECORDS).count()
}

/// As [`chunks`], but the writes of one message stay together if they fit one chunk. Apart, a failure would repeat it.
pub(crate) fn transactions(mut writes: &[Write]) -> Vec<&[Write]> {
    let ends_message = |write: &Write| {
        matches!(
            write,
            Write::Dequeue(_) | Write::Untrack(_) | Write::Track(InFlight { is_incoming: true, .. })
        )
    };
    let mut transactions = Vec::new();
    while !writes.is_empty() {
        let fitting = chunk_length(writes.iter().map(bytes_of));
        let last = writes.get(..=fitting).and_then(|writes| writes.iter().rposition(ends_message));
        transactions.extend(writes.split_off(..last.map_or(fitting, |last| last + 1)));
    }
    transactions
}

/// The bytes that a client chooses, in key and record.
fn bytes_of(write: &Write) -> usize {
    let filter =
        |pattern: &str, group: &Option<String>| pattern.len() + group.as_ref().map_or(0, String::len);
    match write {
        Write::Subscribe(row) => {
            2 * filter(&row.pattern, &row.group)
                + row.client.len()
                + row.replay_from.as_ref().map_or(0, String::len)
        }
        Write::Unsubscribe((pattern, _, group)) => filter(pattern, group),
        Write::Enqueue { delivery, .. } => delivery.bytes(),
        Write::Track(packet) => packet.delivery.as_ref().map_or(0, |delivery| delivery.len()),
        Write::Dequeue(_) | Write::Untrack(_) => 0,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_transaction_ends_between_two_messages_unless_one_alone_is_too_large() {
        let lengths = |writes: &str| {
            let write = |kind| {
                let delivery = (kind == 'm').then(|| vec![0; CHUNK_BYTES / 2].into());
                Write::Track(InFlight { session: 0, is_incoming: kind == '.', id: 1, order: 0, delivery })
            };
            transactions(&writes.chars().map(write).collect::<Vec<_>>())
                .iter()
                .map(|writes| writes.len())
                .collect::<Vec<_>>()
        };
        assert_eq!(lengths("m.m"), [3]);
        assert_eq!(lengths("mm.m."), [3, 2]);
        assert_eq!(lengths("m.mm."), [2, 3]);
        assert_eq!(lengths("mmm."), [2, 2]);
    }
}
