//! All tables of a cluster with a version, and the changes that lead from one version to the next.
//!
//! # Invariants
//!
//! - What a program declares takes effect (`declared.rs`), or the program is told of the difference
//!   (`drift.rs`). `cluster/src/data/ddl/renewal.rs` repeats the declaration for a table that has been
//!   replaced.
//! - A contraction, a transformation or `table set` loses only what a running program declares or what the
//!   operator has seen (`losses.rs`, `planned.rs`). The change commits only on the definition that was
//!   checked (`cluster/src/data/ddl/checked.rs`, `cluster/engine/src/write/as_checked.rs`).

pub(crate) mod alter_table;
pub(crate) mod change;
mod changed_declaration;
mod declared;
mod drift;
pub(crate) mod layout_change;
pub(crate) mod layouts;
pub(crate) mod losses;
pub(crate) mod planned;
pub(crate) mod schema;
pub(crate) mod schema_format;
#[cfg(test)]
mod schema_tests;
#[cfg(test)]
mod stored_indexes_tests;
pub(crate) mod table;
