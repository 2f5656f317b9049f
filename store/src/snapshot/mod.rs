//! Replacing a store's state by that of another node, or by what this process had in memory before.

pub(crate) mod install;
pub(crate) mod retained_tables;
pub(crate) mod staged;
