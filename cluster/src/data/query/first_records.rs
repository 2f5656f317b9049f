//! Sorts records by a value, and keeps only the records that a limit leaves.

use std::cmp::Ordering;

use tabularaft_schema::Value;

/// The first `limit` of the records that are pushed. It holds at most twice as many. Records with equal values stay in the
/// order in which they were pushed, also in reverse.
pub(super) struct FirstRecords<T> {
    limit: usize,
    reverse: bool,
    found: Vec<(Value, T)>,
    /// `limit` records are known that have this value or come before it.
    last: Option<Value>,
}

impl<T> FirstRecords<T> {
    pub(super) fn new(limit: usize, reverse: bool) -> Self {
        Self { limit, reverse, found: Vec::new(), last: None }
    }

    /// `false` if a further record with this value is certain not to be among the first.
    pub(super) fn may_take(&self, value: &Value) -> bool {
        self.last.as_ref().is_none_or(|last| order(value, last, self.reverse).is_lt())
    }

    pub(super) fn push(&mut self, value: Value, record: T) {
        self.found.push((value, record));
        if self.found.len() / 2 >= self.limit {
            self.keep_first();
            self.last = self.found.last().map(|(value, _)| value.clone());
        }
    }

    pub(super) fn into_sorted(mut self) -> impl Iterator<Item = T> {
        self.keep_first();
        self.found.into_iter().map(|(_, record)| record)
    }

    fn keep_first(&mut self) {
        self.found.sort_by(|(left, _), (right, _)| order(left, right, self.reverse));
        self.found.truncate(self.limit);
    }
}

fn order(left: &Value, right: &Value, reverse: bool) -> Ordering {
    if reverse { right.cmp(left) } else { left.cmp(right) }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn the_records_are_the_first_of_a_stable_sort_and_at_most_twice_the_limit_are_held(
            values in prop::collection::vec(0_u64..20, 0..200),
            limit in prop_oneof![0_usize..30, Just(usize::MAX)],
            reverse: bool,
        ) {
            let mut first = FirstRecords::new(limit, reverse);
            for (number, value) in values.iter().enumerate() {
                if first.may_take(&Value::U64(*value)) {
                    first.push(Value::U64(*value), number);
                }
                prop_assert!(first.found.len() <= limit.saturating_mul(2));
            }

            let mut expected: Vec<usize> = (0..values.len()).collect();
            expected.sort_by_key(|number| if reverse { u64::MAX - values[*number] } else { values[*number] });
            expected.truncate(limit);
            prop_assert_eq!(first.into_sorted().collect::<Vec<_>>(), expected);
        }
    }
}
