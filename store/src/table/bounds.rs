//! Bounds on storage keys.

use std::ops::{Bound, RangeBounds};

/// Two bounds on storage keys.
pub type KeyBounds<'k> = (Bound<&'k [u8]>, Bound<&'k [u8]>);

/// All keys.
pub const ALL_KEYS: KeyBounds<'static> = (Bound::Unbounded, Bound::Unbounded);

/// Whether a key lies between the bounds.
pub(crate) fn contains(bounds: KeyBounds<'_>, key: &[u8]) -> bool {
    RangeBounds::<[u8]>::contains(&bounds, key)
}
