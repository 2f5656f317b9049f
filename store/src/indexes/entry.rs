//! An entry of an index, and bounds on entries.

use std::cmp::Ordering;
use std::ops::{Bound, RangeBounds};

use tabularaft_schema::Key;

/// One value of one record.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct IndexEntry<'a> {
    value: &'a [u8],
    storage_key: &'a [u8],
}

impl<'a> IndexEntry<'a> {
    /// An entry of an encoded value and a storage key.
    #[must_use]
    pub fn of(value: &'a [u8], storage_key: &'a [u8]) -> Self {
        Self { value, storage_key }
    }

    /// The encoded value.
    #[must_use]
    pub fn value(&self) -> &'a [u8] {
        self.value
    }

    /// The storage key of the record that has it.
    #[must_use]
    pub fn storage_key(&self) -> &'a [u8] {
        self.storage_key
    }

    /// Both, one after the other: a later read can resume after these bytes, see [`IndexBounds::after`].
    #[must_use]
    pub fn to_bytes(&self) -> Vec<u8> {
        [self.value, self.storage_key].concat()
    }

    /// The order of the index, which is that of [`to_bytes`](Self::to_bytes).
    #[must_use]
    pub fn cmp_bytes(&self, other: &IndexEntry<'_>) -> Ordering {
        if self.value.len() == other.value.len() {
            return (self.value, self.storage_key).cmp(&(other.value, other.storage_key));
        }
        self.value.iter().chain(self.storage_key).cmp(other.value.iter().chain(other.storage_key))
    }
}

/// A range of an index, given by the bytes of its entries.
#[derive(Debug, Clone, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub struct IndexBounds {
    /// Where they begin.
    pub low: Bound<Vec<u8>>,
    /// Where they end.
    pub high: Bound<Vec<u8>>,
}

impl IndexBounds {
    /// All entries.
    pub const ALL: Self = Self { low: Bound::Unbounded, high: Bound::Unbounded };

    const NOTHING: Self = Self { low: Bound::Excluded(Vec::new()), high: Bound::Excluded(Vec::new()) };

    /// The entries of one encoded value.
    #[must_use]
    pub fn value(value: &[u8]) -> Self {
        Self::prefix(value)
    }

    /// The entries that begin with these bytes.
    #[must_use]
    pub fn prefix(prefix: &[u8]) -> Self {
        Self { low: Bound::Included(prefix.to_vec()), high: end_of(prefix) }
    }

    /// What starts with `prefix` and continues with bytes between the bounds.
    #[must_use]
    pub fn behind_prefix(prefix: &[u8], (low, high): (Bound<&[u8]>, Bound<&[u8]>)) -> Self {
        let join = |bound: Bound<&[u8]>, otherwise| match bound {
            Bound::Unbounded => otherwise,
            bound => bound.map(|bytes| [prefix, bytes].concat()),
        };
        let whole = Self::prefix(prefix);
        Self { low: join(low, whole.low), high: join(high, whole.high) }
    }

    /// The entries whose encoded values lie between these bounds. No value is a prefix of another, so everything that
    /// begins with a value belongs to it.
    #[must_use]
    pub fn values(low: Bound<&[u8]>, high: Bound<&[u8]>) -> Self {
        let low = match low {
            Bound::Included(value) => Bound::Included(value.to_vec()),
            Bound::Excluded(value) => match Key::successor_of_prefix(value) {
                Some(next) => Bound::Included(next.into_bytes()),
                None => return Self::NOTHING,
            },
            Bound::Unbounded => Bound::Unbounded,
        };
        let high = match high {
            Bound::Excluded(value) => Bound::Excluded(value.to_vec()),
            Bound::Included(value) => end_of(value),
            Bound::Unbounded => Bound::Unbounded,
        };
        Self { low, high }
    }

    /// The entries that are within both bounds.
    #[must_use]
    pub fn and(self, other: Self) -> Self {
        fn endpoint(bound: &Bound<Vec<u8>>) -> Option<(&[u8], bool)> {
            match bound {
                Bound::Included(bytes) => Some((bytes, false)),
                Bound::Excluded(bytes) => Some((bytes, true)),
                Bound::Unbounded => None,
            }
        }
        // At equal bytes the excluding bound is the tighter one, at either end.
        let low = if endpoint(&self.low) >= endpoint(&other.low) { self.low } else { other.low };
        let tightness = |bound| endpoint(bound).map(|(bytes, excluded)| (std::cmp::Reverse(bytes), excluded));
        let high = if tightness(&self.high) >= tightness(&other.high) { self.high } else { other.high };
        Self { low, high }
    }

    /// The entries within these bounds that follow `entry` in the direction of reading.
    #[must_use]
    pub fn after(self, entry: &[u8], reverse: bool) -> Self {
        let place = Bound::Excluded(entry.to_vec());
        if reverse { Self { high: place, ..self } } else { Self { low: place, ..self } }
    }

    /// Whether an entry lies between the bounds.
    #[must_use]
    pub fn contain(&self, entry: &[u8]) -> bool {
        RangeBounds::<[u8]>::contains(&self.as_bytes(), entry)
    }

    /// Both bounds, borrowed.
    pub fn as_bytes(&self) -> (Bound<&[u8]>, Bound<&[u8]>) {
        (self.low.as_ref().map(Vec::as_slice), self.high.as_ref().map(Vec::as_slice))
    }
}

fn end_of(prefix: &[u8]) -> Bound<Vec<u8>> {
    Key::successor_of_prefix(prefix).map_or(Bound::Unbounded, |end| Bound::Excluded(end.into_bytes()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn bounds_on_values_take_in_all_entries_of_a_value_or_none() {
        let bounds = IndexBounds::values(Bound::Excluded(b"a"), Bound::Included(b"c"));
        assert_eq!(bounds.as_bytes(), (Bound::Included(&b"b"[..]), Bound::Excluded(&b"d"[..])));
        let last = [u8::MAX; 2];
        assert_eq!(IndexBounds::values(Bound::Unbounded, Bound::Included(&last)).high, Bound::Unbounded);
        let above_all = IndexBounds::values(Bound::Excluded(&last), Bound::Unbounded);
        assert_eq!(above_all, IndexBounds::NOTHING);
    }

    #[test]
    fn reading_continues_behind_the_last_entry_in_either_direction() {
        let bounds = IndexBounds::value(b"b").after(b"bx", false);
        assert_eq!(bounds.as_bytes(), (Bound::Excluded(&b"bx"[..]), Bound::Excluded(&b"c"[..])));
        let bounds = IndexBounds::value(b"b").after(b"bx", true);
        assert_eq!(bounds.as_bytes(), (Bound::Included(&b"b"[..]), Bound::Excluded(&b"bx"[..])));
    }
}
