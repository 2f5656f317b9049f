//! Moves the records of a bag that are in the way of another record, while the bag has records of former versions.
//!
//! A storage key comes from the stored bytes, whatever their record version. If a migration doubles a number, the new
//! form of 2 needs the storage key at which the old 4 still lies. That record has to move first, and may find a third
//! one in its way. A swap closes such a chain to a cycle.

use std::collections::{BTreeSet, VecDeque};

use bytes::Bytes;
use tabularaft_store::os::activity::note_step;
use tabularaft_store::{Incarnation, Row, TableView, bag_storage_key, key_of_storage_key};

use super::pending_effects::PendingEffects;
use super::rejection::{Rejection, not_applicable};
use super::request::Rewritten;

/// At least what the deletion and the write of a moved record take in an entry, besides keys and record.
const MOVE_OVERHEAD_BYTES: usize = 80;

/// A record of a former version on its way into the present form.
pub(super) struct RecordMove {
    record: Rewritten,
    bytes_before: usize,
    owner: Option<Incarnation>,
}

impl RecordMove {
    /// `row` is what the view has under `record.key`.
    pub(super) fn new(record: Rewritten, row: &Row) -> Self {
        Self { record, bytes_before: row.value().len(), owner: row.owner() }
    }

    /// The move of the record under a storage key, if its present form belongs under another one.
    fn away_from(pending: &PendingEffects, copy: &TableView, key: &Bytes) -> Result<Option<Self>, Rejection> {
        // Whatever has been decided since the view is in the present form.
        if copy.upgrade().is_none() || pending.is_changed_since_view(copy.id(), key) {
            return Ok(None);
        }
        let row = copy.get(key).map_err(|error| not_applicable(copy.def(), error))?;
        let Some(row) = row.filter(|row| row.record_version() != copy.def().shape.version) else {
            return Ok(None);
        };

        let value = copy.record_of(row.as_row_ref()).map_err(|error| not_applicable(copy.def(), error))?;
        let value = Bytes::copy_from_slice(&value);
        let to = bag_storage_key(key_of_storage_key(copy.def(), key), &value);
        let record = Rewritten { key: key.clone(), version: row.version(), to, value };
        Ok((record.to != record.key).then(|| Self::new(record, &row)))
    }

    fn bytes(&self) -> usize {
        MOVE_OVERHEAD_BYTES + self.record.bytes()
    }
}

/// Moves of which each needs the storage key that the next one leaves.
#[derive(Default)]
struct MoveChain {
    moves: VecDeque<RecordMove>,
    bytes: usize,
    /// The storage keys that the moves leave, also those of postponed moves.
    sources: BTreeSet<Bytes>,
}

impl MoveChain {
    fn push(&mut self, next: RecordMove) {
        note_step();
        self.bytes += next.bytes();
        self.sources.insert(next.record.key.clone());
        self.moves.push_back(next);
    }

    /// The move that the last one waits for, unless the chain has it already.
    fn blocker(&self, pending: &PendingEffects, copy: &TableView) -> Result<Option<RecordMove>, Rejection> {
        match self.moves.back().filter(|last| !self.sources.contains(&last.record.to)) {
            Some(last) => RecordMove::away_from(pending, copy, &last.record.to),
            None => Ok(None),
        }
    }

    /// Postpones the first moves until the others fit. The last move always stays.
    fn shorten_to(&mut self, bytes_max: usize) {
        while self.bytes > bytes_max && self.moves.len() > 1 {
            self.bytes -= self.moves.pop_front().map_or(0, |first| first.bytes());
        }
    }

    /// Whether the last move waits for a postponed one.
    fn is_cut_cycle(&self) -> bool {
        self.moves.back().is_some_and(|last| {
            self.sources.contains(&last.record.to)
                && self.moves.iter().all(|other| other.record.key != last.record.to)
        })
    }

    fn apply(self, pending: &mut PendingEffects, copy: &TableView) -> Result<(), Rejection> {
        // All records leave before the first one arrives, since in a cycle no storage key is free.
        for leaving in &self.moves {
            pending.remove_former(copy, &leaving.record, leaving.bytes_before);
        }
        self.moves
            .iter()
            .try_for_each(|arriving| pending.put_migrated(copy, &arriving.record, arriving.owner))
    }
}

/// How much of an entry the moves of one chain may take.
pub(super) fn chain_bytes_max(pending: &PendingEffects) -> usize {
    pending.rules.effects_bytes_max / 2
}

/// Rewrites a record, and all records in its way. Of a chain that is too long for one entry only the end moves, and
/// the next pass of the migration finds the rest.
pub(super) fn move_record(
    pending: &mut PendingEffects,
    copy: &TableView,
    first: RecordMove,
) -> Result<(), Rejection> {
    let mut chain = MoveChain::default();
    chain.push(first);
    while let Some(next) = chain.blocker(pending, copy)? {
        chain.push(next);
        chain.shorten_to(chain_bytes_max(pending));
    }

    if chain.is_cut_cycle() {
        let why = "the migration turns records of one key into each other, in a cycle that is too large for one \
                   write: delete a record of the cycle, and insert that record again after the rewrite";
        return Err(not_applicable(copy.def(), why));
    }
    chain.apply(pending, copy)
}

/// Frees the storage key of a new record of a bag from a record of a former version.
pub(super) fn make_room(
    pending: &mut PendingEffects,
    copy: &TableView,
    key: &Bytes,
) -> Result<(), Rejection> {
    let mut chain = MoveChain::default();
    let mut blocker = RecordMove::away_from(pending, copy, key)?;
    while let Some(next) = blocker {
        chain.push(next);
        if chain.bytes > chain_bytes_max(pending) {
            let why = "too many records of the key have to be rewritten before this record can be stored: wait \
                       until the table is transformed, and write the record again";
            return Err(not_applicable(copy.def(), why));
        }
        blocker = chain.blocker(pending, copy)?;
    }
    chain.apply(pending, copy)
}
