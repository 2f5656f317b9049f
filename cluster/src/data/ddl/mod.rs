//! Changes of whole tables: creation, copies, options, layouts, transformations and verification.

pub(crate) mod alter;
pub(crate) mod api;
pub(crate) mod boot_tables;
pub(crate) mod compare;
mod contract;
pub(crate) mod copies;
mod create;
pub(crate) mod declare;
pub(crate) mod record_types;
pub(crate) mod sequence;
pub(crate) mod transform;
pub(crate) mod versions;

pub(crate) use contract::contract;
