//! Ranges of keys as ranges of storage keys.

use std::ops::RangeBounds;

use tabularaft_schema::{Key, KeyFor};
use tabularaft_store::IndexBounds;

/// The bounds on storage keys that hold exactly the records whose keys lie in the range. Keys are prefix-free, so
/// everything that starts with a key, as a bag's records do, is under that key.
pub(crate) fn key_bounds<T, K: KeyFor<T>>(range: &impl RangeBounds<K>) -> IndexBounds {
    let (low, high) = (range.start_bound().map(K::to_key), range.end_bound().map(K::to_key));
    IndexBounds::values(low.as_ref().map(Key::as_bytes), high.as_ref().map(Key::as_bytes))
}

/// The first byte string after everything that is under the key.
pub(super) fn end_of(key: Key) -> Option<Vec<u8>> {
    Key::successor_of_prefix(key.as_bytes()).map(Key::into_bytes)
}
