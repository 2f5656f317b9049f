//! The entries of one index. Those of one record cost the size of its key plus that of its values.

use super::shared_keys::SharedKeys;
use crate::maps::OrderedMap;
use crate::table::row::RowRef;

/// A longer storage key is held once and shared by its entries, each of which then costs about this many bytes.
const PACKED_KEY_BYTES_MAX: usize = 128;

/// A clone shares all memory.
#[derive(Debug, Clone, Default)]
pub(crate) struct EntrySet {
    /// The entries of short keys: value and storage key in one piece, with empty rows.
    pub(super) packed: OrderedMap,
    /// `None` until the first long key comes.
    pub(super) shared: Option<Box<SharedKeys>>,
}

pub(super) fn is_packed(storage_key: &[u8]) -> bool {
    storage_key.len() <= PACKED_KEY_BYTES_MAX
}

impl EntrySet {
    /// `scratch` saves an allocation.
    pub(super) fn insert(&mut self, value: &[u8], storage_key: &[u8], scratch: &mut Vec<u8>) {
        if is_packed(storage_key) {
            self.packed.insert(joined(scratch, value, storage_key), RowRef::EMPTY);
        } else {
            self.shared.get_or_insert_default().insert(value, storage_key);
        }
    }

    pub(super) fn remove(&mut self, value: &[u8], storage_key: &[u8], scratch: &mut Vec<u8>) {
        if is_packed(storage_key) {
            self.packed.remove(joined(scratch, value, storage_key));
        } else if let Some(shared) = &mut self.shared {
            shared.remove(value, storage_key);
        }
    }

    pub(super) fn len(&self) -> usize {
        self.packed.len() + self.shared.as_ref().map_or(0, |shared| shared.len())
    }

    pub(super) fn heap_bytes(&self) -> usize {
        self.packed.heap_bytes() + self.shared.as_ref().map_or(0, |shared| shared.heap_bytes())
    }

    fn shared_entries(&self) -> impl Iterator<Item = (&[u8], &[u8])> {
        self.shared.iter().flat_map(|shared| shared.iter())
    }
}

pub(super) fn joined<'a>(entry: &'a mut Vec<u8>, value: &[u8], storage_key: &[u8]) -> &'a [u8] {
    entry.clear();
    entry.extend_from_slice(value);
    entry.extend_from_slice(storage_key);
    entry
}

/// How the entries have changed while an index was being built. No entry is both added and removed.
#[derive(Default)]
pub(crate) struct EntryChanges {
    added: EntrySet,
    removed: EntrySet,
}

impl EntryChanges {
    pub(super) fn insert(&mut self, value: &[u8], storage_key: &[u8], scratch: &mut Vec<u8>) {
        self.removed.remove(value, storage_key, scratch);
        self.added.insert(value, storage_key, scratch);
    }

    pub(super) fn remove(&mut self, value: &[u8], storage_key: &[u8], scratch: &mut Vec<u8>) {
        self.added.remove(value, storage_key, scratch);
        self.removed.insert(value, storage_key, scratch);
    }

    pub(super) fn len(&self) -> usize {
        self.added.len() + self.removed.len()
    }

    pub(super) fn apply_to(self, entries: &mut EntrySet) {
        self.removed.packed.iter().for_each(|(entry, _)| drop(entries.packed.remove(entry)));
        self.added.packed.iter().for_each(|(entry, row)| drop(entries.packed.insert(entry, row)));
        self.removed.shared_entries().for_each(|(value, key)| entries.remove(value, key, &mut Vec::new()));
        self.added.shared_entries().for_each(|(value, key)| entries.insert(value, key, &mut Vec::new()));
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;
    use std::ops::Bound;

    use proptest::prelude::*;
    use tabularaft_schema::FieldType;

    use super::*;
    use crate::indexes::{IndexBounds, IndexEntries};

    #[test]
    fn the_entries_of_a_record_cost_its_key_once_and_give_it_back() {
        let (mut entries, key, scratch) = (EntrySet::default(), vec![7; 64_000], &mut Vec::new());
        (0..1_000_u64).for_each(|item| entries.insert(&item.to_be_bytes(), &key, scratch));
        assert!((64_000..300_000).contains(&entries.heap_bytes()), "{}", entries.heap_bytes());
        (0..1_000_u64).for_each(|item| entries.remove(&item.to_be_bytes(), &key, scratch));
        assert_eq!((entries.len(), entries.heap_bytes()), (0, EntrySet::default().heap_bytes()));
    }

    /// Few values, and keys on both sides of the limit that are prefixes of each other.
    fn entry() -> impl Strategy<Value = (Vec<u8>, Vec<u8>)> {
        let lengths = prop::sample::select(vec![1, PACKED_KEY_BYTES_MAX, PACKED_KEY_BYTES_MAX + 1, 300]);
        (0..3_u64, 0..2_u8, lengths)
            .prop_map(|(value, byte, len)| (value.to_be_bytes().into(), vec![byte; len]))
    }

    fn bound() -> impl Strategy<Value = Bound<Vec<u8>>> {
        let bytes = || {
            (entry(), prop::sample::select(vec![3, 8, 9, 400]))
                .prop_map(|((value, key), len)| value.into_iter().chain(key).take(len).collect::<Vec<u8>>())
        };
        prop_oneof![
            Just(Bound::Unbounded),
            bytes().prop_map(Bound::Included),
            bytes().prop_map(Bound::Excluded)
        ]
    }

    proptest! {
        #[test]
        fn short_and_long_keys_read_as_one_ordered_set(
            before in prop::collection::vec(entry(), 0..20),
            changes in prop::collection::vec((any::<bool>(), entry()), 0..30),
            (low, high, reverse) in (bound(), bound(), any::<bool>()),
        ) {
            let (mut entries, mut since, scratch) = (EntrySet::default(), EntryChanges::default(), &mut Vec::new());
            before.iter().for_each(|(value, key)| entries.insert(value, key, scratch));
            let mut model: BTreeSet<_> = before.into_iter().collect();
            for (inserts, (value, key)) in changes {
                if inserts {
                    since.insert(&value, &key, scratch);
                    model.insert((value, key));
                } else {
                    since.remove(&value, &key, scratch);
                    model.remove(&(value, key));
                }
            }
            since.apply_to(&mut entries);
            prop_assert_eq!(entries.len(), model.len());

            let bounds = IndexBounds { low, high };
            let read = IndexEntries::new(Some((&entries, &FieldType::U64)), &bounds, reverse);
            let mut read: Vec<_> = read.map(|entry| (entry.value().to_vec(), entry.storage_key().to_vec())).collect();
            if reverse {
                read.reverse();
            }
            model.retain(|(value, key)| bounds.contain(&[&value[..], key].concat()));
            prop_assert_eq!(read, model.into_iter().collect::<Vec<_>>());
        }
    }
}
