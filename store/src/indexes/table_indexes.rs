//! The secondary indexes of one table, as the writer has them.

use std::cell::LazyCell;
use std::collections::BTreeSet;
use std::sync::Arc;

use tabularaft_schema::{IndexDef, IndexKeys, IndexValues, Layout, Table, TableDef, TableId, Upgrade};

use super::build_progress::BuildProgress;
use super::content::{Build, BuildTarget, Content, Entries};
use super::entries::{readable_record, values_in};
use super::entry_set::{EntryChanges, EntrySet};
use super::place::{Place, Placement};
use super::secondary_index::SecondaryIndex;
use super::stored_build::{BuildTrees, StoredBuild};
use super::stored_entries::{IndexTrees, StoredEntries};
use super::view::IndexView;
use crate::checkpoint::layout::SavedIndex;
use crate::checkpoint::{DiskTable, IndexJob, TablesFile};
use crate::entry::position::LogIndex;
use crate::error::StoreError;
use crate::os::drop_thread::Garbage;
use crate::table::disk_records::DiskRecords;
use crate::table::record_change::RecordChange;
use crate::table::row::RowRef;
use crate::table::unsaved_changes::UnsavedChanges;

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
    /// `Some` if the index is built on disk.
    pub(crate) trees: Option<BuildTrees>,
}

impl TableIndexes {
    /// The indexes of a table without records.
    pub(crate) fn empty(def: &TableDef, layout: &Arc<Layout>) -> Self {
        let ready = |index| SecondaryIndex::new(def, layout, index, Content::empty(Place::Memory));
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
    ) -> UnsavedChanges {
        let mut unsaved = UnsavedChanges::default();
        let (key, after) = match change {
            RecordChange::Put { key, row } => (key, Some(row)),
            RecordChange::Delete { key } => (key, None),
            RecordChange::Clear => {
                self.clear();
                return unsaved;
            }
        };

        // A row of a former version is migrated once for all indexes, and not at all if none follows the changes.
        let old_record = LazyCell::new(|| readable_record(def, upgrade, before?));
        let new_record = LazyCell::new(|| readable_record(def, upgrade, after?));

        let Scratch { before: old, after: new, entry } = &mut self.scratch;
        for index in &mut self.all {
            let Some(keys) = index.followed() else { continue };
            values_in(def, keys, old_record.as_deref(), old);
            values_in(def, keys, new_record.as_deref(), new);
            if old == new {
                continue;
            }
            // Only a rewrite keeps the version of its row.
            if before.zip(after).is_some_and(|(before, after)| before.version() == after.version()) {
                index.content.doubt_migration();
            }

            for value in old.iter().filter(|value| !new.contains(value)) {
                unsaved += index.content.remove(value, key, entry);
            }
            for value in new.iter().filter(|value| !old.contains(value)) {
                unsaved += index.content.insert(value, key, entry);
            }
        }
        unsaved
    }

    /// All records were replaced without a note: the entries have to be rebuilt.
    pub(crate) fn want_all(&mut self) {
        for index in &mut self.all {
            index.content = Content::default();
            index.is_rebuilt = false;
        }
    }

    /// All records were deleted.
    pub(crate) fn clear(&mut self) {
        self.all.iter_mut().for_each(SecondaryIndex::clear);
    }

    /// Whether exactly the indexes that are not in `building` are active.
    pub(crate) fn agree_with(&self, building: &BTreeSet<String>) -> bool {
        self.all.iter().all(|index| index.active != building.contains(&index.def.name))
    }

    /// The leader has found that the change of the layout in this entry alters no value of the index.
    pub(crate) fn confirm(&mut self, name: &str, at: LogIndex) {
        if let Some(index) = self.all.iter_mut().find(|index| index.def.name == name) {
            index.confirmed_at = Some(at);
        }
    }

    pub(crate) fn forget_confirmations_before(&mut self, at: LogIndex) {
        for index in &mut self.all {
            index.confirmed_at.take_if(|confirmed_at| *confirmed_at < at);
        }
    }

    /// Adapts the indexes to a changed definition. `before` is the former layout if the records are rewritten; then an
    /// index has to be rebuilt unless its values are certain to be the same. Returns the entries that are no longer needed.
    /// The caller must then call [`follow_placement`](Self::follow_placement).
    pub(crate) fn follow(
        &mut self,
        before: Option<&Layout>,
        table: &Table,
        layout: &Arc<Layout>,
        upgrade: Option<&Upgrade>,
    ) -> Vec<Garbage> {
        let def = &table.def;
        let is_same = |known: &SecondaryIndex, wanted: &IndexDef| match before {
            None => known.def.stands_for(wanted),
            Some(before) => {
                known.def.renamed(before, layout).is_some_and(|renamed| renamed.stands_for(wanted))
                    && known.keys.is_ok()
                    && upgrade.is_some_and(|upgrade| known.keeps_values_in(upgrade))
                    && known.def.on.keeps_entries(before, layout)
            }
        };
        let mut known = std::mem::take(&mut self.all);
        for wanted in &def.indexes {
            let was_in_use = |index: &SecondaryIndex| {
                index.is_rebuilt || (before.is_some() && index.content.entries.is_some())
            };
            let is_rebuilt = known.iter().any(|index| index.def.name == wanted.name && was_in_use(index));
            let kept = known.iter().position(|index| is_same(index, wanted));
            let mut content = kept.map_or_else(Content::default, |at| known.swap_remove(at).content);
            if before.is_some() && upgrade.is_some_and(|upgrade| !upgrade.is_automatic()) {
                content.keep_through_migration();
            }

            let mut index = SecondaryIndex::new(def, layout, wanted, content);
            if let Err(error) = &index.keys {
                tracing::warn!(%error, "a secondary index is not available on this node");
            }
            index.active = !table.building.contains(&wanted.name);
            index.is_rebuilt = is_rebuilt && index.content.entries.is_none();
            self.all.push(index);
        }
        known.into_iter().map(|index| Box::new(index.content) as Garbage).collect()
    }

    /// Decides where each index belongs. Without records, an index gets to the disk without a build.
    pub(crate) fn follow_placement(&mut self, placement: Placement, has_records: bool) {
        for index in &mut self.all {
            index.follow_placement(placement);
            if !has_records && index.place != Place::Memory && index.is_wanted() {
                index.clear();
            }
        }
    }
}

/// Builds.
impl TableIndexes {
    /// Whether an index has to be built.
    pub(crate) fn wants_building(&self) -> bool {
        self.all.iter().any(SecondaryIndex::is_wanted)
    }

    pub(crate) fn wants_memory_build(&self) -> bool {
        self.all.iter().any(|index| index.is_wanted() && index.place == Place::Memory)
    }

    pub(crate) fn wants_stored_build(&self) -> bool {
        self.all.iter().any(|index| index.is_wanted() && index.place != Place::Memory)
    }

    /// Begins to build an index in memory: one that belongs there, or else one that could not be read until it is on disk.
    /// From now on its changes are kept for the builder, which reads `records` records.
    pub(crate) fn begin(&mut self, ticket: u64, records: u64) -> Option<Begun> {
        let wanted = self.all.iter_mut().filter(|index| index.is_wanted());
        let index = wanted
            .filter(|index| index.place == Place::Memory || index.content.entries.is_none())
            .min_by_key(|index| index.place != Place::Memory)?;
        begin_build(index, ticket, records, BuildTarget::Memory(EntryChanges::default()))
    }

    /// Begins to build an index on disk. From now on checkpoints write its changes into the trees of the result.
    pub(crate) fn begin_stored(
        &mut self,
        ticket: u64,
        records: u64,
        file: &Arc<TablesFile>,
    ) -> Option<Begun> {
        let index = self.all.iter_mut().find(|index| index.is_wanted() && index.place != Place::Memory)?;
        let target = BuildTarget::Stored(StoredBuild::new(index.place, file));
        begin_build(index, ticket, records, target)
    }

    /// How the values are found in records of the present shape; `None` if the build was cancelled.
    pub(crate) fn keys_of_build(&self, ticket: u64) -> Option<Arc<IndexKeys>> {
        self.all.iter().find(|index| has_ticket(index, ticket))?.keys.clone().ok()
    }

    /// The changes since a build in memory began or this was last called; `None` if it was cancelled.
    pub(crate) fn take_changes(&mut self, ticket: u64) -> Option<EntryChanges> {
        self.waiting_changes(ticket).map(std::mem::take)
    }

    /// How many changes wait to be taken.
    pub(crate) fn changes(&mut self, ticket: u64) -> Option<usize> {
        self.waiting_changes(ticket).map(|since| since.len())
    }

    /// The index is built in memory. Returns the entries that it replaces, or these if the build was cancelled.
    pub(crate) fn built(&mut self, ticket: u64, entries: EntrySet) -> Option<Entries> {
        let entries = Entries::Memory(entries);
        let Some(content) = self.content_of_build(ticket) else { return Some(entries) };
        content.build = None;
        content.entries.replace(entries)
    }

    /// The builder has committed the last entry of an index on disk. The next checkpoint makes the index readable.
    pub(crate) fn filled(&mut self, ticket: u64, entries: u64, bytes: u64) {
        if let Some(BuildTarget::Stored(build)) = self.target_of_build(ticket) {
            build.filled(entries, bytes);
        }
    }

    /// Cancels a build, so that it is wanted again.
    pub(crate) fn give_up(&mut self, ticket: u64) {
        if let Some(content) = self.content_of_build(ticket) {
            content.build = None;
        }
    }

    /// The builds on disk that are wanted cannot begin until the volume has this many free bytes.
    pub(crate) fn await_room(&mut self, free_bytes: u64) {
        for index in self.all.iter_mut().filter(|index| index.is_wanted()) {
            index.awaited_free_bytes = Some(free_bytes);
        }
    }

    /// Takes the stamp from the stored entries of an index, so that the index is built again.
    pub(crate) fn distrust(&mut self, name: &str) {
        let index = self.all.iter_mut().find(|index| index.def.name == name);
        if let Some(Entries::Stored(entries)) = index.and_then(|index| index.content.entries.as_mut()) {
            entries.is_distrusted = true;
        }
    }

    fn waiting_changes(&mut self, ticket: u64) -> Option<&mut EntryChanges> {
        match self.target_of_build(ticket)? {
            BuildTarget::Memory(since) => Some(since),
            BuildTarget::Stored(_) => None,
        }
    }

    fn target_of_build(&mut self, ticket: u64) -> Option<&mut BuildTarget> {
        Some(&mut self.content_of_build(ticket)?.build.as_mut()?.target)
    }

    fn content_of_build(&mut self, ticket: u64) -> Option<&mut Content> {
        self.all.iter_mut().find(|index| has_ticket(index, ticket)).map(|index| &mut index.content)
    }
}

/// Checkpoints.
impl TableIndexes {
    /// Adds what the next checkpoint has to write. `table_generation` is `None` if that checkpoint lacks the records.
    pub(crate) fn freeze(
        &mut self,
        table: TableId,
        def: &TableDef,
        table_generation: Option<u64>,
        file: &Arc<TablesFile>,
        jobs: &mut Vec<IndexJob>,
    ) {
        for index in &mut self.all {
            let stamp = table_generation.and_then(|generation| index.stamp(def, generation));
            index.content.freeze(table, file, stamp, jobs);
        }
    }

    /// The checkpoint is on disk. Returns what is no longer needed, which is nothing unless an index has changed.
    pub(crate) fn checkpointed(&mut self, trees: &IndexTrees) -> Vec<Garbage> {
        self.all.iter_mut().filter_map(|index| index.content.checkpointed(trees)).collect()
    }

    /// Takes the entries of the checkpoint for each index that has the same stamp. The other indexes remain to be built.
    pub(crate) fn restore(
        &mut self,
        def: &TableDef,
        table_generation: u64,
        saved: &[(SavedIndex, Arc<DiskTable>)],
        file: &Arc<TablesFile>,
    ) -> Result<(), StoreError> {
        for index in &mut self.all {
            let Some(stamp) = index.stamp(def, table_generation) else { continue };
            let Some((saved, tree)) = saved.iter().find(|(saved, _)| saved.stamp == stamp) else { continue };

            let entries = StoredEntries {
                records: DiskRecords::of(Arc::clone(tree), tree.len()?, saved.bytes),
                generation: Some(Arc::new(file.hold_generation(saved.generation))),
                place: Place::Disk,
                is_distrusted: false,
                outlast_migration: false,
            };
            index.content.entries = Some(Entries::Stored(Box::new(entries)));
        }
        Ok(())
    }
}

fn has_ticket(index: &SecondaryIndex, ticket: u64) -> bool {
    index.content.build.as_ref().is_some_and(|build| build.ticket == ticket)
}

fn begin_build(index: &mut SecondaryIndex, ticket: u64, records: u64, target: BuildTarget) -> Option<Begun> {
    let keys = Arc::clone(index.keys.as_ref().ok()?);
    let progress = Arc::new(BuildProgress::new(records));
    let trees = match &target {
        BuildTarget::Memory(_) => None,
        BuildTarget::Stored(build) => Some(build.trees.clone()),
    };

    index.awaited_free_bytes = None;
    index.content.build = Some(Build { ticket, progress: Arc::clone(&progress), target });
    Some(Begun { name: index.def.name.clone(), ticket, keys, progress, trees })
}
