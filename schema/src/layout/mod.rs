//! Layouts: the logical types of a table's fields, and the paths, keys and records that they describe.

mod details;
pub(crate) mod expiry;
mod format;
pub(crate) mod history;
pub(crate) mod indexes;
pub(crate) mod keys;
pub(crate) mod path;
pub(crate) mod records;
pub(crate) mod stored_indexes;
pub(crate) mod table_layout;
mod unmigrated;
mod versions;
