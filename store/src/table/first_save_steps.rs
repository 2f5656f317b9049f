//! How a table moves through its first save, and what its views say about that save.

use std::sync::Arc;

use tabularaft_schema::CopyMode;

use super::dirty_keys::DirtyKeys;
use super::first_save::FirstSave;
use super::state::{Body, Saved, TableState};
use super::view::TableView;
use crate::room::NoRoom;

impl TableState {
    /// The next checkpoint tries to write all records.
    pub(crate) fn begin_first_save(&mut self) {
        let Body::Memory { changed, .. } = &mut self.body else { return };
        *changed = DirtyKeys::whole();
        self.saved = Some(Saved::default());

        if matches!(self.first_save, FirstSave::Done) {
            self.first_save = FirstSave::Due { is_mode_change: false };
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
        matches!(self.first_save, FirstSave::Due { .. })
    }

    /// Whether the copy has got a mode on disk, and is only in memory so far.
    pub fn is_moving_to_disk(&self) -> bool {
        matches!(self.first_save, FirstSave::Due { is_mode_change: true })
    }
}
