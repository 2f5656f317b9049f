//! Records: Rust types, field types, and the forms in which records travel: postcard bytes, values and JSON.

pub(crate) mod declaration;
pub(crate) mod defaults;
pub(crate) mod derive_support;
pub(crate) mod describe;
pub(crate) mod field_type;
pub(crate) mod field_value;
pub(crate) mod json;
pub(crate) mod json_text;
pub(crate) mod migration;
pub(crate) mod rust_types;
pub(crate) mod shape;
pub(crate) mod stored;
pub(crate) mod typed;
pub(crate) mod value;
pub(crate) mod value_codec;
