//! Reads the attributes of a type and of its fields.

pub(crate) mod field;
pub(crate) mod misplaced;
pub(crate) mod serde_attributes;
pub(crate) mod stored_field;
pub(crate) mod struct_index;
pub(crate) mod table;
