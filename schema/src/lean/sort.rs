//! Stable sorts that share one compiled sort: that of the items' places.
#![expect(clippy::indexing_slicing, reason = "each place is below the number of items")]

use std::cmp::Ordering;

/// The stable sorts of a slice, at the cost of an allocation, and of an indirect call for each comparison.
pub trait LeanSort<T> {
    /// As `sort_by`.
    fn lean_sort_by(&mut self, compare: impl FnMut(&T, &T) -> Ordering);

    /// As `sort`.
    fn lean_sort(&mut self)
    where
        T: Ord,
    {
        self.lean_sort_by(T::cmp);
    }

    /// As `sort_by_key`.
    fn lean_sort_by_key<K: Ord>(&mut self, mut key: impl FnMut(&T) -> K) {
        self.lean_sort_by(|left, right| key(left).cmp(&key(right)));
    }

    /// As `sort_by_cached_key`.
    fn lean_sort_by_cached_key<K: Ord>(&mut self, key: impl FnMut(&T) -> K);
}

impl<T> LeanSort<T> for [T] {
    fn lean_sort_by(&mut self, mut compare: impl FnMut(&T, &T) -> Ordering) {
        let sources = sorted_places(self.len(), &mut |left, right| compare(&self[left], &self[right]));
        rearrange(self, sources);
    }

    fn lean_sort_by_cached_key<K: Ord>(&mut self, key: impl FnMut(&T) -> K) {
        if self.len() < 2 {
            return;
        }

        let keys: Vec<K> = self.iter().map(key).collect();
        let sources = sorted_places(keys.len(), &mut |left, right| keys[left].cmp(&keys[right]));
        rearrange(self, sources);
    }
}

fn sorted_places(count: usize, compare: &mut dyn FnMut(usize, usize) -> Ordering) -> Vec<usize> {
    let mut places: Vec<usize> = (0..count).collect();
    places.sort_by(|left, right| compare(*left, *right));
    places
}

/// Moves the item at `sources[place]` to `place`, one cycle of the permutation after the other.
fn rearrange<T>(items: &mut [T], mut sources: Vec<usize>) {
    for start in 0..items.len() {
        let mut place = start;
        loop {
            // A finished place becomes its own source, so that no cycle is followed twice.
            let source = std::mem::replace(&mut sources[place], place);
            if source == start {
                break;
            }
            items.swap(place, source);
            place = source;
        }
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn each_sort_equals_the_standard_one(pairs in prop::collection::vec((0..9_u8, any::<u8>()), 0..80)) {
            let mut expected = pairs.clone();
            expected.sort_by_key(|pair| pair.0);

            let mut sorted = pairs.clone();
            sorted.lean_sort_by_key(|pair| pair.0);
            prop_assert_eq!(&sorted, &expected);

            let mut sorted = pairs;
            sorted.lean_sort_by_cached_key(|pair| pair.0);
            prop_assert_eq!(&sorted, &expected);

            expected.sort();
            sorted.lean_sort();
            prop_assert_eq!(sorted, expected);
        }
    }
}
