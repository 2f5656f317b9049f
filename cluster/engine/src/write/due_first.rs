//! The leader never hides a due record: it deletes the record before it decides a request that would rest on the record.
//!
//! So a transaction needs no clock. Its closure reads stored records; the deletion of a due one fails its guard, and the closure
//! runs again. An absence that a transaction has seen is thus in the log, and no slower clock of a later leader undoes it.
//!
//! An edit keeps a record's owner. So an edit also rests on no record whose owner is gone: frequent edits would otherwise keep
//! that record from the cleanup, which deletes only unchanged records.

use std::collections::BTreeMap;
use std::ops::Bound;
use std::time::Duration;

use bytes::Bytes;
use tabularaft_schema::{TableId, TableKind};
use tabularaft_store::{
    Effect, Incarnation, IndexBounds, MemberStatus, OpResult, TableView, View, bag_storage_key,
};

use super::decide::Decider;
use super::decided_state::DecidedState;
use super::due::{Due, expires};
use super::guard::{Guard, Space};
use super::hot::row_lock_table::RecordKey;
use super::overlay::with_prefix;
use super::rejection::{Rejection, name, not_applicable};
use super::request::{Op, Request};
use super::size::DELETED_BYTES_MAX;
use crate::base::simulation::{self, Mutation};

/// The most records that one search looks at. A request that needs more waits for the deletions in the background.
const SEARCHED_MAX: usize = 2_000;
/// What a deletion takes beside its key, at most.
const DELETION_BYTES: usize = 40;

/// The voters' time since 1970, if it is known.
pub(crate) type AgreedTime<'t> = &'t dyn Fn() -> Option<Duration>;

impl Decider {
    /// As [`decide`](Self::decide), after the deletion of the due records on which the decision would rest. These deletions are
    /// in `effects` also if the request is rejected.
    #[inline(always)]
    pub(crate) fn decide_without_due(
        &mut self,
        (view, entry): (&View, u64),
        owner: Incarnation,
        request: &Request,
        effects: &mut Vec<Effect>,
        now: AgreedTime<'_>,
    ) -> Result<Vec<OpResult>, Rejection> {
        match self.may_meet_due(view, request) {
            true => self.delete_and_decide((view, entry), owner, request, effects, now),
            false => self.decide(view, entry, owner, request, effects),
        }
    }

    #[inline(never)]
    fn delete_and_decide(
        &mut self,
        (view, entry): (&View, u64),
        owner: Incarnation,
        request: &Request,
        effects: &mut Vec<Effect>,
        now: AgreedTime<'_>,
    ) -> Result<Vec<OpResult>, Rejection> {
        let now = now();
        let mut room = DELETED_BYTES_MAX;
        let mut search = Search::new(self.state(view), now);
        search.named_by(request)?;
        let mut found = search.found;
        loop {
            self.delete_found((view, entry), owner, found, &mut room, effects)?;
            let decision = self.decide(view, entry, owner, request, effects);

            let holders = std::mem::take(&mut self.holders);
            let mut search = Search::new(self.state(view), now);
            match decision {
                Ok(results) => return Ok(search.without_cleared(request, results)),
                Err(Rejection::UniqueViolation { .. }) => search.among(holders)?,
                Err(Rejection::TableFull { ref table, .. }) => search.in_full_table(table)?,
                Err(_) => {}
            }
            found = search.found;
            if found.is_empty() {
                return decision;
            }
        }
    }

    /// Most schemas have no table that expires, and pay only this test.
    fn may_meet_due(&mut self, view: &View, request: &Request) -> bool {
        let schema = view.schema();
        if self.has_expiry.is_none_or(|(version, _)| version != schema.version()) {
            let has_expiry = schema.tables().any(|table| schema.layout(table).expires().is_some());
            self.has_expiry =
                Some((schema.version(), has_expiry && !simulation::has(Mutation::DueRecordsServed)));
        }

        let is_expiring = |table| view.table(table).is_some_and(|copy| expires(copy));
        let tables = || {
            request
                .guards
                .iter()
                .filter_map(Guard::read_table)
                .chain(request.ops.iter().filter_map(Op::table))
        };
        (matches!(self.has_expiry, Some((_, true))) && tables().any(is_expiring))
            || request.ops.iter().any(|op| edited_if_owned(view, op).is_some())
    }

    /// Rejects the request if the deletions take more than `room`. Its next attempt deletes more.
    fn delete_found(
        &mut self,
        (view, entry): (&View, u64),
        owner: Incarnation,
        found: BTreeMap<RecordKey, u64>,
        room: &mut usize,
        effects: &mut Vec<Effect>,
    ) -> Result<(), Rejection> {
        let mut ops = Vec::new();
        let mut outcome = Ok(());
        for ((table, key), version) in found {
            let Some(left) = room.checked_sub(key.len() + DELETION_BYTES) else {
                outcome = view.table(table).map_or(Ok(()), |copy| Err(waits(copy)));
                break;
            };
            *room = left;
            ops.push(Op::DeleteIfUnchanged { table, records: vec![(key, version)] });
        }
        if !ops.is_empty() {
            simulation::mark!("due record deleted before a request");
            self.decide(view, entry, owner, &Request::transaction(Vec::new(), ops, None), effects)?;
        }
        outcome
    }
}

fn waits(copy: &TableView) -> Rejection {
    Rejection::ExpiryPending { table: name(copy) }
}

/// The table and the key of an edit in an owned set.
fn edited_if_owned<'a>(view: &'a View, op: &'a Op) -> Option<(&'a TableView, &'a Bytes)> {
    let (Op::Update { table, key, .. } | Op::Edit { table, key, .. }) = op else { return None };
    view.table(*table).filter(|copy| copy.def().options.owned && copy.is_ready()).map(|copy| (&**copy, key))
}

/// Gathers the storage keys and versions of due records.
struct Search<'a> {
    state: DecidedState<'a>,
    now: Option<Duration>,
    found: BTreeMap<RecordKey, u64>,
    /// Whether all due records are found, for each table that was searched as a whole.
    is_complete: BTreeMap<TableId, bool>,
}

impl<'a> Search<'a> {
    fn new(state: DecidedState<'a>, now: Option<Duration>) -> Self {
        Self { state, now, found: BTreeMap::new(), is_complete: BTreeMap::new() }
    }

    /// `None` if the table's records do not expire, or if the decision will find fault with the table.
    fn expiring(&self, table: TableId) -> Result<Option<(&'a TableView, Due)>, Rejection> {
        let Some(copy) = self.state.view.table(table).filter(|copy| expires(copy) && copy.is_ready()) else {
            return Ok(None);
        };
        let now = self.now.ok_or_else(|| waits(copy))?;
        Ok(Due::of(copy, || now).map(|due| (&**copy, due)))
    }

    fn named_by(&mut self, request: &Request) -> Result<(), Rejection> {
        for guard in &request.guards {
            let Some((copy, due)) = guard.read_table().map_or(Ok(None), |table| self.expiring(table))? else {
                continue;
            };
            match guard {
                Guard::Range { space: Space::Primary, low, high, .. } => {
                    let bound = |bound: &Bound<Bytes>| bound.as_ref().map(|key| key.to_vec());
                    self.between(copy, due, &IndexBounds { low: bound(low), high: bound(high) })?;
                }
                // A scan of an index also guards each record that it has visited.
                guard => guard.key().map_or(Ok(()), |key| self.at(copy, due, key))?,
            }
        }

        for op in &request.ops {
            if let Some((copy, key)) = edited_if_owned(self.state.view, op) {
                self.if_orphaned(copy, key)?;
            }
            // The leader's own deletions and rewrites need no time.
            let Some(table) = op.table().filter(|_| op.is_of_application()) else { continue };
            let Some(((copy, due), key)) = self.expiring(table)?.zip(op.key()) else { continue };
            let is_as_stored =
                || copy.upgrade().is_none() && copy.layout().oldest_version() == copy.layout().version();
            match op {
                _ if copy.def().kind != TableKind::Bag => self.at(copy, due, key)?,
                Op::Put { value, .. } | Op::DeleteObject { value, .. } if is_as_stored() => {
                    self.at(copy, due, &bag_storage_key(key, value))?;
                }
                _ => self.between(copy, due, &IndexBounds::prefix(key))?,
            }
        }
        Ok(())
    }

    fn among(&mut self, records: Vec<RecordKey>) -> Result<(), Rejection> {
        for (table, key) in records {
            self.expiring(table)?.map_or(Ok(()), |(copy, due)| self.at(copy, due, &key))?;
        }
        Ok(())
    }

    fn in_full_table(&mut self, name: &str) -> Result<(), Rejection> {
        let Some(table) = self.state.view.schema().table(name) else { return Ok(()) };
        self.expiring(table.id)?.map_or(Ok(()), |(copy, due)| self.between(copy, due, &IndexBounds::ALL))
    }

    /// A clear deletes the due records too, and does not count them. It is decided with nothing in flight.
    fn without_cleared(&self, request: &Request, mut results: Vec<OpResult>) -> Vec<OpResult> {
        for (op, result) in request.ops.iter().zip(&mut results) {
            if let (Op::Clear { table }, OpResult::Count(count)) = (op, result)
                && let Ok(Some((copy, due))) = self.expiring(*table)
            {
                *count = count.saturating_sub(due.count(copy).unwrap_or(0));
            }
        }
        results
    }

    fn at(&mut self, copy: &TableView, due: Due, key: &Bytes) -> Result<(), Rejection> {
        let version = match self.state.overlay.get(copy.id(), key) {
            Some(pending) => {
                pending.row.as_ref().filter(|row| due.has(copy, &row.value)).map(|row| row.version)
            }
            None => copy
                .get_with(key, |row| due.has_row(copy, row).then(|| row.version()))
                .map_err(|error| not_applicable(copy.def(), error))?
                .flatten(),
        };
        self.found.extend(version.map(|version| ((copy.id(), key.clone()), version)));
        Ok(())
    }

    fn if_orphaned(&mut self, copy: &TableView, key: &Bytes) -> Result<(), Rejection> {
        let system = self.state.view.system();
        let is_down = |owner: Incarnation| {
            system.members.get(&owner.node).is_some_and(|it| it.status == MemberStatus::Down)
        };
        let row = self.state.row(copy, key)?;
        let orphan =
            row.filter(|row| row.owner.is_some_and(|owner| system.has_ended(owner) || is_down(owner)));
        self.found.extend(orphan.map(|row| ((copy.id(), key.clone()), row.version)));
        Ok(())
    }

    /// Usually few records of the table are due, and all of them are taken. Beside a backlog, a short range is searched by itself.
    fn between(&mut self, copy: &TableView, due: Due, bounds: &IndexBounds) -> Result<(), Rejection> {
        if self.in_table(copy, due)? {
            return Ok(());
        }
        if !copy.is_ordered() && copy.len() > SEARCHED_MAX as u64 {
            return Err(waits(copy));
        }
        for (searched, stored) in copy.range(bounds.as_bytes(), false, None).enumerate() {
            if searched == SEARCHED_MAX {
                return Err(waits(copy));
            }
            let stored = stored.map_err(|error| not_applicable(copy.def(), error))?;
            if due.has_row(copy, stored.row()) {
                self.at(copy, due, &Bytes::copy_from_slice(stored.key()))?;
            }
        }
        Ok(())
    }

    /// Finds the due records in flight, and those of the view unless they are too many. Returns whether it has found all.
    fn in_table(&mut self, copy: &TableView, due: Due) -> Result<bool, Rejection> {
        if let Some(is_complete) = self.is_complete.get(&copy.id()) {
            return Ok(*is_complete);
        }
        for (key, pending) in with_prefix(&self.state.overlay.rows, copy.id(), &Bytes::new()) {
            let row = pending.row.as_ref().filter(|row| due.has(copy, &row.value));
            self.found.extend(row.map(|row| ((copy.id(), key.clone()), row.version)));
        }

        let entries =
            due.entries(copy).map(|entries| entries.take(SEARCHED_MAX + 1).collect::<Result<Vec<_>, _>>());
        let entries = entries.transpose().map_err(|error| not_applicable(copy.def(), error))?;
        let entries = entries.filter(|entries| entries.len() <= SEARCHED_MAX);
        self.is_complete.insert(copy.id(), entries.is_some());
        let Some(entries) = entries else { return Ok(false) };
        for entry in entries {
            self.at(copy, due, &Bytes::copy_from_slice(entry.storage_key()))?;
        }
        Ok(true)
    }
}
