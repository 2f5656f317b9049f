//! What a caller asks for: guards that must hold, and operations that become effects if they do.

use std::sync::Arc;

use bytes::Bytes;
use serde::{Deserialize, Serialize};
use tabularaft_schema::__private::LayoutChange;
use tabularaft_schema::{Layout, RecordShape, SchemaChange, TableDef, TableId, TableKind, TableName};
use tabularaft_store::{LogIndex, MemberChange, OpResult, OpResults, Position};

use super::client_order::{GivenUpNumbers, WriteStamp};
use super::durability::Durability;
use super::guard::Guard;
use super::hot::row_lock_table::LockId;
use super::update::Update;
use crate::system::op::SystemOp;

/// What each function call counts for in the proposer's room, so that the results of all calls in flight fit into
/// [`RESULT_BYTES_PER_INCARNATION`](tabularaft_store::RESULT_BYTES_PER_INCARNATION).
const CALL_ROOM_BYTES: usize = 256 * 1024;
/// The limits of one [`Op::DeleteIfUnchanged`], in records and in bytes of their keys.
const DELETIONS_MAX: usize = 500;
const DELETIONS_BYTES: usize = 128 * 1024;

/// One request: all of its operations happen at one log index, or none.
///
/// Wire format: add, never change or reuse a variant.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub struct Request {
    pub guards: Vec<Guard>,
    pub ops: Vec<Op>,
    /// The record versions of what it writes, by table; version 1 is left out. The leader converts the records to
    /// the version that the table has by then.
    pub record_versions: Vec<(TableId, u32)>,
    /// The caller does not need the results of the single operations, so the log does not keep them.
    pub silent: bool,
    /// A lock that is released as soon as this request is decided, whatever the outcome.
    pub releases: Option<LockId>,
    pub durability: Durability,
    /// Its records were stored before, in a backup or on another shard, so they are no new values.
    #[serde(default)]
    pub is_copy: bool,
}

impl Request {
    pub fn one(op: Op) -> Self {
        Self { silent: false, ..Self::transaction(Vec::new(), vec![op], None) }
    }

    pub fn guarded(guard: Guard, op: Op) -> Self {
        Self { silent: false, ..Self::transaction(vec![guard], vec![op], None) }
    }

    /// A whole transaction.
    pub fn transaction(guards: Vec<Guard>, ops: Vec<Op>, releases: Option<LockId>) -> Self {
        Self {
            guards,
            ops,
            record_versions: Vec::new(),
            silent: true,
            releases,
            durability: Durability::Synced,
            is_copy: false,
        }
    }

    /// Says that the records it writes to a table are of this record version.
    #[must_use]
    pub fn with_record_version(mut self, table: TableId, version: u32) -> Self {
        if version != 1 {
            self.record_versions.push((table, version));
        }
        self
    }

    /// The condition of a client's write, which is the first guard.
    pub(super) fn client_order(&self) -> Option<(Position, WriteStamp)> {
        match self.guards.first()? {
            Guard::InOrder { seen, stamp } => Some((*seen, *stamp)),
            _ => None,
        }
    }

    /// The earlier writes of its client that must not follow this request.
    pub(super) fn given_up(&self) -> Option<GivenUpNumbers> {
        match self.guards.first()? {
            Guard::GivenUp(numbers) => Some(numbers.clone()),
            _ => None,
        }
    }

    pub(crate) fn writes_records(&self) -> bool {
        self.ops.iter().any(|op| op.table().is_some())
    }

    /// Exclusive requests change what other decisions are based on, so they are decided with nothing in flight.
    pub(crate) fn is_exclusive(&self) -> bool {
        self.ops.iter().any(Op::is_exclusive)
    }

    /// An estimate of the bytes this request adds to a batch.
    pub fn bytes(&self) -> usize {
        let guards: usize = self.guards.iter().map(Guard::bytes).sum();
        32 + guards + 12 * self.record_versions.len() + self.ops.iter().map(Op::bytes).sum::<usize>()
    }

    /// What it takes beyond its own bytes of the room for requests without an outcome. Results of functions are kept until
    /// they have arrived, so calls count for more: the exactly-once window has room for all calls in flight.
    pub(crate) fn reply_room_bytes(&self) -> usize {
        let is_call = |op: &&Op| matches!(op, Op::Update { change: Update::Call { .. }, .. });
        let calls = if self.silent { 0 } else { self.ops.iter().filter(is_call).count() };
        calls * CALL_ROOM_BYTES
    }
}

/// A committed request. Its caller is notified once it is applied on the caller's node.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Committed {
    pub index: LogIndex,
    /// The results of its operations, unless it is silent.
    pub results: OpResults,
}

impl Committed {
    /// For a request of one operation that may do nothing.
    pub fn had_effect(&self) -> bool {
        self.results.first() == Some(&OpResult::HadEffect(true))
    }
}

/// One operation on one record, table or the schema.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub enum Op {
    /// Inserts or replaces; in a bag adds the record unless it is there.
    Put {
        table: TableId,
        key: Bytes,
        value: Bytes,
    },
    /// Inserts, rejected if the key is taken.
    InsertNew {
        table: TableId,
        key: Bytes,
        value: Bytes,
    },
    /// Deletes the record, or in a bag all records, under the key.
    Delete {
        table: TableId,
        key: Bytes,
    },
    /// Deletes exactly this record.
    DeleteObject {
        table: TableId,
        key: Bytes,
        value: Bytes,
    },
    /// Changes the record based on its present value.
    Update {
        table: TableId,
        key: Bytes,
        change: Update,
    },
    /// Deletes every record of the table.
    Clear {
        table: TableId,
    },
    /// Declares that no live copy of a ram table is left: it starts again, empty, on every node.
    Restart {
        table: TableId,
    },
    Schema(SchemaChange),
    Member(MemberChange),
    /// Changes nothing; the entry says that all requests before it have been answered.
    Nothing,
    /// Marks an index at which every node captures a view.
    Barrier {
        token: u64,
    },
    /// Deletes the records under these storage keys that still have these versions. The leader uses it for
    /// cleanup, also in read-only tables.
    DeleteIfUnchanged {
        table: TableId,
        records: Vec<(Bytes, u64)>,
    },
    /// Gives the records of a table another shape. All records of versions up to `checked` are known to be fit for it.
    Transform {
        table: TableName,
        shape: RecordShape,
        checked: u64,
    },
    /// Migrates records of former record versions to this one, if they have not changed since they were read.
    Rewrite {
        table: TableId,
        record_version: u32,
        records: Vec<Rewritten>,
    },
    /// Logs the cluster's time, and the last version that had been written by then; see `replica::ttl`. Has no
    /// effect if the last logged time is not `after_ms`: the clock must not run ahead.
    Clock {
        at_ms: u64,
        upto: u64,
        after_ms: Option<u64>,
    },
    /// Changes a system table.
    System(SystemOp),
    /// Creates the table of a record type, or expands it for that type. Has an effect if the table is new.
    Declare {
        def: Box<TableDef>,
        layout: Arc<Layout>,
    },
    /// Changes a layout. All records of versions up to `checked` are known to be fit for it.
    Reshape {
        change: LayoutChange,
        checked: u64,
    },
    /// As `Put`, but the record keeps its owner. In a bag, `former` is the record that the request has deleted for this one.
    Edit {
        table: TableId,
        key: Bytes,
        value: Bytes,
        former: Option<Bytes>,
    },
}

impl Op {
    /// Writes a record that was changed, and not replaced as a whole. `former` is what the record was.
    pub fn edit(table: TableId, def: &TableDef, key: Bytes, value: Bytes, former: &[u8]) -> Self {
        if !def.options.owned {
            return Op::Put { table, key, value };
        }
        Op::Edit {
            table,
            key,
            value,
            former: (def.kind == TableKind::Bag).then(|| Bytes::copy_from_slice(former)),
        }
    }

    /// Whether it may leave a record that was not there, or another one.
    pub fn stores_record(&self) -> bool {
        matches!(self, Op::Put { .. } | Op::InsertNew { .. } | Op::Update { .. } | Op::Edit { .. })
    }

    /// The table whose records it changes, if it is one that changes records.
    pub fn table(&self) -> Option<TableId> {
        match self {
            Op::Put { table, .. }
            | Op::Edit { table, .. }
            | Op::InsertNew { table, .. }
            | Op::Delete { table, .. }
            | Op::DeleteObject { table, .. }
            | Op::Update { table, .. }
            | Op::Clear { table }
            | Op::DeleteIfUnchanged { table, .. }
            | Op::Rewrite { table, .. } => Some(*table),
            Op::Restart { .. }
            | Op::Schema(_)
            | Op::Member(_)
            | Op::Nothing
            | Op::Barrier { .. }
            | Op::Declare { .. }
            | Op::Reshape { .. }
            | Op::Transform { .. }
            | Op::System(_)
            | Op::Clock { .. } => None,
        }
    }

    /// The key whose records it changes, if it names one key.
    pub fn key(&self) -> Option<&Bytes> {
        match self {
            Op::Put { key, .. }
            | Op::Edit { key, .. }
            | Op::InsertNew { key, .. }
            | Op::Delete { key, .. }
            | Op::DeleteObject { key, .. }
            | Op::Update { key, .. } => Some(key),
            _ => None,
        }
    }

    /// Whether it changes the application's records or tables, other than by the store's own upkeep.
    pub(super) fn is_of_application(&self) -> bool {
        self.key().is_some()
            || matches!(
                self,
                Op::Clear { .. }
                    | Op::Schema(_)
                    | Op::Declare { .. }
                    | Op::Reshape { .. }
                    | Op::Transform { .. }
            )
    }

    /// See [`Request::is_exclusive`].
    fn is_exclusive(&self) -> bool {
        match self {
            Op::Clear { .. }
            | Op::Restart { .. }
            | Op::Schema(_)
            | Op::Member(_)
            | Op::Barrier { .. }
            | Op::Clock { .. }
            | Op::Declare { .. }
            | Op::Reshape { .. }
            | Op::Transform { .. } => true,
            Op::Put { .. }
            | Op::Edit { .. }
            | Op::InsertNew { .. }
            | Op::Delete { .. }
            | Op::DeleteObject { .. }
            | Op::Update { .. }
            | Op::Nothing
            | Op::DeleteIfUnchanged { .. }
            | Op::System(_)
            | Op::Rewrite { .. } => false,
        }
    }

    /// An estimate of the bytes this operation adds to a batch.
    pub fn bytes(&self) -> usize {
        match self {
            Op::Put { key, value, .. }
            | Op::InsertNew { key, value, .. }
            | Op::DeleteObject { key, value, .. } => key.len() + value.len(),
            Op::Edit { key, value, former, .. } => {
                key.len() + value.len() + former.as_ref().map_or(0, Bytes::len)
            }
            Op::Delete { key, .. } => key.len(),
            Op::System(op) => op.bytes(),
            Op::Rewrite { records, .. } => records.iter().map(Rewritten::bytes).sum(),
            Op::DeleteIfUnchanged { records, .. } => records.iter().map(|(key, _)| key.len() + 8).sum(),
            Op::Update { key, change, .. } => key.len() + change.bytes(),
            Op::Clear { .. }
            | Op::Restart { .. }
            | Op::Schema(_)
            | Op::Member(_)
            | Op::Nothing
            | Op::Barrier { .. }
            | Op::Declare { .. }
            | Op::Reshape { .. }
            | Op::Transform { .. }
            | Op::Clock { .. } => 256,
        }
    }
}

/// A record of a former record version in its new form.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Rewritten {
    /// The storage key under which it was found, with this version.
    pub(crate) key: Bytes,
    pub(crate) version: u64,
    /// The storage key of the new form: another one in a bag.
    pub(crate) to: Bytes,
    pub(crate) value: Bytes,
}

impl Rewritten {
    pub(crate) fn bytes(&self) -> usize {
        16 + self.key.len() + self.to.len() + self.value.len()
    }
}

/// Deletes the records under these storage keys that still have these versions, in as many requests as it takes.
pub(crate) fn conditional_deletions(table: TableId, records: Vec<(Bytes, u64)>) -> Vec<Op> {
    let mut requests: Vec<Vec<(Bytes, u64)>> = Vec::new();
    let mut bytes = DELETIONS_BYTES;
    for (key, version) in records {
        match requests.last_mut().filter(|last| last.len() < DELETIONS_MAX && bytes < DELETIONS_BYTES) {
            Some(last) => last.push((key.clone(), version)),
            None => {
                bytes = 0;
                requests.push(vec![(key.clone(), version)]);
            }
        }
        bytes += key.len();
    }
    requests.into_iter().map(|records| Op::DeleteIfUnchanged { table, records }).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn many_deletions_are_cut_by_number_and_by_bytes() {
        let sizes = |key_bytes: usize, count: u64| -> Vec<usize> {
            let records = (0..count).map(|version| (Bytes::from(vec![7; key_bytes]), version)).collect();
            let length = |op| match op {
                Op::DeleteIfUnchanged { records, .. } => records.len(),
                other => panic!("{other:?}"),
            };
            conditional_deletions(TableId(1), records).into_iter().map(length).collect()
        };
        assert_eq!(sizes(1, 0), [0; 0]);
        assert_eq!(sizes(1, 1_200), [500, 500, 200]);
        assert_eq!(sizes(DELETIONS_BYTES / 2, 5), [2, 2, 1]);
        assert_eq!(sizes(2 * DELETIONS_BYTES, 3), [1, 1, 1]);
    }
}
