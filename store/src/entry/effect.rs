//! Effects: what the sequencer decides and every node applies without deciding anything again.

use bytes::Bytes;
use serde::{Deserialize, Serialize};
use tabularaft_schema::__private::LayoutChange;
use tabularaft_schema::{SchemaChange, TableId};

use crate::data_dir::incarnation::Incarnation;
use crate::replicated::member_change::MemberChange;

/// One decided change. Applying it needs no clock, no randomness and no look at other records.
///
/// `B` holds keys and values; it is a slice of the log entry only while that is decoded.
/// Persistent: add variants at the end, never change or reuse one.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[non_exhaustive]
pub enum Effect<B = Bytes> {
    /// The record under `key` is `value` from now on.
    Put {
        /// The table.
        table: TableId,
        /// The storage key: the encoded key, and in a bag a digest of the record after it.
        key: B,
        /// The record's bytes.
        value: B,
        /// The record's new version, greater than every version before it in the cluster; or, if the record is only
        /// rewritten in the present shape, the version that it already has.
        version: u64,
        /// In `owned` tables: the incarnation whose end deletes the record.
        owner: Option<Incarnation>,
    },
    /// There is no record under `key` from now on.
    Delete {
        /// The table.
        table: TableId,
        /// The storage key.
        key: B,
        /// The version of the deletion, so that a later record's version is greater still.
        version: u64,
    },
    /// All records under this key of a bag are deleted.
    DeleteKey {
        /// The table.
        table: TableId,
        /// The encoded key.
        key: B,
        /// The version of the deletions.
        version: u64,
    },
    /// The table holds no record from now on.
    Clear {
        /// The table.
        table: TableId,
        /// The version of the clearing.
        version: u64,
    },
    /// The schema changes.
    ///
    /// The activation of an active index changes no schema. Before a migration in the same entry, it confirms that the
    /// migration keeps the index's values.
    Schema(SchemaChange),
    /// The membership of the cluster changes, as far as the store keeps it.
    Member(MemberChange),
    /// Every node keeps its view right after this entry, so that the copies of all nodes can be compared at one
    /// log index.
    Barrier {
        /// Names the kept view.
        token: u64,
    },
    /// The cluster's clock advances.
    Clock {
        /// Milliseconds that certainly have passed, never less than what was logged before.
        at_ms: u64,
        /// Every version up to this one had been written by then.
        upto: u64,
    },
    /// A table is created with a layout, or gets another one.
    Layout(LayoutChange),
}

impl Effect {
    /// The version that this effect uses up, if it changes records.
    pub fn version(&self) -> Option<u64> {
        match self {
            Effect::Put { version, .. }
            | Effect::Delete { version, .. }
            | Effect::DeleteKey { version, .. }
            | Effect::Clear { version, .. } => Some(*version),
            Effect::Schema(_)
            | Effect::Layout(_)
            | Effect::Member(_)
            | Effect::Barrier { .. }
            | Effect::Clock { .. } => None,
        }
    }

    /// The table whose records this effect changes, if any.
    pub fn table(&self) -> Option<TableId> {
        match self {
            Effect::Put { table, .. }
            | Effect::Delete { table, .. }
            | Effect::DeleteKey { table, .. }
            | Effect::Clear { table, .. } => Some(*table),
            Effect::Schema(_)
            | Effect::Layout(_)
            | Effect::Member(_)
            | Effect::Barrier { .. }
            | Effect::Clock { .. } => None,
        }
    }
}
