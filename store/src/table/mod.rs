//! One node's copy of one table: records in memory or on disk, digests, and reads.
//!
//! # Invariants
//!
//! - A scan notes the gaps that deletions have left, and a deletion does not. An older view never uses a newer gap
//!   (`noted_gaps.rs`, `overlay_cursor.rs`).
//! - A visitor runs under no lock, and its panic is never taken for damage (`visits.rs`).

pub(crate) mod bag_key;
pub(crate) mod bounds;
pub(crate) mod catch_up_buffer;
pub(crate) mod content_digest;
pub(crate) mod digest;
pub(crate) mod dirty_keys;
pub(crate) mod disk_overlay;
pub(crate) mod disk_records;
pub(crate) mod first_save;
mod first_save_steps;
pub(crate) mod gaps;
pub(crate) mod key_deletion;
pub(crate) mod key_order;
pub(crate) mod layers;
pub(crate) mod load_disc_only;
pub(crate) mod load_marker;
pub(crate) mod local_file;
pub(crate) mod local_tables;
mod lookups;
pub(crate) mod migrated_record;
pub(crate) mod mode_change;
pub(crate) mod noted_gaps;
mod overlay_cursor;
pub(crate) mod range;
pub(crate) mod record_change;
pub(crate) mod row;
pub(crate) mod saved_rows;
#[cfg(test)]
mod scan_tests;
pub(crate) mod sorted_scan;
pub(crate) mod state;
pub(crate) mod stored_record;
pub(crate) mod unsaved_changes;
pub(crate) mod view;
pub(crate) mod visitor;
mod visits;
