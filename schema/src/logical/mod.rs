//! Logical types: what a value means, on top of the field type that stores it.
//!
//! All functions here take and return stored [`Value`](crate::record::value::Value)s. A nested struct is stored as
//! bytes, and is taken apart only when something looks into it.
//!
//! # Invariants
//!
//! A write changes only what its writer has changed, or the write is refused. For example, an older program's
//! write keeps a field that only a newer program knows. Only a contraction or a transformation removes a
//! field (`merge.rs`, `overwrite.rs`, `items.rs`; decision 0037).

pub(crate) mod convert;
pub(crate) mod deserializer;
pub(crate) mod expansion;
mod finite;
pub(crate) mod given_fields;
pub(crate) mod integer;
mod items;
pub(crate) mod json;
pub(crate) mod logical_type;
pub(crate) mod marks;
pub(crate) mod merge;
pub(crate) mod moves;
pub(crate) mod overwrite;
pub(crate) mod parts;
pub(crate) mod renames;
pub(crate) mod scalars;
pub(crate) mod serializer;
pub(crate) mod serializer_parts;
pub(crate) mod tagged;
pub(crate) mod tagged_input;
mod tagged_versions;
mod text;
mod value_start;
