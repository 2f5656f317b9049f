//! Layouts: the logical types of a table's fields, and the paths, keys and records that they describe.
//!
//! # Invariants
//!
//! - No write commits that the table's layout or the writer's type cannot read back. A reader converts a
//!   record or fails, and never decodes bytes of another layout. `cluster/engine/src/write/record_version.rs`
//!   checks writes against the layouts, and `cluster/engine/src/replica/readable.rs` checks reads.
//! - No program uses records that are known to have skipped one of the program's migrations
//!   (`unmigrated.rs`).

pub(crate) mod conversion_plan;
mod details;
pub(crate) mod expiry;
mod format;
pub(crate) mod history;
pub(crate) mod indexes;
pub(crate) mod keys;
mod notes;
pub(crate) mod path;
pub(crate) mod records;
pub(crate) mod stored_indexes;
pub(crate) mod table_layout;
mod unmigrated;
mod versions;
