//! All tables of a cluster with a version, and the changes that lead from one version to the next.

pub(crate) mod alter_table;
pub(crate) mod change;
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
