//! What the cluster remembers about tables for a later restore.
//!
//! A fact is written beside the change that it describes, and not in the same log entry. So a fact may be missing, as after
//! a crash or in data that an older release has stored, and its reader must be safe without the fact.

use serde::{Deserialize, Serialize};
use tabularaft_schema::{Record, TableName};
use tabularaft_store::View;

use super::read;

/// The last table of this name was dropped while it had a `ttl`.
///
/// Persistent: the order of the fields is the format.
#[derive(Record, Serialize, Deserialize)]
#[record(table = "tabularaft_dropped", kind = "ordered-set", read_only, crate = "tabularaft_schema")]
#[doc(hidden)]
pub struct DroppedTable {
    #[key]
    pub name: String,
    pub ttl_ms: u64,
}

impl DroppedTable {
    pub fn ttl_ms_of(view: &View, table: &TableName) -> Option<u64> {
        Some(read::get::<Self>(view, table.as_str()).ok()??.ttl_ms)
    }
}

/// The last table of this name was dropped while its records expired by this field.
///
/// Persistent: the order of the fields is the format.
#[derive(Record, Serialize, Deserialize)]
#[record(table = "tabularaft_dropped_expiry", kind = "ordered-set", read_only, crate = "tabularaft_schema")]
#[doc(hidden)]
pub struct DroppedExpiry {
    #[key]
    pub name: String,
    pub field: String,
}

impl DroppedExpiry {
    pub fn field_of(view: &View, table: &TableName) -> Option<String> {
        Some(read::get::<Self>(view, table.as_str()).ok()??.field)
    }
}

/// A table of this name has restarted empty, because no member had its records.
///
/// Persistent: the order of the fields is the format.
#[derive(Record, Serialize, Deserialize)]
#[record(table = "tabularaft_restarted", kind = "ordered-set", read_only, crate = "tabularaft_schema")]
#[doc(hidden)]
pub struct RestartedTable {
    #[key]
    pub name: String,
    /// Tells this restart from the earlier restarts.
    pub log_index: u64,
}

impl RestartedTable {
    pub fn log_index_of(view: &View, table: &TableName) -> Option<u64> {
        Some(read::get::<Self>(view, table.as_str()).ok()??.log_index)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_stored_bytes_of_the_facts_stay_readable() {
        let dropped = DroppedTable::decode(b"\x01t\x07").unwrap();
        assert_eq!((DroppedTable::TABLE, &*dropped.name, dropped.ttl_ms), ("tabularaft_dropped", "t", 7));

        let expiry = DroppedExpiry::decode(b"\x01t\x03end").unwrap();
        assert_eq!(
            (DroppedExpiry::TABLE, &*expiry.name, &*expiry.field),
            ("tabularaft_dropped_expiry", "t", "end")
        );

        let restarted = RestartedTable::decode(b"\x01t\x09").unwrap();
        assert_eq!(
            (RestartedTable::TABLE, &*restarted.name, restarted.log_index),
            ("tabularaft_restarted", "t", 9)
        );
    }
}
