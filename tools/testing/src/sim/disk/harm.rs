//! Harm to stored files, which lasts until the disk's content is replaced.

use std::path::{Path, PathBuf};

use super::{Item, SimDisk};

const PAGE_BYTES: u64 = 4096;
/// The first bytes of a page say where its records and its children are.
const DAMAGED_BYTES: u64 = 64;

/// What was done to the files of a disk.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Harm {
    LostFile,
    DamagedPage,
}

impl SimDisk {
    /// The last harm since the content of the disk was replaced.
    pub fn harm(&self) -> Option<Harm> {
        self.state().harm
    }

    /// Whether there is such a file or folder.
    pub fn has(&self, path: &Path) -> bool {
        self.state().names.contains_key(path)
    }

    /// What is in a folder, in the order of the names.
    pub fn paths_in(&self, folder: &Path) -> Vec<PathBuf> {
        self.state().names.keys().filter(|name| name.parent() == Some(folder)).cloned().collect()
    }

    /// The length of a file, and 0 for any other path.
    pub fn length_of(&self, path: &Path) -> u64 {
        match self.state().names.get(path) {
            Some(Item::File(content)) => content.lock().len(),
            Some(Item::Dir) | None => 0,
        }
    }

    /// Deletes a file or a whole folder durably.
    pub fn lose(&self, path: &Path) {
        let mut state = self.state();
        state.names.retain(|name, _| !name.starts_with(path));
        state.durable = state.names.clone();
        state.journal.clear();
        state.harm = Some(Harm::LostFile);
    }

    /// Flips a bit in the page of the file that was read last, which is likely to be in use. The first page is spared.
    pub fn damage_page(&self, file: &Path) {
        let state = &mut *self.state();
        let Some(Item::File(content)) = state.names.get(file) else { return };
        let mut content = content.lock();
        let page = content.last_read_at / PAGE_BYTES;
        let at = page * PAGE_BYTES + state.random.below(DAMAGED_BYTES);
        if page > 0 && content.flip(at, state.random.below(8) as u8) {
            state.harm = Some(Harm::DamagedPage);
        }
    }
}
