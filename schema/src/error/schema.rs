//! What is wrong with schema changes.

use thiserror::Error;

use super::TableDefError;
use crate::name::{NodeName, TableName};
use crate::table::difference::Difference;

/// A schema change that is refused. The schema is as before.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
#[non_exhaustive]
pub enum SchemaError {
    /// The definition contradicts itself.
    #[error(transparent)]
    InvalidTable(#[from] TableDefError),
    /// The name's prefix is reserved for the store's own tables.
    #[error(
        "no table can be called `{table}`: names that begin with `{}` are reserved for system tables; \
         choose another name",
        TableName::RESERVED_PREFIX
    )]
    ReservedName {
        /// The name.
        table: TableName,
    },
    /// The table exists with another definition.
    #[error(
        "table `{table}` exists with another definition: {}; use the same definition, or change the table with `store-admin table set` and `table transform`",
        Difference::from_table(differences, "the new definition")
    )]
    DefinitionDiffers {
        /// The table.
        table: TableName,
        /// Every difference: *ours* is the definition asked for, *theirs* the existing one.
        differences: Vec<Difference>,
    },
    /// The table cannot hold the records of a program without a migration.
    #[error(
        "table `{table}` exists with another definition: {}{}{why}", Difference::from_table(differences, "the program"),
        if differences.is_empty() { "" } else { "; " }
    )]
    #[non_exhaustive]
    NotExpandable {
        /// The table.
        table: TableName,
        /// Every difference: *ours* is the program's record type, *theirs* the table.
        differences: Vec<Difference>,
        /// What is in the way, and the way out.
        why: String,
    },
    /// There is no such table.
    #[error("there is no table {table}; `store-admin table list` lists them")]
    NoSuchTable {
        /// The table.
        table: TableName,
    },
    /// The table has local content, so every node holds a copy.
    #[error(
        "table `{table}` has local content: every node holds its own copy, so the copy on `{node}` cannot \
         be deleted; drop the table instead"
    )]
    LocalContent {
        /// The table.
        table: TableName,
        /// The node whose copy was to be deleted.
        node: NodeName,
    },
    /// The new name of a node is in use.
    #[error(
        "node `{from}` cannot be renamed to `{to}`: the schema already mentions a node of that name; forget it first"
    )]
    NodeNameTaken {
        /// The node.
        from: NodeName,
        /// The name in use.
        to: NodeName,
    },
    /// The new name of a table is in use.
    #[error("table `{from}` cannot be renamed to `{to}`: the name is taken; drop that table, or replace it")]
    TableNameTaken {
        /// The table.
        from: TableName,
        /// The name in use.
        to: TableName,
    },
    /// A table cannot replace itself.
    #[error("table `{table}` cannot replace itself")]
    ReplacesItself {
        /// The table.
        table: TableName,
    },
    /// The table has another index of this name.
    #[error(
        "table `{table}` has another secondary index `{index}`, on {exists}: choose another name, or drop it first"
    )]
    IndexDiffers {
        /// The table.
        table: TableName,
        /// The index.
        index: String,
        /// What the existing index is over.
        exists: String,
    },
    /// The table has no index of this name.
    #[error("table `{table}` has no secondary index `{index}`; it has {}", if known.is_empty() { "none" } else { known.as_str() })]
    NoSuchIndex {
        /// The table.
        table: TableName,
        /// The index.
        index: String,
        /// The existing indexes, separated by commas.
        known: String,
    },
    /// A new shape needs a higher record version.
    #[error(
        "table `{table}` has record version {present}; its records cannot get another shape under record version \
         {asked}: raise the version above {present}"
    )]
    VersionNotRaised {
        /// The table.
        table: TableName,
        /// Its record version.
        present: u32,
        /// The one asked for.
        asked: u32,
    },
    /// Records are found by their keys, so a transformation cannot change key fields.
    #[error(
        "table `{table}`: the new shape lacks the key field `{field}` of type {field_type}; a key does not change: \
         copy the records into a new table instead"
    )]
    KeyChanged {
        /// The table.
        table: TableName,
        /// The key field.
        field: String,
        /// Its type.
        field_type: String,
    },
    /// The table cannot be renamed while it has records of former versions: their migrations are found by its name.
    #[error(
        "table `{table}` has records of former versions and cannot be renamed until the leader has \
         rewritten them; `store-admin table info {table}` shows whether it has finished"
    )]
    BeingTransformed {
        /// The table.
        table: TableName,
    },
    /// The leader rewrites transformed records, and it cannot reach the local content of other nodes.
    #[error(
        "table `{table}` has local content: its records cannot be transformed; create another table for them"
    )]
    LocalTransform {
        /// The table.
        table: TableName,
    },
    /// The schema has reached its limit of tables.
    #[error("the schema holds {tables_max} tables, the most allowed; drop one first")]
    TooManyTables {
        /// The limit.
        tables_max: usize,
    },
}

impl TableName {
    /// Rejects a name that is reserved for the store's own tables.
    ///
    /// # Errors
    /// [`SchemaError::ReservedName`] if it begins with [`TableName::RESERVED_PREFIX`].
    pub fn check_not_reserved(&self) -> Result<(), SchemaError> {
        match self.starts_with(Self::RESERVED_PREFIX) {
            true => Err(SchemaError::ReservedName { table: self.clone() }),
            false => Ok(()),
        }
    }
}
