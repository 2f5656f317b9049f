//! Retiring a node's data: moving it aside, then restoring, keeping or deleting it.
//!
//! A retirement moves several files, and a crash may happen between any two moves. So the file `retirement` is
//! written before the first move, says what is about to happen, and is removed when all is decided and done:
//!
//! | it says | a crash then means, at the next open |
//! |---|---|
//! | retiring | nothing new exists yet: what was moved is moved back |
//! | retired | complete, but undecided: [`DataDir::pending_retirement`] reports it |
//! | restoring | the data that replaced the retired data is deleted: the restoration is completed |
//! | discarding | the data that replaced the retired data is kept: the rest of the retired data is deleted, or its folder is renamed |

use std::io;
use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};
use tabularaft_schema::__private::LeanSort;

use super::directory::{DataDir, IDENTITY, LOCAL, LOG, TABLES};
use super::error::{DataDirError, WAY_OUT};
use crate::os::atomic_file::{SmallFile, SmallFileError};
use crate::os::files::FileKind;

/// What is retired together. Persistent: add, never change or reuse.
const ITEMS: [&str; 4] = [IDENTITY, LOG, TABLES, LOCAL];
pub(super) const NOTE: &str = "retirement";
pub(super) const RETIRED_PREFIX: &str = "retired-";
const NOTE_FILE: SmallFile = SmallFile { kind: "retirement", version: 1, way_out: WAY_OUT };

/// The data of an earlier incarnation, in a folder of its own.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Retired {
    /// Counts the retirements of this data directory.
    pub number: u64,
    /// Where it is.
    pub path: PathBuf,
    /// Why it was retired; empty if that is not known any more.
    pub reason: String,
}

/// The content of the file `retirement`.
#[derive(Debug, Clone, Serialize, Deserialize)]
struct Note {
    number: u64,
    reason: String,
    step: Step,
    /// Which of [`ITEMS`] there were.
    items: Vec<String>,
    /// The name under which a discard keeps the folder.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    kept_as: Option<String>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
enum Step {
    Retiring,
    Retired,
    Restoring,
    Discarding,
}

impl DataDir {
    /// Moves log, checkpoint and identity aside, so that the node can begin a new incarnation. They must not be
    /// open. If it fails, everything is moved back, now or when the directory is next opened.
    ///
    /// Until [`keep`](Self::keep_retired), [`restore`](Self::restore) or [`discard`](Self::discard) decides about it,
    /// the retirement is pending, and [`pending_retirement`](Self::pending_retirement) reports it even after a crash.
    ///
    /// # Errors
    /// [`DataDirError::RetirementPending`] if an earlier one is undecided.
    ///
    /// # Durability
    /// Durable when it returns.
    pub fn retire(&self, reason: &str) -> Result<Retired, DataDirError> {
        self.retire_items(reason, |_| true)
    }

    /// As [`retire`](Self::retire), for a node that rejoins the same cluster: tables with local content stay in
    /// place, since no other node has them.
    ///
    /// # Errors
    /// As [`retire`](Self::retire).
    pub fn retire_but_local_tables(&self, reason: &str) -> Result<Retired, DataDirError> {
        self.retire_items(reason, |item| item != LOCAL)
    }

    fn retire_items(&self, reason: &str, is_meant: impl Fn(&str) -> bool) -> Result<Retired, DataDirError> {
        match self.read_note()? {
            Some(note) if note.step == Step::Discarding => self.finish_discarding(&note)?,
            Some(note) => {
                return Err(DataDirError::RetirementPending { path: self.retired_path(note.number) });
            }
            None => {}
        }
        let number = self.retired()?.last().map_or(1, |last| last.number + 1);
        let mut items = self.items_in(&self.path)?;
        items.retain(|item| is_meant(item));
        let mut note = Note { number, reason: reason.to_owned(), step: Step::Retiring, items, kept_as: None };
        if let Err(error) = self.move_aside(&mut note) {
            note.step = Step::Retiring;
            // If this fails too, the next open tries again: the note is still there.
            let _ = self.write_note(&note).and_then(|()| self.take_back(&note));
            return Err(error);
        }
        Ok(self.describe(&note))
    }

    /// Restores retired data and deletes the data that replaced it, which belongs to an incarnation that was never
    /// completed. None of it may be open.
    ///
    /// # Errors
    /// [`DataDirError::NotRetired`], [`DataDirError::Missing`] if some of the retired data is gone, or
    /// [`DataDirError::RetirementPending`] if another retirement is undecided.
    ///
    /// # Durability
    /// Durable when it returns; once begun it is finished by the next open at the latest.
    pub fn restore(&self, retired: &Retired) -> Result<(), DataDirError> {
        // A restoration that failed half-way may be called again: its note lists what had been retired.
        let items = match self.note_about(retired)? {
            Some(note) => self.restorable_items(note)?,
            None => self.items_in(&retired.path)?,
        };
        let note = Note {
            number: retired.number,
            reason: retired.reason.clone(),
            step: Step::Restoring,
            items,
            kept_as: None,
        };
        self.write_note(&note)?;
        self.finish_restoring(&note)
    }

    /// Decides that the node continues with its new incarnation, and leaves the retired data where it is.
    ///
    /// # Errors
    /// As [`restore`](Self::restore).
    pub fn keep_retired(&self, retired: &Retired) -> Result<(), DataDirError> {
        self.check_undecided(retired)?;
        self.remove_note()
    }

    /// Restores retired data, whatever step its retirement, restoration or failed discard had reached. Does nothing
    /// if there is none. The data that replaced it must not be open.
    ///
    /// The decision is one rename. If some of the replaced data cannot be deleted after it, that is no error: the
    /// next open deletes it at the latest, and it is never restored.
    ///
    /// # Errors
    /// If a file system operation fails. The same call may be made again.
    ///
    /// # Durability
    /// Durable when it returns.
    pub fn undo_retirement(&self) -> Result<(), DataDirError> {
        let Some(note) = self.read_note()? else { return Ok(()) };
        match note.step {
            Step::Retiring => self.take_back(&note),
            Step::Restoring => self.finish_restoring(&note),
            // A discard that failed has deleted nothing yet.
            Step::Retired | Step::Discarding => self.restore(&self.describe(&note)),
        }
    }

    /// Decides that the node continues with its new incarnation, and deletes the retired data. What cannot be deleted now
    /// is deleted by the next retirement or the next open.
    ///
    /// # Errors
    /// As [`restore`](Self::restore). Nothing was deleted then; [`undo_retirement`](Self::undo_retirement) makes sure that
    /// the next open does not delete it either.
    ///
    /// # Durability
    /// The decision is durable when it returns.
    pub fn discard(&self, retired: &Retired) -> Result<(), DataDirError> {
        self.discard_as(retired, None)
    }

    /// With `kept_as`, the folder gets that name instead of being deleted.
    pub(super) fn discard_as(&self, retired: &Retired, kept_as: Option<String>) -> Result<(), DataDirError> {
        self.check_undecided(retired)?;
        // The decision comes first, so that data that is half deleted can never be restored.
        let note = Note {
            number: retired.number,
            reason: retired.reason.clone(),
            step: Step::Discarding,
            items: self.items_in(&retired.path)?,
            kept_as,
        };
        self.write_note(&note)?;
        if let Err(error) = self.finish_discarding(&note) {
            tracing::warn!(%error, "retired data was not deleted yet; the next start deletes it");
        }
        Ok(())
    }

    /// The retirement that is complete but undecided, if there is one: the process ended in the middle of a join.
    ///
    /// # Errors
    /// [`DataDirError::Note`] if the note about it cannot be read.
    pub fn pending_retirement(&self) -> Result<Option<Retired>, DataDirError> {
        Ok(self.read_note()?.filter(|note| note.step == Step::Retired).map(|note| self.describe(&note)))
    }

    /// All retired data there is, oldest first, pending or kept.
    ///
    /// # Errors
    /// If the directory cannot be read.
    pub fn retired(&self) -> Result<Vec<Retired>, DataDirError> {
        let note = self.read_note()?;
        let discarded = note.as_ref().filter(|note| note.step == Step::Discarding).map(|note| note.number);
        let pending = note.filter(|note| note.step == Step::Retired).map(|note| self.describe(&note));
        let names =
            self.files.names(&self.path).map_err(|error| DataDirError::io(&self.path, "list", error))?;
        let number_of = |name: &str| name.strip_prefix(RETIRED_PREFIX)?.parse::<u64>().ok();
        let mut retired: Vec<Retired> = names
            .iter()
            .filter_map(|name| Some((number_of(name.to_str()?)?, self.path.join(name))))
            .filter(|(number, _)| Some(*number) != discarded)
            .map(|(number, path)| match &pending {
                Some(pending) if pending.number == number => pending.clone(),
                _ => Retired { number, path, reason: String::new() },
            })
            .collect();
        retired.lean_sort_by_key(|retired| retired.number);
        Ok(retired)
    }

    /// Completes or reverts what a crash interrupted, so that a note that remains says "retired".
    pub(super) fn resolve_interrupted_retirement(&self) -> Result<(), DataDirError> {
        let Some(note) = self.read_note()? else { return Ok(()) };
        match note.step {
            Step::Retiring => {
                tracing::info!(
                    reason = note.reason,
                    "taking back an interrupted retirement of the data directory"
                );
                self.take_back(&note)
            }
            Step::Restoring => {
                tracing::info!(
                    reason = note.reason,
                    "finishing an interrupted restoration of the data directory"
                );
                self.finish_restoring(&note)
            }
            Step::Retired => Ok(()),
            Step::Discarding => self.finish_discarding(&note),
        }
    }

    /// Makes the data in another folder of this directory the node's data, as if retired data were restored.
    pub(super) fn take_in(&self, source: &Path) -> Result<(), DataDirError> {
        let names = self.files.names(source).map_err(|error| DataDirError::io(source, "list", error))?;
        for name in names.iter().filter(|name| ITEMS.iter().all(|item| **name != **item)) {
            self.remove(&source.join(name))?;
        }

        let number = self.retired()?.last().map_or(1, |last| last.number + 1);
        let items = self.items_in(source)?;
        let note = Note { number, reason: "form".to_owned(), step: Step::Restoring, items, kept_as: None };
        // The note comes first. Without its folder it changes nothing, and with the folder the next open completes the move.
        self.write_note(&note)?;
        self.move_item(source, &self.retired_path(number))?;
        self.finish_restoring(&note)
    }

    /// Before a restoration begins, each retired item must be in its folder. Later, an item that is not there counts as
    /// restored: the former identity would then run with the log or the checkpoint that replaced its own.
    fn restorable_items(&self, note: Note) -> Result<Vec<String>, DataDirError> {
        if matches!(note.step, Step::Retired | Step::Discarding) {
            let folder = self.retired_path(note.number);
            note.items.iter().try_for_each(|item| self.require(folder.join(item)))?;
        }
        Ok(note.items)
    }

    fn move_aside(&self, note: &mut Note) -> Result<(), DataDirError> {
        let folder = self.retired_path(note.number);
        // The note comes first: a folder without a note would look like data that was kept.
        self.write_note(note)?;
        self.files.create_dir_all(&folder).map_err(|error| DataDirError::io(&folder, "create", error))?;
        self.sync(&self.path)?;
        for item in &note.items {
            self.move_item(&self.path.join(item), &folder.join(item))?;
        }
        note.step = Step::Retired;
        self.write_note(note)
    }

    fn take_back(&self, note: &Note) -> Result<(), DataDirError> {
        let folder = self.retired_path(note.number);
        for item in &note.items {
            let (aside, place) = (folder.join(item), self.path.join(item));
            if self.kind(&aside)?.is_none() {
                continue;
            }
            if self.kind(&place)?.is_some() {
                let why = format!("it says that {item} was being retired, but a new one exists already");
                Err(SmallFileError::Damaged { path: self.note_path(), offset: 0, why, way_out: WAY_OUT })?;
            }
            self.move_item(&aside, &place)?;
        }
        self.remove_folder(&folder)?;
        self.remove_note()
    }

    /// Each step checks which files exist, so it can be repeated after a crash at any point.
    fn finish_restoring(&self, note: &Note) -> Result<(), DataDirError> {
        let folder = self.retired_path(note.number);
        for item in ITEMS {
            let (aside, place) = (folder.join(item), self.path.join(item));
            let is_aside = self.kind(&aside)?.is_some();
            // A retired item that is not in the folder any more has already been restored: it must not be deleted.
            let came_back = note.items.iter().any(|retired| retired == item) && !is_aside;
            // Local tables that were not retired have stayed in place. The files of other clusters do not affect
            // this one.
            let has_stayed = item == LOCAL && !is_aside;
            if came_back || has_stayed {
                continue;
            }
            self.remove(&place)?;
            self.sync(&self.path)?;
            if is_aside {
                self.move_item(&aside, &place)?;
            }
        }
        self.remove_folder(&folder)?;
        self.remove_note()
    }

    fn finish_discarding(&self, note: &Note) -> Result<(), DataDirError> {
        let folder = self.retired_path(note.number);
        match &note.kept_as {
            Some(name) if self.kind(&folder)?.is_some() => self.move_item(&folder, &self.path.join(name))?,
            _ => self.remove(&folder)?,
        }
        self.sync(&self.path)?;
        self.remove_note()
    }

    /// Renames, and makes both names durable; the new one first, so that there is always one.
    fn move_item(&self, from: &Path, to: &Path) -> Result<(), DataDirError> {
        self.unwatch(from);
        self.files.rename(from, to).map_err(|error| DataDirError::io(from, "move", error))?;
        for dir in [to.parent(), from.parent()].into_iter().flatten() {
            self.sync(dir)?;
        }
        Ok(())
    }

    /// Removes an emptied folder. Unknown files in it are kept.
    fn remove_folder(&self, folder: &Path) -> Result<(), DataDirError> {
        match self.files.remove_dir(folder) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => {}
            Err(error) if error.kind() == io::ErrorKind::DirectoryNotEmpty => {
                tracing::warn!(folder = %folder.display(), "retired folder holds unknown files and is left where it is");
            }
            removed => removed.map_err(|error| DataDirError::io(folder, "remove", error))?,
        }
        self.sync(&self.path)
    }

    /// Removes a file or a whole directory; fine if there is none.
    pub(super) fn remove(&self, path: &Path) -> Result<(), DataDirError> {
        self.unwatch(path);
        let is_dir = self.kind(path)? == Some(FileKind::Directory);
        let removed = if is_dir { self.files.remove_dir_all(path) } else { self.files.remove_file(path) };
        match removed {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
            other => other.map_err(|error| DataDirError::io(path, "remove", error)),
        }
    }

    /// The note about this retirement; `None` if it was kept. Refuses if there is a note about another one.
    fn note_about(&self, retired: &Retired) -> Result<Option<Note>, DataDirError> {
        match self.read_note()? {
            Some(note) if note.number != retired.number => {
                Err(DataDirError::RetirementPending { path: self.retired_path(note.number) })
            }
            None if self.kind(&retired.path)? != Some(FileKind::Directory) => {
                Err(DataDirError::NotRetired { path: retired.path.clone() })
            }
            note => Ok(note),
        }
    }

    /// Rejects a retirement that is being reverted or restored: some of its data is back in place already.
    fn check_undecided(&self, retired: &Retired) -> Result<(), DataDirError> {
        match self.note_about(retired)? {
            Some(note) if note.step != Step::Retired => {
                Err(DataDirError::RetirementPending { path: retired.path.clone() })
            }
            _ => Ok(()),
        }
    }

    fn describe(&self, note: &Note) -> Retired {
        Retired { number: note.number, path: self.retired_path(note.number), reason: note.reason.clone() }
    }

    fn retired_path(&self, number: u64) -> PathBuf {
        self.path.join(format!("{RETIRED_PREFIX}{number}"))
    }

    fn note_path(&self) -> PathBuf {
        self.path.join(NOTE)
    }

    fn read_note(&self) -> Result<Option<Note>, DataDirError> {
        Ok(NOTE_FILE.read(&self.note_path(), self.files.as_ref())?)
    }

    fn write_note(&self, note: &Note) -> Result<(), DataDirError> {
        Ok(NOTE_FILE.write(&self.note_path(), note, self.files.as_ref())?)
    }

    fn remove_note(&self) -> Result<(), DataDirError> {
        let path = self.note_path();
        self.remove(&path)?;
        self.sync(&self.path)
    }

    fn items_in(&self, dir: &Path) -> Result<Vec<String>, DataDirError> {
        let present = |item: &&str| Ok(self.kind(&dir.join(item))?.map(|_| (*item).to_owned()));
        ITEMS.iter().map(present).filter_map(Result::transpose).collect()
    }
}
