//! An external merge sort of index entries, for tables whose entries do not fit in memory.
//!
//! A [`Sorter`] gathers entries, and writes each full buffer to a temporary file as a sorted run. A [`SortedCursor`]
//! merges all runs in one pass, and holds one block of each. Nothing of the file outlives the process.

mod buffer;
mod cursor;
mod reserve;
mod run;
mod run_file;
mod sorter;
mod space;
#[cfg(test)]
mod tests;

pub(crate) use buffer::SortBuffer;
pub use cursor::{Sorted, SortedCursor};
pub(crate) use reserve::{RESERVE_BYTES_MIN, reserve_bytes};
pub(crate) use run_file::{is_lack_of_descriptors, is_lack_of_room, remove_leftovers};
pub use sorter::Sorter;
pub use space::SortSpace;
