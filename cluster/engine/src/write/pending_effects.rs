//! The effects of one request so far. They are adopted as a whole: a rejection half-way leaves nothing behind.

use std::collections::BTreeMap;
use std::sync::Arc;

use bytes::Bytes;
use litemap::LiteMap;
use tabularaft_schema::{Layout, TableId};
use tabularaft_store::os::activity::note_step;
use tabularaft_store::{Effect, Incarnation, SystemState, TableView};

use super::bag_forms::BagForms;
use super::decided_state::DecidedState;
use super::guard::Guard;
use super::hot::row_lock_table::RecordKey;
use super::open_checks::UncheckedChange;
use super::overlay::{PendingRow, is_under, with_prefix};
use super::quota::{Count, Growth, check_growth, check_writable, is_limited};
use super::rejection::{Rejection, name, not_applicable};
use super::request::{Request, Rewritten};

/// Of the stored records that go with a key of a bag, this many are tracked one by one.
pub(super) const EMPTIED_LISTED_MAX: usize = 1_024;

/// The limits for all requests of one decider.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Rules {
    pub(crate) record_bytes_max: u64,
    /// The largest size of the effects of one request.
    pub(crate) effects_bytes_max: usize,
    /// Whether this node decides for itself alone, as it does for tables with local content and only for them.
    pub(crate) is_local: bool,
}

/// The effects of a request that is being decided, and the state as it leaves it.
pub(super) struct PendingEffects<'a> {
    /// The state as it was before.
    pub(super) state: DecidedState<'a>,
    bags: &'a mut BagForms,
    pub(super) rules: Rules,
    /// Of the records that are written from now on: the request's sender, except during an edit.
    pub(super) owner: Incarnation,
    /// The owners of the records that the request has deleted from bags, by the storage keys that the request knows.
    pub(super) former_owners: BTreeMap<RecordKey, Incarnation>,
    request: &'a Request,
    /// The growth of tables with a limit.
    pub(super) growth: BTreeMap<TableId, Growth>,
    /// The first step that took a table beyond its limit. Later deletions of the request may make up for it.
    excesses: LiteMap<TableId, Rejection>,
    pub(super) effects: Vec<Effect>,
    /// What the effects take in an entry, at most.
    bytes: usize,
    /// The records that are deleted by the effect on a whole key.
    pub(super) emptied: Vec<RecordKey>,
    /// The keys that had more records than are listed in `emptied` and `rows`.
    pub(super) wiped: Vec<RecordKey>,
    /// The members as the request leaves them, if it changes them.
    pub(super) system: Option<SystemState>,
    /// The records that it changes, as it leaves them; `None`: deleted.
    pub(super) rows: BTreeMap<RecordKey, Option<PendingRow>>,
    pub(super) next_version: u64,
    /// The effect for which all records of a table have yet to be checked.
    pub(super) unchecked: Option<UncheckedChange>,
}

impl<'a> PendingEffects<'a> {
    pub(super) fn new(
        state: DecidedState<'a>,
        bags: &'a mut BagForms,
        rules: Rules,
        owner: Incarnation,
        next_version: u64,
        request: &'a Request,
    ) -> Self {
        Self {
            state,
            bags,
            rules,
            owner,
            former_owners: BTreeMap::new(),
            request,
            growth: BTreeMap::new(),
            excesses: LiteMap::new(),
            effects: Vec::new(),
            bytes: 0,
            emptied: Vec::new(),
            wiped: Vec::new(),
            system: None,
            rows: BTreeMap::new(),
            next_version,
            unchecked: None,
        }
    }

    pub(super) fn table(&self, id: TableId) -> Result<&'a TableView, Rejection> {
        let copy = self.state.view.table(id).ok_or(Rejection::NoSuchTable(id.0))?;
        if copy.is_loading() {
            return Err(Rejection::TableLoading { table: name(copy) });
        }
        if copy.def().options.local_content != self.rules.is_local {
            let why = "a request writes to replicated tables or to tables with local content, not to both";
            return Err(not_applicable(copy.def(), why));
        }
        Ok(copy)
    }

    /// As [`table`](Self::table), for writes of callers.
    pub(super) fn writable(&self, id: TableId) -> Result<&'a TableView, Rejection> {
        let copy = self.table(id)?;
        check_writable(copy)?;
        Ok(copy)
    }

    pub(super) fn is_copy(&self) -> bool {
        self.request.is_copy
    }

    /// The record version of what the request writes to a table.
    pub(super) fn written_version(&self, table: TableId) -> u32 {
        self.request.record_versions.iter().find(|(of, _)| *of == table).map_or(1, |(_, version)| *version)
    }

    /// The layout of what the request writes to a table, if the request names one.
    pub(super) fn written_layout(&self, table: TableId) -> Option<&'a Arc<Layout>> {
        self.request.guards.iter().find_map(|guard| match guard {
            Guard::Writes { table: of, layout } if *of == table => Some(layout),
            _ => None,
        })
    }

    /// The record as the request leaves it, if it changes it.
    pub(super) fn changed(&self, table: TableId, key: &Bytes) -> Option<&Option<PendingRow>> {
        if self.rows.is_empty() {
            return None;
        }
        static WIPED: Option<PendingRow> = None;
        let is_wiped = || self.wiped.iter().any(|wiped| is_under(wiped, table, key));
        self.rows.get(&(table, key.clone())).or_else(|| is_wiped().then_some(&WIPED))
    }

    /// Whether this request or an entry in flight changes the record.
    pub(super) fn is_changed_since_view(&self, table: TableId, key: &Bytes) -> bool {
        self.changed(table, key).is_some() || self.state.overlay.get(table, key).is_some()
    }

    /// The storage keys and versions of all records whose keys start with `key`, as those of a bag do; in no order.
    pub(super) fn keys_with_prefix<'b>(
        &'b self,
        copy: &'b TableView,
        key: &'b Bytes,
    ) -> impl Iterator<Item = Result<(Bytes, u64), Rejection>> + 'b {
        let unchanged = stored_under(copy, key)
            .filter(|found| !found.as_ref().is_ok_and(|(key, _)| self.is_changed_since_view(copy.id(), key)));
        unchanged.chain(self.written_under(copy.id(), key).into_iter().map(Ok))
    }

    /// Those of them that this request or an entry in flight has written.
    fn written_under(&self, table: TableId, key: &Bytes) -> Vec<(Bytes, u64)> {
        let in_flight =
            with_prefix(&self.state.overlay.rows, table, key).map(|(key, pending)| (key, &pending.row));
        let newest: BTreeMap<_, _> = in_flight.chain(with_prefix(&self.rows, table, key)).collect();
        newest.into_iter().filter_map(|(key, row)| Some((key.clone(), row.as_ref()?.version))).collect()
    }

    /// The storage keys under which a bag may hold what a program with this layout reads as `record`.
    pub(super) fn bag_candidates(
        &mut self,
        copy: &TableView,
        key: &Bytes,
        layout: &Arc<Layout>,
        record: &[u8],
    ) -> Result<Vec<Bytes>, Rejection> {
        let table = copy.id();
        // Also the records that this request has deleted, since it may still be rejected.
        self.bags.candidates((table, key), layout, record, |forms| {
            let failed = |error| not_applicable(copy.def(), error);
            for stored in copy.prefix(key) {
                note_step();
                let stored = stored.map_err(failed)?;
                forms.add(copy, stored.key(), &copy.record_bytes(&stored).map_err(failed)?);
            }
            let in_flight =
                with_prefix(&self.state.overlay.rows, table, key).map(|(key, pending)| (key, &pending.row));
            for (storage_key, row) in in_flight.chain(with_prefix(&self.rows, table, key)) {
                row.iter().for_each(|row| forms.add(copy, storage_key, &row.value));
            }
            Ok(())
        })
    }

    /// The record as it is now: as this request left it, or else as everything decided before left it.
    pub(super) fn row(&self, copy: &TableView, key: &Bytes) -> Result<Option<PendingRow>, Rejection> {
        match self.changed(copy.id(), key) {
            Some(row) => Ok(row.clone()),
            None => self.state.row(copy, key),
        }
    }

    /// As [`row`](Self::row), of its version alone.
    pub(super) fn version(&self, copy: &TableView, key: &Bytes) -> Result<Option<u64>, Rejection> {
        match self.changed(copy.id(), key) {
            Some(row) => Ok(row.as_ref().map(|row| row.version)),
            None => self.state.version(copy, key),
        }
    }

    pub(super) fn push(&mut self, effect: Effect) {
        note_step();
        self.bytes += effect.bytes_max();
        self.effects.push(effect);
    }

    /// Makes the request depend on a check that the records of the table fit the change. Those with versions up to `checked` do.
    pub(super) fn require_check(
        &mut self,
        copy: &TableView,
        change: &Effect,
        checked: u64,
    ) -> Result<(), Rejection> {
        match self.unchecked.replace(UncheckedChange { table: copy.id(), change: change.clone(), checked }) {
            None => Ok(()),
            Some(_) => Err(not_applicable(
                copy.def(),
                "a request makes at most one change that all records must fit",
            )),
        }
    }

    /// What the effects so far take in an entry, at most.
    pub(super) fn effect_bytes(&self) -> usize {
        self.bytes
    }

    /// Rejects a request as soon as its changes exceed what fits into an entry.
    pub(super) fn check_bytes(&self) -> Result<(), Rejection> {
        let (bytes, limit) = (self.bytes, self.rules.effects_bytes_max);
        if bytes <= limit {
            return Ok(());
        }
        Err(Rejection::RequestTooLarge { bytes: bytes as u64, limit: limit as u64 })
    }

    /// Rejects a request that leaves a table with more than the table may hold.
    pub(super) fn check_limits(&self) -> Result<(), Rejection> {
        for (table, excess) in &self.excesses {
            let copy = self.table(*table)?;
            let before = self.state.overlay.count(*table, Count::in_view(copy));
            let growth = self.growth.get(table).copied().unwrap_or_default();
            check_growth(copy, before, growth).map_err(|_| excess.clone())?;
        }
        Ok(())
    }

    /// Writes a record under its storage key. Returns its version.
    pub(super) fn put(&mut self, copy: &TableView, key: Bytes, value: Bytes) -> Result<u64, Rejection> {
        self.resize(copy, &key, Some(value.len()))?;
        self.bags.note(copy, &key, &value);
        let (table, version) = (copy.id(), self.take_version());
        let owner = copy.def().options.owned.then_some(self.owner);
        self.rows.insert((table, key.clone()), Some(PendingRow { version, value: value.clone(), owner }));
        self.push(Effect::Put { table, key, value, version, owner });
        Ok(version)
    }

    /// Deletes the record under a storage key.
    pub(super) fn delete(&mut self, copy: &TableView, key: Bytes) -> Result<(), Rejection> {
        self.resize(copy, &key, None)?;
        let (table, version) = (copy.id(), self.take_version());
        self.rows.insert((table, key.clone()), None);
        self.push(Effect::Delete { table, key, version });
        Ok(())
    }

    /// Deletes all records of a bag under a key, and returns their number.
    pub(super) fn delete_key(&mut self, copy: &TableView, key: &Bytes) -> Result<u64, Rejection> {
        let table = copy.id();
        let mut listed: Vec<Bytes> =
            self.written_under(table, key).into_iter().map(|(record, _)| record).collect();
        listed.iter().try_for_each(|record| self.resize(copy, record, None))?;
        let (mut count, listed_max) = (listed.len(), listed.len() + EMPTIED_LISTED_MAX);
        for found in stored_under(copy, key) {
            let (record, _) = found?;
            if !self.is_changed_since_view(table, &record) {
                self.resize(copy, &record, None)?;
                count += 1;
                listed.extend((count <= listed_max).then_some(record));
            }
        }
        if count == 0 {
            return Ok(0);
        }
        self.wiped.extend((count > listed_max).then(|| (table, key.clone())));
        for record in listed {
            self.rows.insert((table, record.clone()), None);
            self.emptied.push((table, record));
        }
        let version = self.take_version();
        self.push(Effect::DeleteKey { table, key: key.clone(), version });
        Ok(count as u64)
    }

    pub(super) fn clear(&mut self, copy: &TableView) {
        let version = self.take_version();
        self.push(Effect::Clear { table: copy.id(), version });
    }

    /// The first half of a rewrite: takes away the former form of a record, which has `bytes_before` bytes.
    pub(super) fn remove_former(&mut self, copy: &TableView, record: &Rewritten, bytes_before: usize) {
        self.grow_unchecked(copy, Growth::between(record.key.len(), Some(bytes_before), None));
        if record.to != record.key {
            self.rows.insert((copy.id(), record.key.clone()), None);
            self.push(Effect::Delete { table: copy.id(), key: record.key.clone(), version: record.version });
        }
    }

    /// The second half: writes the migrated form, which keeps version and owner. Any other record at the new storage
    /// key is taken for an equal one, so a record that only has the same bytes in a former version must be removed first.
    /// Of two equal records the newer one stays, so that the merged record does not expire with the older one.
    pub(super) fn put_migrated(
        &mut self,
        copy: &TableView,
        record: &Rewritten,
        owner: Option<Incarnation>,
    ) -> Result<(), Rejection> {
        let equal_version = if record.to == record.key { None } else { self.version(copy, &record.to)? };
        if equal_version.is_some_and(|version| version >= record.version) {
            return Ok(());
        }
        let (table, version) = (copy.id(), record.version);
        let (key, value) = (record.to.clone(), record.value.clone());
        if equal_version.is_none() {
            self.grow_unchecked(copy, Growth::between(key.len(), None, Some(value.len())));
        }
        self.bags.note(copy, &key, &value);
        self.rows.insert((table, key.clone()), Some(PendingRow { version, value: value.clone(), owner }));
        self.push(Effect::Put { table, key, value, version, owner });
        Ok(())
    }

    /// Counts a rewrite, which may take a table beyond its limit.
    fn grow_unchecked(&mut self, copy: &TableView, step: Growth) {
        if is_limited(copy) {
            let growth = self.growth.entry(copy.id()).or_default();
            *growth = growth.and(step);
        }
    }

    fn take_version(&mut self) -> u64 {
        let version = self.next_version;
        self.next_version += 1;
        version
    }

    /// Counts a change of the record under a storage key: `after` is its new size, or `None` if it is deleted.
    fn resize(&mut self, copy: &TableView, key: &Bytes, after: Option<usize>) -> Result<(), Rejection> {
        if !is_limited(copy) {
            return Ok(());
        }
        let step = Growth::between(key.len(), self.stored_bytes(copy, key)?, after);
        let in_flight = self.state.overlay.count(copy.id(), Count::in_view(copy));
        let growth = self.growth.entry(copy.id()).or_default();
        if let Err(excess) = check_growth(copy, in_flight.grown(*growth), step) {
            self.excesses.entry(copy.id()).or_insert(excess);
        }
        *growth = growth.and(step);
        Ok(())
    }

    /// How many bytes the record takes as it is stored, which may be in the shape of a former version.
    fn stored_bytes(&self, copy: &TableView, key: &Bytes) -> Result<Option<usize>, Rejection> {
        if copy.upgrade().is_none() || self.is_changed_since_view(copy.id(), key) {
            return Ok(self.row(copy, key)?.map(|row| row.value.len()));
        }
        let row = copy.get(key).map_err(|error| not_applicable(copy.def(), error))?;
        Ok(row.map(|row| row.value().len()))
    }
}

/// The storage keys and versions under a key in the view.
fn stored_under<'a>(
    copy: &'a TableView,
    key: &'a Bytes,
) -> impl Iterator<Item = Result<(Bytes, u64), Rejection>> {
    copy.prefix(key).map(move |found| {
        let stored = found.map_err(|error| not_applicable(copy.def(), error))?;
        Ok((Bytes::copy_from_slice(stored.key()), stored.version()))
    })
}
