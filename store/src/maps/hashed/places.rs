//! The records of one version of a hashed map in key order, without their keys.

use std::ops::{Bound, ControlFlow};
use std::sync::Weak;

use super::iter::Place;
use super::map::{HashedMap, STAGED_KEYS};
use super::stamps::Stamps;
use super::trie::{Branch, Slot};
use crate::maps::record::{read_record, split_key, touch_front};
use crate::maps::sorted::sort_by_keys;
use crate::table::bounds::KeyBounds;
use crate::table::row::RowRef;

/// Where each record of one version lies, in the order of the keys. It keeps no record alive.
pub(crate) struct SortedPlaces {
    places: Box<[Place]>,
    /// These two tell the version: no change of the trie keeps the address of a root that has a weak reference, and each
    /// new cell has a new stamp.
    root: Weak<[Slot]>,
    stamps: Stamps,
}

impl SortedPlaces {
    /// What is sorted, and the result beside it.
    pub(crate) const BYTES_PER_RECORD: usize = size_of::<(u64, (&[u8], Place))>() + size_of::<Place>();

    pub(crate) fn of(set: &HashedMap) -> Self {
        let mut records = set.iter().loading_pages();
        let keys = std::iter::from_fn(|| records.next_placed());
        let sorted = sort_by_keys(keys, set.len(), |(key, _)| key);

        let (root, stamps) = set.version();
        let places = sorted.iter().map(|(_, (_, place))| *place).collect();
        Self { places, root: root.downgrade(), stamps: stamps.clone() }
    }

    /// Lends the records between the bounds until `each` returns `Break`. `None` if `set` is another version, in which
    /// the places mean nothing.
    pub(crate) fn visit(
        &self,
        set: &HashedMap,
        bounds: KeyBounds<'_>,
        reverse: bool,
        each: &mut dyn FnMut(&[u8], RowRef<'_>) -> ControlFlow<()>,
    ) -> Option<()> {
        let (root, stamps) = set.version();
        if !root.is(&self.root) || !stamps.is_same(&self.stamps) {
            return None;
        }

        let places = self.between(root, bounds);
        let _ = match reverse {
            false => places.chunks(STAGED_KEYS).try_for_each(|staged| lend(root, staged.iter(), each)),
            true => places.rchunks(STAGED_KEYS).try_for_each(|staged| lend(root, staged.iter().rev(), each)),
        };
        Some(())
    }

    fn between(&self, root: &Branch, (low, high): KeyBounds<'_>) -> &[Place] {
        let key = |place: &Place| split_key(place.record(root)).0;
        let below = |bound: &[u8]| self.places.partition_point(|place| key(place) < bound);
        let up_to = |bound: &[u8]| self.places.partition_point(|place| key(place) <= bound);

        let start = match low {
            Bound::Unbounded => 0,
            Bound::Included(low) => below(low),
            Bound::Excluded(low) => up_to(low),
        };
        let end = match high {
            Bound::Unbounded => self.places.len(),
            Bound::Included(high) => up_to(high),
            Bound::Excluded(high) => below(high),
        };
        self.places.get(start..end).unwrap_or_default()
    }
}

impl Place {
    #[inline]
    fn record(self, root: &Branch) -> &[u8] {
        root.leaf(self.hash).record_at(self.number as usize)
    }
}

/// Lends the records of up to [`STAGED_KEYS`] places. Each waits for memory twice; in stages, the waits of all overlap.
fn lend<'p>(
    root: &Branch,
    places: impl ExactSizeIterator<Item = &'p Place>,
    each: &mut dyn FnMut(&[u8], RowRef<'_>) -> ControlFlow<()>,
) -> ControlFlow<()> {
    let count = places.len();
    let mut leaves = [None; STAGED_KEYS];
    for (leaf, place) in leaves.iter_mut().zip(places) {
        *leaf = Some((root.leaf(place.hash), place.number as usize));
    }

    let mut records = [&[][..]; STAGED_KEYS];
    for (record, (leaf, number)) in records.iter_mut().zip(leaves.into_iter().flatten()) {
        *record = leaf.record_at(number);
    }
    std::hint::black_box(records.into_iter().map(touch_front).sum::<usize>());

    records.into_iter().take(count).map(read_record).try_for_each(|(key, row)| each(key, row))
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use proptest::prelude::*;

    use super::*;
    use crate::table::bounds::ALL_KEYS;

    fn read(places: &SortedPlaces, set: &HashedMap) -> Option<Vec<(Vec<u8>, u64)>> {
        let mut found = Vec::new();
        places.visit(set, ALL_KEYS, false, &mut |key, row| {
            found.push((key.to_vec(), row.version()));
            ControlFlow::Continue(())
        })?;
        Some(found)
    }

    proptest! {
        #[test]
        fn places_serve_their_own_version_and_give_no_wrong_record_of_another(
            writes in prop::collection::vec((prop::collection::vec(0..3_u8, 0..11), any::<bool>(), 0..3_usize), 1..60),
            hash_mask in prop_oneof![Just(u32::MAX), Just(0xC000_0000)],
        ) {
            let mut forks = vec![(HashedMap::with_hash_mask(hash_mask), BTreeMap::new()); 3];
            let mut orders = Vec::new();
            for (version, (key, puts, fork)) in (0..).zip(writes) {
                let (set, model) = &mut forks[fork];
                if puts {
                    set.insert(&key, RowRef::new(version, None, &[0; 2_000][..key.len() * key.len() * 20]));
                    model.insert(key, version);
                } else if let Some((key, _)) = model.pop_first() {
                    set.remove(&key);
                }

                let expected = Vec::from_iter(model.clone());
                let own = SortedPlaces::of(set);
                prop_assert_eq!(read(&own, set), Some(expected.clone()));
                prop_assert!(orders.iter().filter_map(|other| read(other, set)).all(|found| found == expected));
                orders.push(own);

                if version % 8 == 7 {
                    forks[(fork + 1) % 3] = forks[fork].clone();
                }
            }
        }
    }
}
