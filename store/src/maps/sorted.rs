//! Sorting many keys that lie scattered in memory.

use super::hashed::STAGED_KEYS;
use super::ordered::leading_number;
use super::table::MemoryTable;
use crate::table::row::RowRef;

/// A key behind eight of its bytes, which decide most comparisons without a read of the key itself.
pub(crate) type SortedKey<'k> = (u64, &'k [u8]);

/// The keys in ascending order, each once.
pub(crate) fn sort_keys<'k>(keys: impl Iterator<Item = &'k [u8]>, count: usize) -> Vec<SortedKey<'k>> {
    let mut sorted = Vec::with_capacity(count);
    sorted.extend(keys.map(|key| (0, key)));
    let first = sorted.first().map_or(&[][..], |(_, key)| key);
    let shared = sorted.iter().fold(first.len(), |shared, (_, key)| {
        first.iter().zip(*key).take(shared).take_while(|(first, other)| first == other).count()
    });
    sorted.iter_mut().for_each(|(number, key)| *number = leading_number(key.split_at(shared).1));
    sorted.sort_unstable();
    sorted.dedup();
    sorted
}

/// The keys, each with its row if the table has one.
pub(crate) fn in_key_order<'a>(
    keys: &[SortedKey<'a>],
    table: &'a MemoryTable,
) -> impl Iterator<Item = (&'a [u8], Option<RowRef<'a>>)> {
    keys.chunks(STAGED_KEYS).flat_map(move |staged| {
        let keys = staged.iter().map(|(_, key)| *key);
        std::hint::black_box(keys.clone().filter_map(<[u8]>::first).fold(0, |all, byte| all ^ byte));
        table.prefetch(keys.clone(), false);
        keys.map(move |key| (key, table.get(key)))
    })
}
