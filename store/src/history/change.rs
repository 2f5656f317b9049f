//! What an entry has changed.

use std::sync::Arc;

use bytes::Bytes;
use serde::{Deserialize, Serialize};
use tabularaft_schema::{Layout, TableDef, TableId};

use crate::data_dir::incarnation::Incarnation;
use crate::entry::position::Position;
use crate::replicated::member::{Member, MemberStatus};
use crate::replicated::member_change::MemberChange;
use crate::table::bag_key::key_of_storage_key;
use crate::table::row::Row;

/// Everything that one entry of the log has changed on this node, in order. Requests that were decided together are
/// in one entry, and so are all operations of a transaction.
#[derive(Debug)]
pub struct HistoryEntry {
    /// The entry's position in the log.
    pub position: Position,
    /// Never empty.
    pub changes: Vec<Change>,
}

/// One change. Keys and values share the memory of the entry's payload.
#[derive(Debug, Clone)]
pub enum Change {
    /// A record was written.
    Put {
        /// The table.
        table: TableId,
        /// The table's definition then.
        def: Arc<TableDef>,
        /// Its layout then.
        layout: Arc<Layout>,
        /// The storage key: the encoded key, and in a bag a digest of the record after it.
        key: Bytes,
        /// What was under the key before.
        old: Option<Row>,
        /// What is under the key now.
        new: NewRow,
    },
    /// A record was deleted.
    Delete {
        /// The table.
        table: TableId,
        /// The table's definition then.
        def: Arc<TableDef>,
        /// Its layout then.
        layout: Arc<Layout>,
        /// The storage key.
        key: Bytes,
        /// What was under the key.
        old: Row,
    },
    /// All records of a table were deleted.
    Clear {
        /// The table.
        table: TableId,
        /// The table's definition then.
        def: Arc<TableDef>,
    },
    /// Something happened to a table as a whole.
    Table {
        /// The table.
        table: TableId,
        /// Its definition; of a table that was altered the new one, of one that was dropped the last one.
        def: Arc<TableDef>,
        /// What happened.
        event: TableEvent,
    },
    /// A member of the cluster joined, started or left.
    Member(Box<ChangedMember>),
}

/// A change of the members, with its result.
#[derive(Debug, Clone)]
pub struct ChangedMember {
    /// The change.
    pub change: MemberChange,
    /// The member after it, unless the change is about none.
    pub member: Option<Member>,
    /// Its status before, unless it is new.
    pub previous: Option<MemberStatus>,
}

/// What happened to a table as a whole.
// Persistent: add, never change or reuse.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub enum TableEvent {
    /// It was created, without records.
    Created,
    /// Its definition has changed.
    Altered,
    /// It was dropped with its records.
    Dropped,
    /// A copy of it was completed on this node. Its records are in the view; none of them is listed as a change.
    CopyLoaded,
    /// This node has deleted its copy.
    CopyGivenUp,
}

/// A record as an entry writes it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct NewRow {
    /// The record's bytes.
    pub value: Bytes,
    /// The record's version.
    pub version: u64,
    /// The incarnation it belongs to, in an `owned` table.
    pub owner: Option<Incarnation>,
}

impl Change {
    /// The table that has changed; `None` for a change of members.
    #[must_use]
    pub fn table(&self) -> Option<TableId> {
        self.table_and_def().map(|(table, _)| table)
    }

    /// The definition that the table had.
    #[must_use]
    pub fn def(&self) -> Option<&Arc<TableDef>> {
        self.table_and_def().map(|(_, def)| def)
    }

    /// The layout of the record that has changed.
    #[must_use]
    pub fn layout(&self) -> Option<&Arc<Layout>> {
        match self {
            Change::Put { layout, .. } | Change::Delete { layout, .. } => Some(layout),
            Change::Clear { .. } | Change::Table { .. } | Change::Member(_) => None,
        }
    }

    /// Whether the record that was under the key could not be migrated, so that it has another shape than the table.
    #[must_use]
    pub fn has_unmigrated_record(&self) -> bool {
        match self {
            Change::Put { old: Some(old), def, .. } | Change::Delete { old, def, .. } => {
                old.record_version() != def.shape.version
            }
            _ => false,
        }
    }

    /// The storage key of the record that has changed.
    #[must_use]
    pub fn storage_key(&self) -> Option<&Bytes> {
        match self {
            Change::Put { key, .. } | Change::Delete { key, .. } => Some(key),
            Change::Clear { .. } | Change::Table { .. } | Change::Member(_) => None,
        }
    }

    /// The encoded key of the record that has changed.
    #[must_use]
    pub fn key(&self) -> Option<Bytes> {
        let (def, key) = (self.def()?, self.storage_key()?);
        Some(key.slice(..key_of_storage_key(def, key).len()))
    }

    /// The bytes of the record that was under the key, and its version.
    #[must_use]
    pub fn old_record(&self) -> Option<(&[u8], u64)> {
        match self {
            Change::Put { old: Some(old), .. } | Change::Delete { old, .. } => {
                Some((old.value(), old.version()))
            }
            _ => None,
        }
    }

    /// The bytes of the record that is under the key now, and its version.
    #[must_use]
    pub fn new_record(&self) -> Option<(&[u8], u64)> {
        match self {
            Change::Put { new, .. } => Some((&new.value, new.version)),
            _ => None,
        }
    }

    /// The memory that the change takes besides the payload of its entry.
    pub(crate) fn bytes(&self) -> usize {
        let old = match self {
            Change::Put { old, .. } => old.as_ref().map_or(0, Row::heap_bytes),
            // A deletion of several records under one key of a bag allocates their storage keys.
            Change::Delete { key, old, .. } => key.len() + old.heap_bytes(),
            Change::Clear { .. } | Change::Table { .. } => 0,
            Change::Member(_) => size_of::<ChangedMember>(),
        };
        size_of::<Self>() + old
    }

    fn table_and_def(&self) -> Option<(TableId, &Arc<TableDef>)> {
        match self {
            Change::Put { table, def, .. }
            | Change::Delete { table, def, .. }
            | Change::Clear { table, def }
            | Change::Table { table, def, .. } => Some((*table, def)),
            Change::Member(_) => None,
        }
    }
}
