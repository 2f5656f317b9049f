//! Table definitions, records, order-preserving keys, copy modes, node names and module hooks of the Tabularaft table
//! store. Everything here is pure: no files, no sockets, no threads.
//!
//! | to … | see |
//! |---|---|
//! | make a Rust struct a table's record | [`Record`] and `#[derive(Record)]` |
//! | define a table at run time | [`TableDef::builder`], [`FieldType`], [`Value`] |
//! | give a record fields of the application's own types | [`FieldShape`] and `#[derive(FieldShape)]` |
//! | name fields and indexes, checked by the compiler | [`Field`], [`IndexHandle`] |
//! | read and write records without their Rust type | [`Layout`], [`RecordShape`] |
//! | find records | [`Key`], [`KeyFor`], [`TableDef::parse_key`] |
//! | know and change all tables of a cluster | [`Schema`], [`SchemaChange`] |
//! | find records by other fields | [`IndexDef`], [`IndexKeys`], [`register_index_function!`] |
//! | bring tables along with a part of an application | [`Module`], [`register_module!`] |
//! | compare what two programs know | [`Fingerprint`], [`TableDef::differences`] |

#![cfg_attr(test, allow(clippy::unwrap_used, clippy::indexing_slicing))]

mod catalog;
mod error;
mod handles;
mod index;
mod json_stream;
mod key;
mod layout;
mod lean;
mod logical;
mod module;
mod name;
mod panics;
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
pub use handles::field::{Field, HasItems};
pub use handles::filter::{Condition, Filter, Operand, Subject, by_index, field};
pub use handles::index::IndexHandle;
pub use handles::record_ref::{Lend, RecordRef};
pub use handles::update::{FieldUpdate, Number};
pub use handles::value::{Compound, Untyped, ValueFor};
pub use index::definition::{IndexDef, IndexOn};
pub use index::function::IndexFunction;
pub use index::keys::IndexKeys;
pub use index::values::IndexValues;
pub use key::encoded::Key;
pub use key::field_types::KeyField;
pub use key::lookup::{CompoundKey, KeyFor, KeyPrefix};
pub use layout::table_layout::Layout;
pub use module::boot_hook::Boot;
pub use module::copy_hook::CopyModes;
pub use module::fingerprint::{Fingerprint, fingerprint};
pub use module::registry::{Module, boot_modules, copy_modules, registered_modules, require_modules};
pub use name::{NodeName, TableName};
pub use record::field_type::{FieldDef, FieldType};
pub use record::json_text::read_json;
pub use record::migration::{Migration, Upgrade};
pub use record::rust_types::{FieldShape, MapKey};
pub use record::shape::RecordShape;
pub use record::typed::Record;
pub use record::value::Value;
pub use table::builder::TableDefBuilder;
pub use table::copy_mode::CopyMode;
pub use table::definition::TableDef;
pub use table::difference::Difference;
pub use table::options::{TableOption, TableOptions};
pub use table::table_kind::TableKind;
/// Makes a struct, an enum or a newtype a field of records; see [the trait](trait@FieldShape).
pub use tabularaft_derive::FieldShape;
/// Makes a struct the record of a table; see [the trait](trait@Record).
pub use tabularaft_derive::Record;

/// The id of a node in the Raft group. A node gets a new one each time it joins.
pub type NodeId = u64;

/// For the macros of this crate, and for the other crates of the store. Not public API.
#[doc(hidden)]
pub mod __private {
    pub use inventory;
    pub use serde;
    pub use serde_json;
    pub use tabularaft_derive::book_page;

    pub use crate::catalog::layout_change::LayoutChange;
    pub use crate::catalog::losses::{Definition, Loss, LossKind, losses, losses_of_settings};
    pub use crate::catalog::planned::PlannedTable;
    pub use crate::handles::field::{Names, Nested};
    pub use crate::handles::index::Handles;
    pub use crate::handles::update::FieldChange;
    pub use crate::index::function::{
        FunctionTypes, gather as gather_index_values, types as index_function_types,
        value_type as index_value_type,
    };
    pub use crate::json_stream::{Integers, JsonFault, checked_text, each_item, each_member};
    pub use crate::layout::expiry::{EXPIRY_INDEX, stored_time, time_value, unix_ms_of};
    pub use crate::layout::path::FieldPath;
    pub use crate::lean::collect::LeanCollect;
    pub use crate::lean::sort::LeanSort;
    pub use crate::logical::integer::Integer;
    pub use crate::logical::logical_type::{LogicalType, Named};
    pub use crate::logical::marks::Mark;
    pub use crate::logical::scalars::parse_duration;
    pub use crate::logical::tagged::Tagged;
    pub use crate::module::registry::{Registration, boot_all};
    pub use crate::panics::unless_it_panics;
    pub use crate::record::declaration::{Declaration, Fit, Reader, SerdeCode};
    pub use crate::record::defaults::{default_of, null_if_read};
    pub use crate::record::derive_support::{
        ListOfKeys, declare, each_index, fields_index, finish, function_index, index, indexed_path,
        migrate_records, named, table,
    };
    pub use crate::record::describe::{Lacks, Probe, tagged};
    pub use crate::record::field_value::FieldValue;
    pub use crate::record::stored::{Stored, StoredKey};
    pub use crate::table::property::Property;
    pub use crate::table::shard_tables;
}
