//! The records of a page that is being gathered, in the order of their places.

use std::collections::BTreeMap;

/// Records by their places. "First" and "last" follow the direction of reading.
pub(super) struct FoundRecords<R> {
    reverse: bool,
    /// While the records arrive in order, they are only appended.
    in_order: Vec<(Vec<u8>, R)>,
    /// All records, once a record has arrived out of order. At most one of the two has records.
    sorted: BTreeMap<Vec<u8>, R>,
}

impl<R> FoundRecords<R> {
    pub(super) fn new(reverse: bool) -> Self {
        Self { reverse, in_order: Vec::new(), sorted: BTreeMap::new() }
    }

    pub(super) fn len(&self) -> usize {
        self.in_order.len() + self.sorted.len()
    }

    pub(super) fn has(&self, place: &[u8]) -> bool {
        if self.is_next(place) {
            return false;
        }
        let order =
            |(other, _): &(Vec<u8>, R)| if self.reverse { place.cmp(other) } else { other[..].cmp(place) };
        self.sorted.contains_key(place) || self.in_order.binary_search_by(order).is_ok()
    }

    /// The place must be new.
    pub(super) fn insert(&mut self, place: Vec<u8>, record: R) {
        if self.is_next(&place) {
            self.in_order.push((place, record));
        } else {
            self.sorted.extend(self.in_order.drain(..));
            self.sorted.insert(place, record);
        }
    }

    pub(super) fn last(&self) -> Option<(&Vec<u8>, &R)> {
        let sorted = if self.reverse { self.sorted.first_key_value() } else { self.sorted.last_key_value() };
        sorted.or(self.in_order.last().map(|(place, record)| (place, record)))
    }

    pub(super) fn pop_last(&mut self) -> Option<(Vec<u8>, R)> {
        let sorted = if self.reverse { self.sorted.pop_first() } else { self.sorted.pop_last() };
        sorted.or_else(|| self.in_order.pop())
    }

    /// Each record after its place, from the first to the last.
    pub(super) fn into_vec(self) -> Vec<(Vec<u8>, R)> {
        if self.sorted.is_empty() {
            return self.in_order;
        }
        let mut records = Vec::from_iter(self.sorted);
        if self.reverse {
            records.reverse();
        }
        records
    }

    /// Whether a record at this place can be appended.
    fn is_next(&self, place: &[u8]) -> bool {
        let is_beyond =
            |(last, _): &(Vec<u8>, R)| if self.reverse { place < &last[..] } else { place > &last[..] };
        self.sorted.is_empty() && self.in_order.last().is_none_or(is_beyond)
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    proptest! {
        /// A step is the distance to the last offered place, or the removal of the last record.
        #[test]
        fn the_records_are_those_of_a_list_that_is_sorted_after_each_step(
            steps in prop::collection::vec(prop::option::weighted(0.8, -1_i8..8), 0..30),
            reverse: bool,
        ) {
            let (mut found, mut model) = (FoundRecords::new(reverse), Vec::new());
            let mut place = 128_u8;
            for step in steps {
                if let Some(step) = step {
                    place = place.wrapping_add_signed(if reverse { -step } else { step });
                    let is_known = model.contains(&(vec![place], place));
                    prop_assert_eq!(found.has(&[place]), is_known);
                    if !is_known {
                        found.insert(vec![place], place);
                        model.push((vec![place], place));
                        model.sort_by_key(|(_, place)| if reverse { !place } else { *place });
                    }
                } else {
                    prop_assert_eq!(found.pop_last(), model.pop());
                }

                prop_assert_eq!(found.len(), model.len());
                prop_assert_eq!(found.last(), model.last().map(|(place, record)| (place, record)));
            }
            prop_assert_eq!(found.into_vec(), model);
        }
    }
}
