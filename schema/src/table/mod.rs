//! Definitions of tables: fields, key, kind, copy mode and options.

pub(crate) mod builder;
pub(crate) mod copy_mode;
pub(crate) mod definition;
pub(crate) mod definition_diff;
pub(crate) mod definition_format;
pub(crate) mod difference;
pub(crate) mod options;
pub(crate) mod property;
pub(crate) mod setting;
pub mod shard_tables;
pub(crate) mod table_kind;
