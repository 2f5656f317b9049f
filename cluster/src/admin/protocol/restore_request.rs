//! The steps of a restore that need the node's knowledge, and what the node tells a restore about its cluster.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use bytes::Bytes;
use serde::{Deserialize, Serialize};
use tabularaft_engine::base::text::joined;
use tabularaft_schema::{CopyMode, Layout, NodeName, TableDef, TableId, TableName, TableOption};

use super::table_ref::{TableRef, TableSwap};

/// A step of a restore.
///
/// Persistent: add, never change or reuse.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[non_exhaustive]
pub enum RestoreRequest {
    /// The cluster's epoch, and how the programs of all members use these tables. Answered in JSON.
    Survey(Vec<TableName>),
    /// How the program of this node uses these tables. Answered in JSON.
    Program(Vec<TableName>),
    /// Record versions jump above those of the cluster that wrote the backup.
    RaiseEpoch {
        /// The lowest epoch that the cluster has afterwards.
        at_least: u16,
        /// The time of the backup.
        not_before_unix_ms: u64,
    },
    /// The counters of sequences rise.
    RaiseCounters {
        /// The name of each sequence, and the last id that the backup knows.
        counters: Vec<(String, u64)>,
        /// How many further ids each sequence skips.
        skip: u64,
    },
    /// The program of a member migrates, expands and indexes a hidden table. An operation.
    Prepare {
        /// The member.
        member: NodeName,
        /// The hidden table.
        table: TableRef,
        /// The name under which the program has declared its record type.
        takes: TableName,
        /// Options that the hidden table gets first, since a declaration is judged by them.
        options: Vec<TableOption>,
    },
    /// Tables are renamed, and the tables that had the new names are dropped, all at one log index, if those are still as they
    /// were checked.
    Swap {
        /// One for each table.
        swaps: Vec<TableSwap>,
        /// Nothing is swapped if one of these tables holds a record.
        empty: Vec<TableId>,
        /// The definitions of the replaced tables on which the restore has based its decisions.
        checked: Vec<TableDef>,
        /// Hidden tables, each with the field by which its records are to expire, or with none.
        expires: Vec<(TableRef, Option<String>)>,
    },
    /// As [`AdminRequest::ContentDigest`](super::AdminRequest::ContentDigest), for a table that takes longer to read than a
    /// request may. An operation.
    Digest {
        /// The hidden table.
        table: TableRef,
    },
    /// What the cluster knows about tables of these names, beyond their definitions. Answered in JSON.
    Facts(Vec<TableName>),
    /// Single nodes hold a hidden table in their own modes. An operation.
    SetCopies {
        /// The hidden table.
        table: TableRef,
        /// `None`: the node holds no copy.
        modes: BTreeMap<NodeName, Option<CopyMode>>,
    },
    /// Writes those of the records that the table lacks, and overwrites no record. Answered in JSON.
    PutAbsent {
        /// The table.
        table: TableRef,
        /// The version of the shape for which the records are encoded.
        stored_version: u32,
        /// The encoded records.
        records: Vec<Bytes>,
    },
    /// How many more bytes may be loaded before the next such request; refused if a holder has no room. Answered in JSON.
    Room {
        /// The tables that are left, the present one first, each with the name that it is to have.
        tables: Vec<TableRef>,
        /// What the restore has loaded so far.
        loaded_bytes: u64,
    },
}

impl RestoreRequest {
    /// `None` if the request is no event for the audit log.
    pub(crate) fn audit_text(&self) -> Option<String> {
        Some(match self {
            Self::Survey(_)
            | Self::Program(_)
            | Self::Digest { .. }
            | Self::Facts(_)
            | Self::Room { .. }
            | Self::PutAbsent { .. } => return None,
            Self::SetCopies { table, .. } => format!("copy-table {}", table.name),

            Self::RaiseEpoch { at_least, .. } => format!("restore --epoch {at_least}"),
            Self::RaiseCounters { skip, .. } => format!("restore tabularaft.sequence --skip-ids {skip}"),
            Self::Prepare { table, .. } => format!("table transform {}", table.name),
            Self::Swap { swaps, .. } => {
                format!("restore {}", joined(swaps.iter().map(|swap| &swap.takes), " "))
            }
        })
    }
}

/// The answer to [`RestoreRequest::Survey`].
// Persistent, as JSON, as are the next three: add fields, never change one.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Survey {
    pub(crate) cluster_id: u128,
    /// The ids that the cluster had before its recoveries.
    pub(crate) former_ids: Vec<u128>,
    pub(crate) epoch: u16,
    /// Each program once, with the members that run it. The answering node comes first.
    pub(crate) programs: Vec<(Program, Vec<NodeName>)>,
    /// The members that may be running and have not described their program.
    pub(crate) silent: Vec<NodeName>,
    pub(crate) voters: Vec<NodeName>,
    pub(crate) facts: BTreeMap<TableName, TableFacts>,
    /// The latest of the members' [`Program::restarts`].
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub(crate) restarts: BTreeMap<TableName, u64>,
    /// The names that a new table would take from a sharded table.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) sharded: Vec<TableName>,
    /// Whether the tables `NAME.part` are parts of sharded tables.
    #[serde(default)]
    pub(crate) is_shard: bool,
}

/// The answer to [`RestoreRequest::Facts`], for one name. Not public API.
#[derive(Debug, Default, Serialize, Deserialize)]
#[serde(default)]
#[non_exhaustive]
pub struct TableFacts {
    /// The `ttl` that the last table of this name had when it was dropped.
    pub dropped_ttl_ms: Option<u64>,
    /// The `#[expires]` field that this table had then.
    pub dropped_expires: Option<String>,
    /// The log index at which the table last restarted empty.
    pub restarted_at: Option<u64>,
    /// The nodes that hold the table otherwise than its definition says.
    pub own_modes: BTreeMap<NodeName, Option<CopyMode>>,
    /// About how much of a volume the table's indexes need in a disc-only copy with `stored_indexes`.
    pub stored_index_bytes: u64,
}

/// The answer to [`RestoreRequest::Program`].
#[derive(Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct Program {
    pub(crate) types: Vec<ProgramType>,
    /// The sets of tables that a restore replaces only together.
    pub(crate) groups: BTreeSet<BTreeSet<TableName>>,
    /// The log index at which the running member has seen a table restart empty.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub(crate) restarts: BTreeMap<TableName, u64>,
}

/// A record type with which a program uses a table.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub(crate) struct ProgramType {
    /// What the type declares, under the name of the table.
    pub(crate) def: TableDef,
    pub(crate) layout: Arc<Layout>,
    /// Records of a version below this one need a migration of the program.
    pub(crate) last_migration: u32,
    /// Whether the program has declared the table, and can use the one that is there. Only then does it migrate the backup.
    pub(crate) is_deployed: bool,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_request_keeps_its_bytes() {
        let name = || "t".parse::<TableName>().unwrap();
        let table = || TableRef { name: name(), id: TableId(7) };
        let member = "n@h".parse().unwrap();
        let expires = vec![(table(), Some("e".to_owned()))];
        let requests: [(RestoreRequest, &[u8]); 11] = [
            (RestoreRequest::Survey(vec![name()]), b"\x00\x01\x01t"),
            (RestoreRequest::Program(vec![name()]), b"\x01\x01\x01t"),
            (RestoreRequest::RaiseEpoch { at_least: 3, not_before_unix_ms: 4 }, b"\x02\x03\x04"),
            (
                RestoreRequest::RaiseCounters { counters: vec![("s".into(), 5)], skip: 6 },
                b"\x03\x01\x01s\x05\x06",
            ),
            (
                RestoreRequest::Prepare { member, table: table(), takes: name(), options: Vec::new() },
                b"\x04\x03n@h\x01t\x07\x01t\x00",
            ),
            (
                RestoreRequest::Swap {
                    swaps: Vec::new(),
                    empty: vec![TableId(2)],
                    checked: Vec::new(),
                    expires,
                },
                b"\x05\x00\x01\x02\x00\x01\x01t\x07\x01\x01e",
            ),
            (RestoreRequest::Digest { table: table() }, b"\x06\x01t\x07"),
            (RestoreRequest::Room { tables: Vec::new(), loaded_bytes: 3 }, b"\x0a\x00\x03"),
            (RestoreRequest::Facts(vec![table().name]), b"\x07\x01\x01t"),
            (
                RestoreRequest::SetCopies { table: table(), modes: [("a@b".parse().unwrap(), None)].into() },
                b"\x08\x01t\x07\x01\x03a@b\x00",
            ),
            (
                RestoreRequest::PutAbsent { table: table(), stored_version: 2, records: vec!["r".into()] },
                b"\x09\x01t\x07\x02\x01\x01r",
            ),
        ];
        for (request, bytes) in requests {
            assert_eq!(postcard::to_stdvec(&request).unwrap(), bytes, "{request:?}");
        }
    }
}
