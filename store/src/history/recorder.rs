//! Records changes while the writer applies entries.

use std::sync::Arc;

use litemap::LiteMap;
use tabularaft_schema::{Layout, Schema, TableDef, TableId};

use super::change::{Change, ChangedMember, HistoryEntry, NewRow, TableEvent};
use super::names::NameChange;
use crate::entry::effect::Effect;
use crate::entry::position::Position;
use crate::replicated::member::{Member, MemberStatus};
use crate::replicated::member_change::MemberChange;
use crate::replicated::membership::SystemState;
use crate::table::row::Row;

/// Gathers the changes of the entries that are applied but not published yet.
#[derive(Default)]
pub(crate) struct Recorder {
    on: bool,
    /// The size of the history, which drops a larger entry as a whole.
    bytes_max: usize,
    /// The term of the last applied entry, if one was applied since this was made.
    term: Option<u64>,
    /// The log index of the entry that is being applied.
    index: u64,
    /// Changes of the entry that is being applied.
    entry: Vec<Change>,
    /// What its changes of records take.
    entry_bytes: usize,
    staged: Staged,
    /// Copies that were completed, with the first log index whose changes are recorded; reported with the next
    /// entry from there on.
    loaded: LiteMap<TableId, (u64, Arc<TableDef>)>,
}

/// What is appended to the history when the next view is published.
#[derive(Default)]
pub(crate) struct Staged {
    /// Entries with changes, each with the bytes that it keeps in memory.
    pub(super) entries: Vec<(HistoryEntry, usize)>,
    /// The first entry of each term that has begun.
    pub(super) terms: Vec<Position>,
    /// Tables whose changes are recorded from this log index on, and not before.
    pub(super) begins: Vec<(TableId, u64)>,
    /// Tables that were created, renamed or dropped.
    pub(super) names: Vec<NameChange>,
}

impl Recorder {
    pub(crate) fn new(bytes_max: usize) -> Self {
        Self { on: bytes_max > 0, bytes_max, ..Self::default() }
    }

    /// Whether anything is recorded at all.
    pub(crate) fn is_on(&self) -> bool {
        self.on
    }

    /// The entry that is being applied has this many effects. Its changes stay in the history, so their list is not left
    /// larger than they need.
    pub(crate) fn reserve(&mut self, effects: usize) {
        if self.on {
            self.entry.reserve_exact(effects.min(self.bytes_max / size_of::<Change>()));
        }
    }

    /// A record has changed, or all records of a table.
    pub(crate) fn record(
        &mut self,
        def: &Arc<TableDef>,
        layout: &Arc<Layout>,
        effect: Effect,
        old: Option<Row>,
    ) {
        if self.entry_bytes > self.bytes_max {
            if let Effect::Put { table, .. } | Effect::Delete { table, .. } | Effect::Clear { table, .. } =
                effect
            {
                self.skip(table, self.index);
            }
            return;
        }
        let (def, layout) = (Arc::clone(def), Arc::clone(layout));
        let change = match effect {
            Effect::Put { table, key, value, version, owner } => {
                Change::Put { table, def, layout, key, old, new: NewRow { value, version, owner } }
            }
            Effect::Delete { table, key, .. } => match old {
                Some(old) => Change::Delete { table, def, layout, key, old },
                None => return,
            },
            Effect::Clear { table, .. } => Change::Clear { table, def },
            // Recorded as the deletions of its records.
            Effect::DeleteKey { .. } => return,
            Effect::Schema(_)
            | Effect::Layout(_)
            | Effect::Member(_)
            | Effect::Barrier { .. }
            | Effect::Clock { .. } => return,
        };
        self.entry_bytes += change.bytes();
        self.entry.push(change);
    }

    /// The members have changed from those of `before` to those of `after`.
    pub(crate) fn member(&mut self, change: &MemberChange, before: &SystemState, after: &SystemState) {
        let is_internal = matches!(
            change,
            MemberChange::RaiseLevel { .. }
                | MemberChange::RaiseEpoch { .. }
                | MemberChange::HoldOnly { .. }
                | MemberChange::Disposable { .. }
        );
        if !self.on || before == after || is_internal {
            return;
        }
        let member_in = |system: &SystemState| system.members.get(&change.member()?).cloned();
        let removed = || Some(Member { status: MemberStatus::Removed, ..member_in(before)? });
        let (member, previous) =
            (member_in(after).or_else(removed), member_in(before).map(|member| member.status));
        self.entry.push(Change::Member(Box::new(ChangedMember { change: change.clone(), member, previous })));
    }

    /// The schema has changed, perhaps in this table. `is_given_up`: this node held it, and no longer does.
    pub(crate) fn schema(&mut self, id: TableId, before: &Schema, after: &Schema, is_given_up: bool) {
        if !self.on {
            return;
        }
        match (before.table_by_id(id), after.table_by_id(id)) {
            (Some(table), None) => self.table(id, &table.def, TableEvent::Dropped),
            (None, Some(now)) => self.table(id, &now.def, TableEvent::Created),
            (_, Some(now)) if is_given_up => self.table(id, &now.def, TableEvent::CopyGivenUp),
            (Some(table), Some(now)) if now.def != table.def => self.table(id, &now.def, TableEvent::Altered),
            _ => {}
        }
        if is_given_up {
            self.loaded.remove(&id);
        }

        let from = before.table_by_id(id).map(|table| table.def.name.clone());
        let to = after.table_by_id(id).map(|table| table.def.name.clone());
        if from != to {
            self.staged.names.push(NameChange { index: self.index, table: id, from, to });
        }
    }

    fn table(&mut self, table: TableId, def: &Arc<TableDef>, event: TableEvent) {
        self.entry.push(Change::Table { table, def: Arc::clone(def), event });
    }

    /// The copy of a table is complete: its changes are recorded from the entry at `next` on.
    pub(crate) fn copy_loaded(&mut self, table: TableId, def: &Arc<TableDef>, next: u64) {
        if self.on {
            self.staged.begins.push((table, next));
            self.loaded.insert(table, (next, Arc::clone(def)));
        }
    }

    /// The table has become empty with the entry at `index`, whatever it was before.
    pub(crate) fn began_empty(&mut self, table: TableId, index: u64) {
        if self.on {
            self.staged.begins.push((table, index + 1));
        }
    }

    /// A change of the table in the entry at `index` is not recorded: the records have it already or have yet to arrive,
    /// or the entry is larger than the history.
    pub(crate) fn skip(&mut self, table: TableId, index: u64) {
        let begin = (table, index + 1);
        if self.on && self.staged.begins.last() != Some(&begin) {
            self.staged.begins.push(begin);
        }
    }

    /// The entry at `position` is being applied, whatever it changes.
    pub(crate) fn begin_entry(&mut self, position: Position) {
        self.index = position.index;
        if self.on && self.term.replace(position.term) != Some(position.term) {
            self.staged.terms.push(position);
        }
    }

    /// The entry at `position` is applied; its payload stays in memory with its changes.
    pub(crate) fn end_entry(&mut self, position: Position, payload_bytes: usize) {
        self.entry_bytes = 0;
        let mut completed = Vec::new();
        self.loaded.retain(|&table, (next, def)| {
            if *next <= position.index {
                completed.push(Change::Table { table, def: Arc::clone(def), event: TableEvent::CopyLoaded });
            }
            *next > position.index
        });
        let mut changes = std::mem::take(&mut self.entry);
        if !completed.is_empty() {
            changes.splice(..0, completed);
        }
        if changes.is_empty() {
            return;
        }

        // A node records only the changes of its own tables.
        changes.shrink_to_fit();
        let bytes = payload_bytes + changes.iter().map(Change::bytes).sum::<usize>();
        self.staged.entries.push((HistoryEntry { position, changes }, bytes));
    }

    pub(crate) fn take_staged(&mut self) -> Staged {
        std::mem::take(&mut self.staged)
    }

    /// The state was replaced as a whole.
    pub(crate) fn reset(&mut self) {
        *self = Self::new(self.bytes_max);
    }
}
