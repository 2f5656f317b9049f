//! Which records each owner may have. An owner is one value of the partition key, so its records are on one shard.
//!
//! An owner's records go back in time only if the shard that served the owner is lost, and then only to the state of the backup
//! or the survivor that serves the owner next. So a write that a surviving shard has acknowledged is never excused.
//! shard-failures.md states these losses.

use std::collections::{BTreeMap, BTreeSet};

use crate::sim::restores::history::{Found, History, Rules, Stamp};

pub(super) const OWNERS: u64 = 8;

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Table {
    Item,
    Mark,
    Session,
}

impl Table {
    pub(super) const ALL: [Self; 3] = [Self::Item, Self::Mark, Self::Session];
}

/// Where a record is. In the bag, `number` tells the records of one key apart.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Place {
    pub(super) table: Table,
    pub(super) owner: u64,
    pub(super) number: u64,
}

/// What each owner may have in each table. The default is empty tables.
#[derive(Debug, Clone, Default)]
pub(super) struct Histories(BTreeMap<(u64, Table), History>);

impl Histories {
    pub(super) fn of(&mut self, owner: u64, table: Table) -> &mut History {
        self.0.entry((owner, table)).or_default()
    }

    /// The writes of this owner that were acknowledged from this time on may be missing.
    pub(super) fn doubt_since(&mut self, owner: u64, since_ms: u64) {
        Table::ALL.into_iter().for_each(|table| self.of(owner, table).doubt_since(since_ms));
    }

    /// The owner's records may be missing from ram tables.
    pub(super) fn lose_memory(&mut self, owner: u64) {
        Table::ALL.into_iter().for_each(|table| self.of(owner, table).has_lost_memory = true);
    }
}

/// A write without an answer yet.
struct PendingWrite {
    place: Place,
    stamp: Option<Stamp>,
    sent_ms: u64,
    /// Whether its answer may be from a shard that is lost.
    is_doubted: bool,
}

#[derive(Default)]
pub(super) struct Ledger {
    pub(super) histories: Histories,
    requests: u64,
    pending: BTreeMap<u64, PendingWrite>,
    /// The owners whose shard is lost, and that no shard has served since; see `Ownership::lose` for the time.
    lost: BTreeMap<u64, Option<u64>>,
    /// What the operator has last asked for. The other tables have no rules.
    session_rules: Rules,
    /// The earliest end that each record was given.
    ends_unix_ms: BTreeMap<Place, u64>,
}

impl Ledger {
    /// The number of the next request, which is also the stamp that the request writes.
    pub(super) fn next_request(&mut self) -> u64 {
        self.requests += 1;
        self.requests
    }

    pub(super) fn send(&mut self, request: u64, place: Place, stamp: Option<Stamp>, now_ms: u64) {
        self.histories.of(place.owner, place.table).send(request, place.number, stamp, now_ms);
        self.pending.insert(request, PendingWrite { place, stamp, sent_ms: now_ms, is_doubted: false });
    }

    pub(super) fn acknowledge(&mut self, request: u64, now_ms: u64) {
        if let Some(write) = self.pending.remove(&request).filter(|write| !write.is_doubted) {
            self.histories.of(write.place.owner, write.place.table).acknowledge(request, now_ms);
        }
    }

    pub(super) fn reject(&mut self, request: u64) {
        if let Some(write) = self.pending.remove(&request) {
            self.histories.of(write.place.owner, write.place.table).reject(request);
        }
    }

    pub(super) fn leave_unknown(&mut self, request: u64) {
        self.pending.remove(&request);
    }

    pub(super) fn has_pending_writes(&self) -> bool {
        !self.pending.is_empty()
    }

    pub(super) fn note_end(&mut self, place: Place, unix_ms: u64) {
        self.ends_unix_ms.entry(place).or_insert(unix_ms);
    }

    pub(super) fn authorize(&mut self, session_rules: Rules) {
        self.session_rules = session_rules;
        (0..OWNERS).for_each(|owner| self.histories.of(owner, Table::Session).authorize(session_rules));
    }

    pub(super) fn lose(&mut self, owner: u64, moved_ms: Option<u64>) {
        self.lost.insert(owner, moved_ms);
        for write in self.pending.values_mut().filter(|write| write.place.owner == owner) {
            write.is_doubted = true;
        }
    }

    /// A shard has begun to serve the owner, with records from `origin`, or else from a move. Returns whether the owner was lost.
    pub(super) fn serve(&mut self, owner: u64, origin: Option<&Histories>) -> bool {
        let Some(moved_ms) = self.lost.remove(&owner) else { return false };
        let Some(origin) = origin else {
            // The source of a move that is undone lacks what the lost target has written.
            if let Some(moved_ms) = moved_ms {
                self.histories.doubt_since(owner, moved_ms);
            }
            return true;
        };

        for table in Table::ALL {
            *self.histories.of(owner, table) = origin.0.get(&(owner, table)).cloned().unwrap_or_default();
        }
        self.histories.of(owner, Table::Session).authorize(self.session_rules);
        for (request, write) in self.pending.iter().filter(|(_, write)| write.place.owner == owner) {
            let history = self.histories.of(owner, write.place.table);
            history.send(*request, write.place.number, write.stamp, write.sent_ms);
        }
        true
    }

    /// The numbers of an owner's records in a table whose ends have passed.
    pub(super) fn ended(&self, owner: u64, table: Table, unix_ms: u64) -> BTreeSet<u64> {
        let own = self.ends_unix_ms.iter().filter(|(place, _)| (place.owner, place.table) == (owner, table));
        own.filter(|(_, end_ms)| **end_ms <= unix_ms).map(|(place, _)| place.number).collect()
    }

    /// Checks what an audit has read, and returns the number of records that have expired.
    pub(super) fn audit(&mut self, owner: u64, table: Table, found: &Found) -> Result<u64, String> {
        let audited = self.histories.of(owner, table).audit(found);
        audited.map_err(|why| format!("owner {owner} in {table:?}: {why}"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const PLACE: Place = Place { table: Table::Item, owner: 3, number: 7 };

    /// The record has the stamp 1 in the backup, and then gets the stamp 2.
    fn written_twice() -> (Ledger, Histories) {
        let mut ledger = Ledger::default();
        ledger.send(1, PLACE, Some(1), 100);
        ledger.acknowledge(1, 110);
        let backup = ledger.histories.clone();
        ledger.send(2, PLACE, Some(2), 200);
        ledger.acknowledge(2, 210);
        (ledger, backup)
    }

    fn accepts(ledger: &Ledger, stamp: Option<Stamp>) -> bool {
        let stamps = stamp.map(|stamp| (PLACE.number, stamp)).into_iter().collect();
        let found = Found { stamps, now_ms: 500, ..Found::default() };
        ledger.histories.clone().of(PLACE.owner, PLACE.table).audit(&found).is_ok()
    }

    #[test]
    fn a_backup_explains_only_the_records_of_an_owner_whose_shard_was_lost() {
        let (mut ledger, backup) = written_twice();
        ledger.serve(PLACE.owner, Some(&backup));
        assert_eq!([None, Some(1), Some(2)].map(|stamp| accepts(&ledger, stamp)), [false, false, true]);

        ledger.lose(PLACE.owner, None);
        ledger.serve(PLACE.owner, Some(&backup));
        assert_eq!([None, Some(1), Some(2)].map(|stamp| accepts(&ledger, stamp)), [false, true, false]);
    }

    #[test]
    fn the_source_of_an_undone_move_may_lack_only_the_writes_after_the_move() {
        let (mut ledger, _) = written_twice();
        ledger.lose(PLACE.owner, Some(150));
        ledger.serve(PLACE.owner, None);
        assert_eq!([None, Some(1)].map(|stamp| accepts(&ledger, stamp)), [false, true]);
    }
}
