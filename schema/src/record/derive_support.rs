//! What the code made by the derive macros calls. Not public API.

use std::collections::{BTreeSet, HashSet, VecDeque};

use crate::handles::field::Field;
use crate::index::definition::{IndexDef, IndexOn};
use crate::key::field_types::KeyField;
use crate::logical::logical_type::{LogicalType, Named};
use crate::logical::marks::Mark;
use crate::record::declaration::{Declaration, RecordType, SerdeCode};
use crate::record::stored::StoredKey;
use crate::record::typed::Record;
use crate::table::builder::TableDefBuilder;
use crate::table::copy_mode::CopyMode;
use crate::table::definition::TableDef;
use crate::table::table_kind::TableKind;

/// Starts the definition of a table whose name the macro has checked.
pub fn table(name: &str, kind: TableKind, copy: CopyMode, version: u32) -> TableDefBuilder {
    let builder = TableDef::builder(name).expect("the derive macro accepts only valid table names");
    builder.kind(kind).copy(copy).record_version(version)
}

/// Adds a secondary index over a field of a type that can be indexed.
pub fn index<T: StoredKey>(
    builder: TableDefBuilder,
    name: &str,
    field: &str,
    unique: bool,
) -> TableDefBuilder {
    add_index(builder, name, IndexOn::Field(field.to_owned()), unique)
}

/// Adds a secondary index over the items of a list.
pub fn each_index<T: ListOfKeys>(
    builder: TableDefBuilder,
    name: &str,
    field: &str,
    unique: bool,
) -> TableDefBuilder {
    add_index(builder, name, IndexOn::Each(field.to_owned()), unique)
}

/// Adds a secondary index over what a registered function makes of a record.
pub fn function_index(builder: TableDefBuilder, name: &str, function: &str, unique: bool) -> TableDefBuilder {
    add_index(builder, name, IndexOn::Function(function.to_owned()), unique)
}

fn add_index(builder: TableDefBuilder, name: &str, on: IndexOn, unique: bool) -> TableDefBuilder {
    builder.add_index(IndexDef { unique, ..IndexDef::new(name, on) })
}

/// A list whose items can be indexed one by one.
#[diagnostic::on_unimplemented(
    message = "`{Self}` is no list whose items can be indexed",
    label = "not a list of a key type",
    note = "#[index(each)] is for lists and sets of T, where T may be part of a key; Vec<u8> is a value of its own: write #[index]"
)]
pub trait ListOfKeys {
    /// The type of an item.
    type Item;
}

macro_rules! impl_list {
    ($($list:ty: $item:ident),+) => {$(
        impl<T: $item> ListOfKeys for $list {
            type Item = T;
        }
    )+};
}

// A list of `u8` is one value, and a set of them is not.
impl_list!(Vec<T>: KeyField, VecDeque<T>: KeyField, BTreeSet<T>: StoredKey);

impl<T: StoredKey, S> ListOfKeys for HashSet<T, S> {
    type Item = T;
}

/// The definition. What the macro cannot see (the nesting of types) is checked when the table is created.
pub fn finish(builder: TableDefBuilder) -> TableDef {
    builder.0
}

/// Adds a secondary index over several fields, or over a nested one.
pub fn fields_index(
    builder: TableDefBuilder,
    name: &str,
    paths: Vec<String>,
    unique: bool,
    nulls_distinct: bool,
) -> TableDefBuilder {
    let on = match paths.as_slice() {
        [field] if builder.0.shape.field(field).is_some() => IndexOn::Field(field.clone()),
        _ => IndexOn::Fields(paths),
    };
    builder.add_index(IndexDef { unique, nulls_distinct, ..IndexDef::new(name, on) })
}

/// The path of a field that can be indexed.
#[must_use]
pub fn indexed_path<R, T: StoredKey>(field: Field<R, T>) -> String {
    field.name()
}

/// A field or a variant with its former names. `is_verified` is false if only its Rust type knows what it can read.
#[must_use]
pub fn named(name: &str, of: LogicalType, aliases: &[&str], is_verified: bool) -> Named {
    let aliases = aliases.iter().map(|alias| (*alias).to_owned()).collect();
    let is_any = is_verified && of == LogicalType::Json;
    Named { aliases, ..Named::new(name, of) }.marked(Mark::AnyJson, is_any)
}

/// The declaration of a record. `by_hand` says for each field whether its bytes have to be checked.
#[must_use]
pub fn declare<R: Record>(fields: Vec<Named>, by_hand: &[bool], serde: SerdeCode) -> Declaration {
    Declaration::new(RecordType::of::<R>(), fields, Some(by_hand), serde)
}

/// Migrates an encoded record by its types, for the macro.
///
/// # Errors
/// The message of the conversion, or that the bytes are no record of the old type.
pub fn migrate_records<Old, New>(record: &[u8]) -> Result<Vec<u8>, String>
where
    Old: Record,
    New: Record + TryFrom<Old>,
    New::Error: std::fmt::Display,
{
    let old = Old::decode(record).map_err(|error| error.to_string())?;
    let new = New::try_from(old).map_err(|error| error.to_string())?;
    new.encode().map_err(|error| error.to_string())
}
