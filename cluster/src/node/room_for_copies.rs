//! Discarded files give way to a copy of tables that does not fit beside them.

use std::path::PathBuf;

use super::storage::NodeStorage;

pub(crate) enum MadeRoom {
    /// That may not be enough.
    FolderDeleted,
    /// Only an operator deletes the folders `old_files`.
    NothingToDelete { old_files: Vec<PathBuf> },
}

impl NodeStorage {
    /// Deletes the oldest folder of discarded files. Blocks.
    pub(crate) fn make_room(&self) -> MadeRoom {
        let Some(dir) = self.dir() else { return MadeRoom::NothingToDelete { old_files: Vec::new() } };
        let mut discarded = dir.discarded().unwrap_or_default().into_values();
        let Some(folder) = discarded.find(|folder| dir.files().remove_dir_all(folder).is_ok()) else {
            return MadeRoom::NothingToDelete {
                old_files: dir.old_files().unwrap_or_default().into_values().collect(),
            };
        };

        tracing::warn!(folder = %folder.display(), "a copy needs the room, so discarded records were deleted early");
        self.sweep_discarded();
        MadeRoom::FolderDeleted
    }
}
