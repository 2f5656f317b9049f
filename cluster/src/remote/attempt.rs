//! What one attempt of a remote transaction has read and written.

use std::ops::Bound;
use std::sync::Arc;
use std::time::Instant;

use parking_lot::Mutex;
use tabularaft_engine::error::{ReadError, RemoteError, TooLarge};
use tabularaft_engine::write::{Durability, Guard, Op, Space};
use tabularaft_schema::TableId;

use super::message::{Opened, What};
use crate::data::transaction::{TxError, check_size};

/// What an operation takes beside its key and its record.
const OP_BYTES: usize = 16;

pub(super) struct Attempt {
    pub(super) deadline: Instant,
    pub(super) collected: Mutex<Collected>,
}

#[derive(Default)]
pub(super) struct Collected {
    /// A table that was opened, for the limits of its node.
    pub(super) limits: Option<Arc<Opened>>,
    pub(super) guards: Vec<Guard>,
    /// The records that scans of indexes have visited. The planner decides how many these are, so they are not counted
    /// against the limits.
    pub(super) visited: Vec<Guard>,
    /// Their records are in the shapes of their tables.
    pub(super) ops: Vec<Op>,
    /// Writes that are not counted against the limits.
    pub(super) bulk: Vec<Op>,
    /// As in a `Request`.
    pub(super) is_copy: bool,
    pub(super) bytes: usize,
    pub(super) durability: Durability,
    pub(super) has_ended: bool,
}

impl Attempt {
    /// The writes so far that a read may meet.
    pub(super) fn written(&self, table: TableId, what: &What) -> Vec<Op> {
        let is_met = |op: &&Op| {
            op.table() == Some(table)
                && !matches!(what, What::Keys(keys) if !keys.iter().any(|key| key == key_of(op)))
        };
        self.collected.lock().ops.iter().filter(is_met).cloned().collect()
    }

    pub(super) fn note_reads(&self, mut guards: Vec<Guard>) {
        let mut collected = self.collected.lock();
        if guards.iter().any(|guard| matches!(guard, Guard::Range { space: Space::Index(_), .. })) {
            collected.visited.extend(guards.extract_if(.., |guard| matches!(guard, Guard::Unchanged { .. })));
        }

        collected.bytes += guards.iter().map(Guard::bytes).sum::<usize>();
        collected.guards.extend(guards);
    }

    pub(super) fn push(&self, op: Op) -> Result<(), TxError> {
        let mut collected = self.collected.lock();
        if collected.has_ended {
            return Err(ReadError::from(RemoteError::Invalid(
                "the transaction has ended; write inside its closure".to_owned(),
            ))
            .into());
        }
        collected.bytes += op.bytes() + OP_BYTES;
        collected.ops.push(op);
        Ok(collected.check_size()?)
    }
}

impl Collected {
    pub(super) fn check_size(&self) -> Result<(), TooLarge> {
        self.check_size_with(&[])
    }

    /// Guards each visited record, or their whole tables if the records do not fit.
    pub(super) fn guard_visited(&mut self) {
        if self.check_size_with(&self.visited).is_ok() {
            return self.guards.append(&mut self.visited);
        }

        for guard in &mut self.guards {
            if let Guard::Range { table, space: Space::Index(_), at, .. } = *guard {
                *guard = Guard::Range {
                    table,
                    space: Space::Primary,
                    low: Bound::Unbounded,
                    high: Bound::Unbounded,
                    at,
                };
            }
        }
    }

    fn check_size_with(&self, more: &[Guard]) -> Result<(), TooLarge> {
        let Some(limits) = &self.limits else { return Ok(()) };
        check_size(
            (self.guards.len() + self.ops.len() + more.len(), limits.records_max as usize),
            (self.bytes + more.iter().map(Guard::bytes).sum::<usize>(), limits.bytes_max as usize),
        )
    }
}

pub(super) fn key_of(op: &Op) -> &[u8] {
    op.key().map_or(&[], |key| key)
}
