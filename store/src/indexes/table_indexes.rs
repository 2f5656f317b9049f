//! The secondary indexes of one table, as the writer has them.

use std::collections::BTreeSet;
use std::sync::Arc;

use tabularaft_schema::{IndexDef, IndexKeys, IndexValues, Layout, Table, TableDef, Upgrade};

use super::entries::values_of;
use super::entry_set::{EntryChanges, EntrySet};
use super::secondary_index::{BuildProgress, Building, Content, SecondaryIndex};
use super::view::IndexView;
use crate::table::record_change::RecordChange;
use crate::table::row::RowRef;

/// All indexes of a table, in the order of its definition.
///
/// Invariant: the entries of a ready index are those of the records, after every change.
#[derive(Default)]
pub(crate) struct TableIndexes {
    all: Vec<SecondaryIndex>,
    /// Reused for each change.
    scratch: Scratch,
}

#[derive(Default)]
struct Scratch {
    before: IndexValues,
    after: IndexValues,
    entry: Vec<u8>,
}

/// What a builder begins with.
pub(crate) struct Begun {
    pub(crate) name: String,
    pub(crate) ticket: u64,
    pub(crate) keys: Arc<IndexKeys>,
    pub(crate) progress: Arc<BuildProgress>,
}

impl TableIndexes {
    /// The indexes of a table without records.
    pub(crate) fn empty(def: &TableDef, layout: &Arc<Layout>) -> Self {
        let ready = |index| SecondaryIndex::new(def, layout, index, Content::Ready(EntrySet::default()));
        Self { all: def.indexes.iter().map(ready).collect(), scratch: Scratch::default() }
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.all.is_empty()
    }

    pub(crate) fn views(&self) -> Vec<IndexView> {
        self.all.iter().map(SecondaryIndex::view).collect()
    }

    /// Applies a change of the records. `before` is the row that was under the key.
    pub(crate) fn note(
        &mut self,
        def: &TableDef,
        upgrade: Option<&Upgrade>,
        change: RecordChange<'_>,
        before: Option<RowRef<'_>>,
    ) {
        let (key, after) = match change {
            RecordChange::Put { key, row } => (key, Some(row)),
            RecordChange::Delete { key } => (key, None),
            RecordChange::Clear => return self.all.iter_mut().for_each(SecondaryIndex::clear),
        };
        let Scratch { before: old, after: new, entry } = &mut self.scratch;
        for index in &mut self.all {
            let Some(keys) = index.followed() else { continue };
            gather(def, upgrade, keys, before, old);
            gather(def, upgrade, keys, after, new);
            if old == new {
                continue;
            }
            for value in old.iter().filter(|value| !new.contains(value)) {
                index.remove(value, key, entry);
            }
            for value in new.iter().filter(|value| !old.contains(value)) {
                index.insert(value, key, entry);
            }
        }
    }

    /// All records were replaced without a note: the entries have to be rebuilt.
    pub(crate) fn want_all(&mut self) {
        for index in &mut self.all {
            index.content = Content::Wanted;
            index.is_rebuilt = false;
        }
    }

    /// All records were deleted.
    pub(crate) fn clear(&mut self) {
        self.all.iter_mut().for_each(SecondaryIndex::clear);
    }

    /// Whether an index has to be built.
    pub(crate) fn wants_building(&self) -> bool {
        self.all.iter().any(SecondaryIndex::is_wanted)
    }

    /// Whether exactly the indexes that are not in `building` are active.
    pub(crate) fn agree_with(&self, building: &BTreeSet<String>) -> bool {
        self.all.iter().all(|index| index.active != building.contains(&index.def.name))
    }

    /// Adapts the indexes to a changed definition. `before` is the former layout if the records are rewritten; then an
    /// index has to be rebuilt unless its values are certain to be the same. Returns the entries that are no longer needed.
    pub(crate) fn follow(
        &mut self,
        before: Option<&Layout>,
        table: &Table,
        layout: &Arc<Layout>,
        upgrade: Option<&Upgrade>,
    ) -> Vec<EntrySet> {
        let def = &table.def;
        let is_same = |known: &SecondaryIndex, wanted: &IndexDef| match before {
            None => known.def.stands_for(wanted),
            Some(before) => {
                known.def.renamed(before, layout).is_some_and(|renamed| renamed.stands_for(wanted))
                    && known.keys.is_ok()
                    && upgrade.is_some_and(Upgrade::is_automatic)
                    && known.def.on.keeps_entries(before, layout)
            }
        };
        let mut known = std::mem::take(&mut self.all);
        for wanted in &def.indexes {
            let was_in_use = |index: &SecondaryIndex| {
                index.is_rebuilt || (before.is_some() && matches!(index.content, Content::Ready(_)))
            };
            let is_rebuilt = known.iter().any(|index| index.def.name == wanted.name && was_in_use(index));
            let kept = known.iter().position(|index| is_same(index, wanted));
            let content = kept.map_or(Content::Wanted, |at| known.swap_remove(at).content);
            let mut index = SecondaryIndex::new(def, layout, wanted, content);
            if let Err(error) = &index.keys {
                tracing::warn!(%error, "a secondary index is not available on this node");
            }
            index.active = !table.building.contains(&wanted.name);
            index.is_rebuilt = is_rebuilt && !matches!(index.content, Content::Ready(_));
            self.all.push(index);
        }
        let entries = |index: SecondaryIndex| match index.content {
            Content::Ready(entries) => Some(entries),
            Content::Building(_) | Content::Wanted => None,
        };
        known.into_iter().filter_map(entries).collect()
    }

    /// Begins to build an index, if one has to be built. From now on its changes are kept for the builder, which
    /// reads `records` records.
    pub(crate) fn begin(&mut self, ticket: u64, records: u64) -> Option<Begun> {
        let index = self.all.iter_mut().find(|index| index.is_wanted())?;
        let keys = Arc::clone(index.keys.as_ref().ok()?);
        let progress = Arc::new(BuildProgress::new(records));
        index.content = Content::Building(Building {
            ticket,
            since: EntryChanges::default(),
            progress: Arc::clone(&progress),
        });
        Some(Begun { name: index.def.name.clone(), ticket, keys, progress })
    }

    /// The changes since the building began or this was last called; `None` if it was cancelled.
    pub(crate) fn take_changes(&mut self, ticket: u64) -> Option<EntryChanges> {
        self.building(ticket).map(|building| std::mem::take(&mut building.since))
    }

    /// How many changes wait to be taken.
    pub(crate) fn changes(&mut self, ticket: u64) -> Option<usize> {
        self.building(ticket).map(|building| building.since.len())
    }

    /// The index is built. Returns the entries if the building was cancelled.
    pub(crate) fn built(&mut self, ticket: u64, entries: EntrySet) -> Option<EntrySet> {
        let is_it = |index: &&mut SecondaryIndex| matches!(&index.content, Content::Building(building) if building.ticket == ticket);
        match self.all.iter_mut().find(is_it) {
            Some(index) => index.content = Content::Ready(entries),
            None => return Some(entries),
        }
        None
    }

    fn building(&mut self, ticket: u64) -> Option<&mut Building> {
        self.all.iter_mut().find_map(|index| match &mut index.content {
            Content::Building(building) if building.ticket == ticket => Some(building),
            _ => None,
        })
    }
}

fn gather(
    def: &TableDef,
    upgrade: Option<&Upgrade>,
    keys: &IndexKeys,
    row: Option<RowRef<'_>>,
    values: &mut IndexValues,
) {
    match row {
        Some(row) => values_of(def, upgrade, keys, row, values),
        None => values.clear(),
    }
}
