//! Keeps the file `identity` open between two saves, to notice what another program does to that file.

use std::path::Path;
use std::sync::Arc;

use super::directory::DataDir;
use crate::os::file_watch::UnsoundFile;
use crate::os::files::Opening;

impl DataDir {
    /// The file `identity`, if it is no longer the file that was saved last.
    #[doc(hidden)]
    pub fn unsound_identity(&self) -> Option<UnsoundFile> {
        let (saved, path) = (self.saved_identity.lock().clone()?, self.identity_file());
        let fault = saved.fault_at(&path)?;

        // This process may have replaced or moved the file meanwhile.
        let is_current = self.saved_identity.lock().as_ref().is_some_and(|now| Arc::ptr_eq(now, &saved));
        is_current.then(|| fault.of(&path))
    }

    /// After a save. A file that cannot be opened is not watched.
    pub(super) fn watch_identity(&self) {
        let saved = self.files.open(&self.identity_file(), Opening::Existing).ok();
        *self.saved_identity.lock() = saved;
    }

    /// Before this process replaces, moves or removes what is at `path`.
    pub(super) fn unwatch(&self, path: &Path) {
        if path == self.identity_file() {
            *self.saved_identity.lock() = None;
        }
    }
}
