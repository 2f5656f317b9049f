//! Sorting many keys that lie scattered in memory.

use super::hashed::{HashedMap, STAGED_KEYS};
use super::ordered::leading_number;
use super::record::{read_record, split_key, touch_front};
use crate::table::row::RowRef;

/// A key behind eight of its bytes, which decide most comparisons without a read of the key itself.
pub(crate) type SortedKey<'k> = (u64, &'k [u8]);

/// The keys in ascending order, each once.
pub(crate) fn sort_keys<'k>(keys: impl Iterator<Item = &'k [u8]>, count: usize) -> Vec<SortedKey<'k>> {
    let mut sorted = sort_by_keys(keys, count, |key| key);
    sorted.dedup();
    sorted
}

/// The items in the order of their keys, each behind eight bytes of its key.
pub(crate) fn sort_by_keys<'k, T>(
    items: impl Iterator<Item = T>,
    count: usize,
    key_of: impl Fn(&T) -> &'k [u8],
) -> Vec<(u64, T)> {
    let mut sorted = Vec::with_capacity(count);
    sorted.extend(items.map(|item| (0, item)));

    let first = sorted.first().map_or(&[][..], |(_, item)| key_of(item));
    let shared = sorted.iter().try_fold(first.len(), |shared, (_, item)| {
        let same = first.iter().zip(key_of(item)).take(shared).take_while(|(first, other)| first == other);
        Some(same.count()).filter(|shared| *shared > 0)
    });
    for (number, item) in &mut sorted {
        *number = leading_number(key_of(item).split_at(shared.unwrap_or(0)).1);
    }

    sorted.sort_unstable_by_key(|(number, _)| *number);
    for alike in sorted.chunk_by_mut(|left, right| left.0 == right.0) {
        alike.sort_unstable_by_key(|(_, item)| key_of(item));
    }
    sorted
}

/// Calls `read` with all records of a set in key order.
pub(super) fn read_sorted<'a, T>(
    set: &'a HashedMap,
    read: impl FnOnce(&mut dyn Iterator<Item = (&'a [u8], RowRef<'a>)>) -> T,
) -> T {
    let mut all = set.iter().loading_pages();
    let sorted =
        sort_by_keys(std::iter::from_fn(|| all.next_record()), set.len(), |record| split_key(record).0);

    let staged = sorted.chunks(STAGED_KEYS).flat_map(|staged| {
        std::hint::black_box(staged.iter().map(|(_, record)| touch_front(record)).sum::<usize>());
        staged
    });
    read(&mut staged.map(|(_, record)| read_record(record)))
}
