//! The entries of one index, and the build that is to replace them.

use std::sync::Arc;

use tabularaft_schema::TableId;

use super::build_progress::BuildProgress;
use super::entry_set::{EntryChanges, EntrySet, joined};
use super::place::Place;
use super::stored_build::StoredBuild;
use super::stored_entries::{IndexTrees, StoredEntries};
use crate::checkpoint::{IndexJob, TablesFile};
use crate::os::drop_thread::Garbage;
use crate::table::unsaved_changes::UnsavedChanges;

/// Both parts follow every change of the records. So an index that moves to another place can be read all the time.
#[derive(Default)]
pub(crate) struct Content {
    /// Those of all records; `None` until they have been built.
    pub(super) entries: Option<Entries>,
    pub(super) build: Option<Build>,
}

/// The entries of all records.
pub(crate) enum Entries {
    Memory(EntrySet),
    Stored(Box<StoredEntries>),
}

/// An index that is being built.
pub(super) struct Build {
    /// Distinguishes this attempt from an earlier one that was cancelled.
    pub(super) ticket: u64,
    pub(super) progress: Arc<BuildProgress>,
    pub(super) target: BuildTarget,
}

/// Where an index is being built.
pub(super) enum BuildTarget {
    /// How the entries have changed since the build began, or since the builder last asked.
    Memory(EntryChanges),
    Stored(StoredBuild),
}

impl Entries {
    /// Whether an index that belongs in this place can keep them.
    pub(super) fn suit(&self, place: Place) -> bool {
        match self {
            Self::Memory(_) => place == Place::Memory,
            Self::Stored(entries) => place == entries.place && !entries.is_distrusted,
        }
    }
}

impl Build {
    pub(super) fn place(&self) -> Place {
        match &self.target {
            BuildTarget::Memory(_) => Place::Memory,
            BuildTarget::Stored(build) => build.place,
        }
    }
}

impl Content {
    /// That of a table without records.
    pub(super) fn empty(place: Place) -> Self {
        let entries = match place {
            Place::Memory => Entries::Memory(EntrySet::default()),
            Place::Disk | Place::DiskUnstamped => Entries::Stored(Box::new(StoredEntries::empty(place))),
        };
        Self { entries: Some(entries), build: None }
    }

    /// The entries stay through a migration. A build would read records of both layouts, so it begins again.
    pub(super) fn keep_through_migration(&mut self) {
        self.build = None;
        if let Some(Entries::Stored(entries)) = &mut self.entries {
            entries.outlast_migration |= entries.place == Place::Disk;
        }
    }

    /// This program's migration gives other values than the leader's.
    pub(super) fn doubt_migration(&mut self) {
        if let Some(Entries::Stored(entries)) = &mut self.entries {
            entries.outlast_migration = false;
        }
    }

    /// `scratch` saves an allocation.
    pub(super) fn insert(&mut self, value: &[u8], key: &[u8], scratch: &mut Vec<u8>) -> UnsavedChanges {
        let mut unsaved = UnsavedChanges::default();
        match &mut self.entries {
            Some(Entries::Memory(entries)) => entries.insert(value, key, scratch),
            Some(Entries::Stored(entries)) => unsaved += entries.insert(joined(scratch, value, key)),
            None => {}
        }
        match self.build.as_mut().map(|build| &mut build.target) {
            Some(BuildTarget::Memory(since)) => since.insert(value, key, scratch),
            Some(BuildTarget::Stored(build)) => unsaved += build.insert(joined(scratch, value, key)),
            None => {}
        }
        unsaved
    }

    pub(super) fn remove(&mut self, value: &[u8], key: &[u8], scratch: &mut Vec<u8>) -> UnsavedChanges {
        let mut unsaved = UnsavedChanges::default();
        match &mut self.entries {
            Some(Entries::Memory(entries)) => entries.remove(value, key, scratch),
            Some(Entries::Stored(entries)) => unsaved += entries.remove(joined(scratch, value, key)),
            None => {}
        }
        match self.build.as_mut().map(|build| &mut build.target) {
            Some(BuildTarget::Memory(since)) => since.remove(value, key, scratch),
            Some(BuildTarget::Stored(build)) => unsaved += build.remove(joined(scratch, value, key)),
            None => {}
        }
        unsaved
    }

    /// Adds what the next checkpoint has to write. At most one tree gets the stamp, since no index is built while its entries
    /// suit its place.
    pub(super) fn freeze(
        &mut self,
        table: TableId,
        file: &Arc<TablesFile>,
        stamp: Option<Vec<u8>>,
        jobs: &mut Vec<IndexJob>,
    ) {
        if let Some(Entries::Stored(entries)) = &mut self.entries {
            jobs.push(entries.freeze(table, file, stamp.clone()));
        }
        if let Some(Build { target: BuildTarget::Stored(build), .. }) = &mut self.build {
            build.freeze(table, stamp, jobs);
        }
    }

    /// The checkpoint is on disk. Returns what is no longer needed, if anything has changed.
    pub(super) fn checkpointed(&mut self, trees: &IndexTrees) -> Option<Garbage> {
        if let Some(Build { target: BuildTarget::Stored(build), .. }) = &self.build
            && let Some(built) = build.checkpointed(trees)
        {
            let complete = Self { entries: Some(Entries::Stored(Box::new(built))), build: None };
            return Some(Box::new(std::mem::replace(self, complete)));
        }

        let Some(Entries::Stored(entries)) = &mut self.entries else { return None };
        Some(Box::new(entries.checkpointed(trees)?))
    }
}
