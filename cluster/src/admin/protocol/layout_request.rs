//! The administrative requests about the layout of a table, and about its records.

use std::sync::Arc;

use bytes::Bytes;
use serde::{Deserialize, Serialize};
use tabularaft_schema::{CopyMode, Layout, RecordShape, TableDef, TableId, TableName, TableOption};

use super::scans::{Comparison, ScanRequest};
use super::table_ref::TableRef;
use crate::admin::TableInfo;

/// A request about the layout of a table, or about its records.
///
/// Persistent: add, never change or reuse.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
// The simulation's operator matches every variant, so that it misses no new one.
#[cfg_attr(not(feature = "test-hooks"), non_exhaustive)]
pub enum LayoutRequest {
    /// The layout of a table.
    Layout(TableName),
    /// The record versions that the running members use.
    Versions(TableName),
    /// A table is created with a layout; creating an identical one again is no error.
    Create {
        /// Its definition.
        def: Box<TableDef>,
        /// Its layout.
        layout: Arc<Layout>,
        /// Whether a restore creates it. Its name may be reserved then.
        restores: bool,
    },
    /// Records are written, all of them or none, unless the table has changed its shape.
    Put {
        /// The table.
        table: TableRef,
        /// The [`TableLayout::stored_version`] for which the records are encoded. Without a version, the counters of
        /// sequences are only raised, and the tables of shards and of restore groups are refused.
        stored_version: Option<u32>,
        /// Encoded records.
        #[serde(deserialize_with = "super::batch::bounded")]
        records: Vec<Bytes>,
        /// The records come from a backup, so they are no new values.
        #[serde(default)]
        is_copy: bool,
    },
    /// All records of these encoded keys are deleted, at one log index.
    Delete {
        /// The table.
        table: TableRef,
        /// The keys.
        #[serde(deserialize_with = "super::batch::bounded")]
        keys: Vec<Bytes>,
    },
    /// A page of a scan whose records also meet these comparisons.
    Scan(ScanRequest, Vec<Comparison>),
    /// How such a scan finds its records.
    Explain(ScanRequest, Vec<Comparison>),
    /// What a change would lose, as a JSON array of objects with `kind` and `what`.
    Check(TableName, TableChange),
    /// A change is made, unless it loses anything that the operator has not seen. An operation that ends in
    /// [`Outcome::Changed`](super::Outcome::Changed).
    Change {
        /// The table.
        table: TableName,
        /// The change.
        change: TableChange,
        /// The `what` of each loss that [`LayoutRequest::Check`] has named. `None` accepts all that the change implies.
        accepted: Option<Vec<String>>,
    },
    /// Exactly these records are deleted, at one log index. A record that has changed stays.
    DeleteRecords {
        /// The table.
        table: TableRef,
        /// The [`TableLayout::stored_version`] for which the records are encoded.
        stored_version: u32,
        /// Encoded records.
        #[serde(deserialize_with = "super::batch::bounded")]
        records: Vec<Bytes>,
    },
    /// The next part of the count of a scan's records. All parts come from one view, and a part ends at the scan's limit.
    Count(ScanRequest, Vec<Comparison>),
    /// The next records of a scan, in no particular order. Each slice comes from the newest view, so the node holds
    /// nothing between two slices. A record that stays unchanged is in exactly one slice.
    Slice(ScanRequest, Vec<Comparison>),
}

impl LayoutRequest {
    pub(super) fn name(&self) -> &'static str {
        match self {
            Self::Layout(_) => "layout",
            Self::Versions(_) => "record-versions",
            Self::Create { .. } => "table-create",
            Self::Put { .. } => "put-many",
            Self::Delete { .. } => "delete",
            Self::Scan(..) => "scan",
            Self::Explain(..) => "explain",
            Self::Check(..) => "check-change",
            Self::Change { .. } => "table-change",
            Self::DeleteRecords { .. } => "delete-records",
            Self::Count(..) => "count",
            Self::Slice(..) => "slice",
        }
    }
}

/// A change of a table that may lose something.
///
/// Persistent: add, never change or reuse.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[non_exhaustive]
pub enum TableChange {
    /// A contraction to this record version, by default the newest.
    Contract(Option<u32>),
    /// The records get another layout, of a higher record version.
    Transform {
        /// The layout.
        layout: Arc<Layout>,
        /// Whether it ends only when all records are rewritten.
        now: bool,
    },
    /// The same to a shape. Fields that keep their names and stored types keep their logical types.
    Reshape {
        /// The shape.
        shape: RecordShape,
        /// Whether it ends only when all records are rewritten.
        now: bool,
    },
    /// Settings, all at one log index. It does not wait until the nodes hold the table in the new mode.
    Set {
        /// The options that change.
        options: Vec<TableOption>,
        /// The new copy mode of all nodes.
        copy: Option<CopyMode>,
    },
}

impl TableChange {
    /// The text of its audit event.
    pub(crate) fn command(&self, table: &TableName) -> String {
        match self {
            Self::Contract(None) => format!("table contract {table}"),
            Self::Contract(Some(version)) => format!("table contract {table} --to-version {version}"),
            Self::Transform { .. } | Self::Reshape { .. } => format!("table transform {table}"),
            Self::Set { options, copy } => {
                let copy = copy.map(|mode| format!(" --copy {mode}")).unwrap_or_default();
                format!("table set {table} {}{copy}", serde_json::json!(options))
            }
        }
    }
}

/// What converts the records of a table from and to JSON.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct TableLayout {
    /// The table's id.
    pub id: TableId,
    /// The version of its shape. It rises whenever the bytes of the records change.
    pub stored_version: u32,
    /// The layout.
    pub layout: Arc<Layout>,
}

impl TableLayout {
    #[doc(hidden)]
    pub fn of(table: &TableInfo, layout: Arc<Layout>) -> Self {
        Self { id: table.id, stored_version: table.def.shape.version, layout }
    }
}

#[cfg(test)]
mod tests {
    use tabularaft_engine::rpc::fixtures::check_fixtures;

    #[test]
    fn the_requests_have_the_bytes_of_their_fixtures() {
        check_fixtures::<super::LayoutRequest>("admin-v2", "layout-requests");
    }
}
