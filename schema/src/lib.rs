//! Table definitions, records, order-preserving keys, copy modes, node names and module hooks of the Tabularaft table
//! store. Everything here is pure: no files, no sockets, no clocks, no threads.
//!
//! | to … | see |
//! |---|---|
//! | make a Rust struct a table's record | [`Record`] and `#[derive(Record)]` |
//! | define a table at run time | [`TableDef::builder`], [`FieldType`], [`Value`] |
//! | read and write records without their Rust type | [`RecordShape`] |
//! | find records | [`Key`], [`KeyFor`], [`TableDef::parse_key`] |
//! | know and change all tables of a cluster | [`Schema`], [`SchemaChange`] |
//! | find records by other fields | [`IndexDef`], [`IndexKeys`], [`register_index_function!`] |
//! | bring tables along with a part of an application | [`Module`], [`register_module!`] |
//! | compare what two programs know | [`Fingerprint`], [`TableDef::differences`] |

#![cfg_attr(test, allow(clippy::unwrap_used, clippy::indexing_slicing))]

mod catalog;
mod error;
mod former_names;
mod index;
mod key;
mod module;
mod name;
mod record;
mod table;

#[cfg(test)]
mod testing;

pub use catalog::change::SchemaChange;
pub use catalog::schema::Schema;
pub use catalog::table::{Table, TableId};
pub use error::{
    Error, IndexError, InvalidFieldType, InvalidName, KeyError, MigrationError, MissingModules, ModuleError,
    RecordError, Result, SchemaError, TableDefError,
};
pub use index::definition::{IndexDef, IndexOn};
pub use index::function::IndexFunction;
pub use index::keys::IndexKeys;
pub use index::values::IndexValues;
pub use key::encoded::Key;
pub use key::field_types::KeyField;
pub use key::lookup::{CompoundKey, KeyFor};
pub use module::boot_hook::Boot;
pub use module::copy_hook::CopyModes;
pub use module::fingerprint::{Fingerprint, fingerprint};
pub use module::registry::{Module, boot_modules, copy_modules, registered_modules, require_modules};
pub use name::{NodeName, TableName};
pub use record::field_type::{FieldDef, FieldType};
pub use record::json_text::read_json;
pub use record::migration::{Migration, Upgrade};
pub use record::rust_types::FieldShape;
pub use record::shape::RecordShape;
pub use record::typed::Record;
pub use record::value::Value;
pub use table::builder::TableDefBuilder;
pub use table::copy_mode::CopyMode;
pub use table::definition::TableDef;
pub use table::difference::Difference;
pub use table::options::{TableOption, TableOptions};
pub use table::table_kind::TableKind;

/// Makes a struct the record of a table; see [the trait](trait@Record).
pub use tabularaft_derive::Record;

/// The id of a node in the Raft group. A node gets a new one each time it joins.
pub type NodeId = u64;

/// For the macros of this crate. Not public API.
#[doc(hidden)]
pub mod __private {
    pub use crate::index::function::{gather as gather_index_values, value_type as index_value_type};
    pub use crate::module::registry::Registration;
    pub use crate::record::derive_support::{each_index, finish, function_index, index, table};
    pub use crate::record::migration::migrate_records;
    pub use inventory;
}
