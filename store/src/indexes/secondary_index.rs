//! One secondary index as the writer has it.

use std::sync::Arc;

use tabularaft_schema::{IndexDef, IndexError, IndexKeys, Layout, TableDef, Upgrade};

use super::build_progress::BuildProgress;
use super::content::{Content, Entries};
use super::place::{Place, Placement};
use super::view::{IndexView, ViewedEntries};
use crate::entry::position::LogIndex;
use crate::os::checksummed;

/// The version of the stamp, of the entries' form, and of the encoding of their values. A stored index of another version is
/// built again.
const STAMP_FORMAT: u8 = 1;

/// An index with its entries, which may still have to be built.
pub(super) struct SecondaryIndex {
    pub(super) def: Arc<IndexDef>,
    /// Whether the index is complete wherever the cluster needs it, so that its uniqueness can be enforced.
    pub(super) active: bool,
    pub(super) keys: Result<Arc<IndexKeys>, Arc<IndexError>>,
    pub(super) content: Content,
    /// Where the entries belong. While they are elsewhere, the index is built again.
    pub(super) place: Place,
    /// Whether it was in use before a change of the layout discarded its entries.
    pub(super) is_rebuilt: bool,
    /// `Some` if its last build on disk was given up, until the volume has this many free bytes.
    pub(super) awaited_free_bytes: Option<u64>,
    /// The log entry whose change of the layout leaves its values as they are.
    pub(super) confirmed_at: Option<LogIndex>,
}

impl SecondaryIndex {
    pub(super) fn new(table: &TableDef, layout: &Arc<Layout>, def: &IndexDef, content: Content) -> Self {
        let keys = IndexKeys::with_layout(table, layout, def).map(Arc::new).map_err(Arc::new);
        Self {
            def: Arc::new(def.clone()),
            active: true,
            keys,
            content,
            place: Place::Memory,
            is_rebuilt: false,
            awaited_free_bytes: None,
            confirmed_at: None,
        }
    }

    /// Whether its building has to be started.
    pub(super) fn is_wanted(&self) -> bool {
        !self.is_in_its_place() && self.content.build.is_none() && self.keys.is_ok()
    }

    /// A program that lacks the migration could not find the entries of a former record to remove them.
    pub(super) fn keeps_values_in(&self, upgrade: &Upgrade) -> bool {
        upgrade.is_automatic() || (self.confirmed_at.is_some() && upgrade.check().is_ok())
    }

    fn is_in_its_place(&self) -> bool {
        self.content.entries.as_ref().is_some_and(|entries| entries.suit(self.place))
    }

    /// How its values are found, if it follows changes of the records.
    pub(super) fn followed(&self) -> Option<&Arc<IndexKeys>> {
        let has_content = self.content.entries.is_some() || self.content.build.is_some();
        self.keys.as_ref().ok().filter(|_| has_content)
    }

    /// Decides where the entries belong, and cancels a build for another place.
    pub(super) fn follow_placement(&mut self, placement: Placement) {
        let place = placement.place_of(&self.def);
        self.place = place;

        if let Some(Entries::Stored(entries)) = &mut self.content.entries {
            entries.follow_migrations(placement.runs_migrations);
        }

        let is_in_its_place = self.is_in_its_place();
        self.content.build.take_if(|build| is_in_its_place || build.place() != place);
    }

    /// All records were deleted, so there is nothing to build.
    pub(super) fn clear(&mut self) {
        self.content = Content::empty(self.place);
    }

    /// What stored entries were computed from. A start uses them only if it arrives at the same bytes. `None` if they are not
    /// to outlive the process.
    pub(super) fn stamp(&self, table: &TableDef, table_generation: u64) -> Option<Vec<u8>> {
        let keys = self.keys.as_ref().ok().filter(|_| self.place == Place::Disk)?;
        let source = (table_generation, table.shape.version, &self.def.name, &self.def.on, keys.value_type());
        Some(checksummed::seal(STAMP_FORMAT, &source))
    }

    fn progress(&self) -> Arc<BuildProgress> {
        let awaited_free_bytes = self.awaited_free_bytes.filter(|_| self.place != Place::Memory);
        match &self.content.build {
            Some(build) => Arc::clone(&build.progress),
            None => Arc::new(BuildProgress::waiting(awaited_free_bytes)),
        }
    }

    pub(super) fn view(&self) -> IndexView {
        let entries = match &self.content.entries {
            _ if self.keys.is_err() => ViewedEntries::Missing,
            Some(Entries::Memory(entries)) => ViewedEntries::Memory(entries.clone()),
            Some(Entries::Stored(entries)) => ViewedEntries::Stored(Arc::new(entries.records.clone())),
            None => ViewedEntries::Missing,
        };
        IndexView {
            def: Arc::clone(&self.def),
            active: self.active,
            is_rebuilt: self.is_rebuilt,
            keys: self.keys.clone(),
            entries,
            build: (!self.is_in_its_place()).then(|| self.progress()),
        }
    }
}
