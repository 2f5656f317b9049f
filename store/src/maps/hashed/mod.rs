//! Hashed maps: a copy-on-write trie over the bits of the keys' hashes. Its leaves are packed pages, with cells for the newest
//! writes.

mod build;
mod cells;
mod hashing;
mod iter;
mod leaf;
mod map;
mod ordered_fill;
mod places;
mod stamps;
mod trie;

pub use build::HashedBuilder;
pub(crate) use build::RecordBatch;
pub use iter::HashedIter;
pub use map::HashedMap;
pub(crate) use map::STAGED_KEYS;
pub(crate) use places::SortedPlaces;
#[cfg(feature = "test-hooks")]
pub use stamps::RECLAIMS_EARLY;
