//! Sorting index entries in memory.

use crate::maps::leading_number;

/// Entries side by side in one allocation. An entry is an encoded value followed by a storage key.
#[derive(Default)]
pub(crate) struct SortBuffer {
    bytes: Vec<u8>,
    places: Vec<Place>,
}

/// The place of an entry in the bytes.
#[derive(Clone, Copy)]
struct Place {
    /// Eight bytes of the entry after those that all entries share: most comparisons need no more.
    head: u64,
    start: usize,
    end: usize,
}

impl SortBuffer {
    pub(crate) fn push(&mut self, value: &[u8], storage_key: &[u8]) {
        let start = self.bytes.len();
        self.bytes.extend_from_slice(value);
        self.bytes.extend_from_slice(storage_key);
        self.places.push(Place { head: 0, start, end: self.bytes.len() });
    }

    /// The memory that the entries take.
    pub(crate) fn bytes(&self) -> usize {
        self.bytes.len() + size_of_val(self.places.as_slice())
    }

    pub(crate) fn sort(&mut self) {
        let shared_bytes = self.shared_prefix_bytes();
        let bytes = &self.bytes;

        for place in &mut self.places {
            place.head = leading_number(bytes.get(place.start + shared_bytes..place.end).unwrap_or_default());
        }
        self.places.sort_unstable_by(|a, b| a.head.cmp(&b.head).then_with(|| a.of(bytes).cmp(b.of(bytes))));
    }

    /// The entries as they were pushed, or ascending after [`sort`](Self::sort).
    pub(crate) fn entries(&self) -> impl Iterator<Item = &[u8]> {
        self.places.iter().map(|place| place.of(&self.bytes))
    }

    /// Removes the entries, and keeps the allocations.
    pub(crate) fn clear(&mut self) {
        self.bytes.clear();
        self.places.clear();
    }

    fn shared_prefix_bytes(&self) -> usize {
        let first = self.entries().next().unwrap_or_default();

        self.entries().fold(first.len(), |shared_bytes, entry| {
            first.iter().zip(entry).take(shared_bytes).take_while(|(a, b)| a == b).count()
        })
    }
}

impl Place {
    fn of<'b>(&self, bytes: &'b [u8]) -> &'b [u8] {
        bytes.get(self.start..self.end).unwrap_or_default()
    }
}
