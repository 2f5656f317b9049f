//! Collects into an ordered map or set without compiling a sort.

use std::collections::{BTreeMap, BTreeSet};

use litemap::LiteMap;

/// Adds [`lean_collect`](Self::lean_collect) to iterators.
pub trait LeanCollect: Iterator + Sized {
    /// As `collect`, by inserting one item after the other. Of equal keys, the last value stays.
    fn lean_collect<C: OrderedCollection<Self::Item>>(self) -> C {
        let mut collection = C::default();
        for item in self {
            collection.add(item);
        }
        collection
    }
}

impl<I: Iterator> LeanCollect for I {}

/// What [`LeanCollect`] can fill.
pub trait OrderedCollection<Item>: Default {
    /// Inserts an item.
    fn add(&mut self, item: Item);
}

impl<T: Ord> OrderedCollection<T> for BTreeSet<T> {
    fn add(&mut self, item: T) {
        self.insert(item);
    }
}

impl<K: Ord, V> OrderedCollection<(K, V)> for BTreeMap<K, V> {
    fn add(&mut self, (key, value): (K, V)) {
        self.insert(key, value);
    }
}

impl<K: Ord, V> OrderedCollection<(K, V)> for LiteMap<K, V> {
    fn add(&mut self, (key, value): (K, V)) {
        self.insert(key, value);
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn each_collection_equals_that_of_collect(pairs in prop::collection::vec((0..20_u8, 0..4_u8), 0..60)) {
            let items = pairs.iter().copied();
            let map: BTreeMap<_, _> = items.clone().collect();

            prop_assert_eq!(&items.clone().lean_collect::<BTreeMap<_, _>>(), &map);
            prop_assert!(items.clone().lean_collect::<LiteMap<_, _>>().iter().eq(&map));
            prop_assert_eq!(items.clone().lean_collect::<BTreeSet<_>>(), items.collect::<BTreeSet<_>>());
        }
    }
}
