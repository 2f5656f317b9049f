//! Sorts records by their values and then by their storage keys, and keeps only the records that a limit leaves.

use std::cmp::Ordering;

use tabularaft_schema::Value;

/// The first `limit` of the records that are pushed. It holds at most twice as many.
pub(super) struct FirstRecords<T> {
    limit: usize,
    reverse: bool,
    found: Vec<(Place, T)>,
    /// `limit` records are known that have this place or come before it.
    last: Option<Place>,
}

#[derive(Clone)]
struct Place {
    values: Vec<Value>,
    storage_key: Vec<u8>,
}

impl Place {
    fn order(&self, values: &[Value], storage_key: &[u8], reverse: bool) -> Ordering {
        let ascending = (self.values.as_slice(), self.storage_key.as_slice()).cmp(&(values, storage_key));
        if reverse { ascending.reverse() } else { ascending }
    }
}

impl<T> FirstRecords<T> {
    pub(super) fn new(limit: usize, reverse: bool) -> Self {
        Self { limit, reverse, found: Vec::new(), last: None }
    }

    /// `false` if a further record at this place is certain not to be among the first.
    pub(super) fn may_take(&self, values: &[Value], storage_key: &[u8]) -> bool {
        self.last.as_ref().is_none_or(|last| last.order(values, storage_key, self.reverse).is_gt())
    }

    pub(super) fn push(&mut self, values: Vec<Value>, storage_key: &[u8], record: T) {
        self.found.push((Place { values, storage_key: storage_key.to_vec() }, record));
        if self.found.len() / 2 >= self.limit {
            self.keep_first();
            self.last = self.found.last().map(|(place, _)| place.clone());
        }
    }

    /// The first records, after which the collection begins anew.
    pub(super) fn take_sorted(&mut self) -> impl Iterator<Item = T> {
        self.keep_first();
        self.last = None;
        self.found.drain(..).map(|(_, record)| record)
    }

    fn keep_first(&mut self) {
        self.found
            .sort_by(|(left, _), (right, _)| left.order(&right.values, &right.storage_key, self.reverse));
        self.found.truncate(self.limit);
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn the_records_are_the_first_by_value_and_key_and_at_most_twice_the_limit_are_held(
            records in prop::collection::vec((0_u64..20, any::<u8>()), 0..200),
            limit in prop_oneof![0_usize..30, Just(usize::MAX)],
            reverse: bool,
        ) {
            let mut first = FirstRecords::new(limit, reverse);
            for (value, key) in &records {
                if first.may_take(&[Value::U64(*value)], &[*key]) {
                    first.push(vec![Value::U64(*value)], &[*key], (*value, *key));
                }
                prop_assert!(first.found.len() <= limit.saturating_mul(2));
            }

            let mut expected = records.clone();
            expected.sort_unstable();
            if reverse {
                expected.reverse();
            }
            expected.truncate(limit);
            prop_assert_eq!(first.take_sorted().collect::<Vec<_>>(), expected);
        }
    }
}
