//! Typed handles on the fields and indexes of a record type, and the conditions that are built from them.

pub(crate) mod field;
pub(crate) mod filter;
pub(crate) mod index;
pub(crate) mod record_ref;
pub(crate) mod update;
pub(crate) mod value;
