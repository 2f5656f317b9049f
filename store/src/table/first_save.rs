//! The first save of a table that began in memory.
//!
//! The log cannot restore such a table, so a checkpoint may leave the table out and loses nothing by that. A table that was created
//! or cleared on disk has no first save: the log is purged behind each checkpoint, which therefore must have the table.

use std::sync::Arc;

use tabularaft_schema::CopyMode;

use super::dirty_keys::DirtyKeys;
use super::state::{Body, Saved, TableState};
use super::view::TableView;
use crate::room::NoRoom;

/// How far a table is on its way to the disk.
#[derive(Clone)]
pub(crate) enum FirstSave {
    /// Or not needed.
    Done,
    Due,
    /// The table is served from memory. It keeps this state during a further attempt.
    GivenUp(Arc<NoRoom>),
}

impl TableState {
    /// The next checkpoint tries to write all records.
    pub(crate) fn begin_first_save(&mut self) {
        let Body::Memory { changed, .. } = &mut self.body else { return };
        *changed = DirtyKeys::whole();
        self.saved = Some(Saved::default());

        if matches!(self.first_save, FirstSave::Done) {
            self.first_save = FirstSave::Due;
        }
    }

    pub(crate) fn give_up_first_save(&mut self, why: NoRoom) {
        tracing::warn!(table = %self.def.name, %why, "a table is not saved, and stays in memory");
        self.saved = None;
        self.first_save = FirstSave::GivenUp(Arc::new(why));
        self.place_indexes();
    }

    pub(crate) fn end_first_save(&mut self) {
        if !matches!(std::mem::replace(&mut self.first_save, FirstSave::Done), FirstSave::Done) {
            self.view = None;
        }
    }
}

#[doc(hidden)]
impl TableView {
    /// Why the copy is only in memory, although the schema wants the copy on disk.
    pub fn why_unsaved(&self) -> Option<&NoRoom> {
        if let FirstSave::GivenUp(why) = &self.first_save { Some(why) } else { None }
    }

    /// The mode that the copy really has: `ram` while its first save is given up.
    pub fn effective_mode(&self) -> CopyMode {
        if self.why_unsaved().is_some() { CopyMode::Ram } else { self.mode }
    }

    /// Whether the copy is about to take its room on the volume.
    pub fn is_being_saved(&self) -> bool {
        matches!(self.first_save, FirstSave::Due)
    }
}
