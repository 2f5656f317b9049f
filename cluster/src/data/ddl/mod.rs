//! Changes of whole tables: creation, copies, options, layouts, transformations and verification.
//!
//! # Invariants
//!
//! A command reports a new copy only once that copy is loaded, indexed, saved and compared. Only then does a
//! move delete the former copy (`copies.rs`, `copy_target.rs`, `copy_comparison.rs`).

// The API pages list methods in this order. The empty lines keep rustfmt from sorting.
pub(crate) mod api;

pub(crate) mod alter;

pub(crate) mod transform_api;

pub(crate) mod boot_tables;
pub(crate) mod checked;
pub(crate) mod compare;
pub(crate) mod compare_indexes;
pub(crate) mod contract;
pub(crate) mod copies;
mod copy_comparison;
mod copy_need;
pub(crate) mod copy_room;
mod copy_target;
pub(crate) mod current_schema;
pub(crate) mod declare;
pub(crate) mod dropping;
pub(crate) mod holders;
pub(crate) mod plan;
pub(crate) mod record_types;
pub(crate) mod renewal;
pub(crate) mod resolved_table;
pub(crate) mod sequence;
pub(crate) mod settings;
pub(crate) mod sharded;
pub(crate) mod spread;
pub(crate) mod trial;
pub(crate) mod versions;

pub(crate) mod transform;
pub(crate) mod wanted;
