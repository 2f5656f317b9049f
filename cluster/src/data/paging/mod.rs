//! The one pager. Every page of records is cut here: those of local tables, queries and indexes, and those of the command
//! line, HTTP and remote tables.
//!
//! Pages follow the *places* of records. A place is the value by which the records are ordered, if there is such a value,
//! followed by the storage key. A cursor holds the place at which a page ended, so no node keeps anything for a cursor.
//!
//! | file | holds |
//! |---|---|
//! | `pager.rs` | which records belong to a page, and when to stop reading |
//! | `found_records.rs` | the records of a page, in the order of their places |
//! | `sources.rs` | reading keys and indexes from the cursor on |
//! | `resume.rs` | the place in a cursor, and what a struct change does to the places of a bag |
//! | `own_order.rs` | slices without an order, for counts and deletions |
//!
//! # Invariants
//!
//! A paged read neither omits nor repeats an unchanged record, whichever protocol the reader uses
//! (`pager.rs`, `resume.rs`).

mod found_records;
mod own_order;
mod pager;
mod resume;
mod sources;
#[cfg(test)]
mod tests;

pub(crate) use own_order::read_in_own_order;
pub(crate) use pager::{Arrival, PageLimits, Paged, Pager};
pub(crate) use resume::Resume;
pub use resume::place_after;
pub(crate) use sources::directed;
