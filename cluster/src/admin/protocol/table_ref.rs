//! How requests name a table, and give it another name.

use serde::{Deserialize, Serialize};
use tabularaft_schema::{TableId, TableName, TableOption};

/// A table by name and id. The id is never given to another table, so a table that was dropped and created
/// again with another shape while a client was at work answers "not found" instead of misread records.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct TableRef {
    /// Its name, for messages.
    pub name: TableName,
    /// Its id, which identifies the table.
    pub id: TableId,
}

/// A table that is renamed.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct TableSwap {
    /// The table under its present name.
    pub table: TableRef,
    /// The name it gets.
    pub takes: TableName,
    /// The table that must have this name, and is dropped; none may have it if absent.
    pub replaces: Option<TableId>,
    /// Options that it gets at the same time.
    pub options: Vec<TableOption>,
}
