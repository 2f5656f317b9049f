//! Conditions that are ranges of encoded values.

use std::ops::Bound;

use tabularaft_schema::{Condition, FieldType, Key, Value};
use tabularaft_store::IndexBounds;

use crate::data::indexes::value_range::{ZEROS, around_zeros};

/// The ranges of encoded values that meet the condition, in ascending order and apart from each other; `None` if
/// no range expresses it.
pub(super) fn of(value_type: &FieldType, condition: &Condition) -> Option<Vec<IndexBounds>> {
    let key = |value: &Value| value_type.key_of_bound(value).ok();
    let one = |low: Bound<&Value>, high: Bound<&Value>| {
        let (low, high) = around_zeros(low, high);
        let encode = |bound: Bound<&Value>| match bound {
            Bound::Included(value) => key(value).map(Bound::Included),
            Bound::Excluded(value) => key(value).map(Bound::Excluded),
            Bound::Unbounded => Some(Bound::Unbounded),
        };
        let (low, high) = (encode(low)?, encode(high)?);
        let bounds = IndexBounds::values(low.as_ref().map(Key::as_bytes), high.as_ref().map(Key::as_bytes));
        Some(vec![bounds])
    };
    // A missing value sorts before all others, but is not less than any of them in a filter.
    let lowest = match value_type {
        FieldType::Optional(_) => Bound::Excluded(&Value::Null),
        _ => Bound::Unbounded,
    };
    let from = |limit| if Value::is_null(limit) { lowest } else { Bound::Included(limit) };
    match condition {
        Condition::Eq(value) => one(Bound::Included(value), Bound::Included(value)),
        Condition::Lt(limit) => one(lowest, Bound::Excluded(limit)),
        Condition::Le(limit) => one(lowest, Bound::Included(limit)),
        Condition::Gt(limit) => one(Bound::Excluded(limit), Bound::Unbounded),
        Condition::Ge(limit) => one(from(limit), Bound::Unbounded),
        Condition::Between(low, high) => one(from(low), Bound::Included(high)),
        Condition::Prefix(prefix) => {
            value_type.key_prefix_of_text(prefix).map(|prefix| vec![IndexBounds::prefix(&prefix)])
        }
        Condition::In(values) => {
            let zeros = values.iter().any(Value::is_float_zero).then_some(ZEROS).into_iter().flatten();
            let mut keys = values.iter().chain(zeros).map(key).collect::<Option<Vec<_>>>()?;
            keys.sort_unstable();
            keys.dedup();
            Some(keys.iter().map(|key| IndexBounds::value(key)).collect())
        }
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_tighter_bound_of_two_counts() {
        let bounds = |low: u8, high: u8| IndexBounds {
            low: Bound::Included(vec![low]),
            high: Bound::Excluded(vec![high]),
        };
        assert_eq!(bounds(1, 5).and(bounds(3, 9)), bounds(3, 5));
        assert_eq!(IndexBounds::ALL.and(bounds(3, 9)), bounds(3, 9));
        assert_eq!(bounds(3, 9).and(IndexBounds::ALL), bounds(3, 9));
        let open = IndexBounds { low: Bound::Excluded(vec![3]), high: Bound::Included(vec![9]) };
        let tight = IndexBounds { low: Bound::Excluded(vec![3]), high: Bound::Excluded(vec![9]) };
        assert_eq!(bounds(3, 9).and(open), tight);
    }
}
