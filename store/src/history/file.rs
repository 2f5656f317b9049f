//! The file that carries the history from a clean stop to the next start.
//!
//! The file is a cache: without it, subscribers resync. So it is not synced, a damaged or outdated file is ignored, and no
//! failure here fails a stop or a start.

use std::io;
use std::path::PathBuf;
use std::sync::Arc;

use super::ring::Ring;
use super::saved_form::{HistoryEnd, SavedHistory};
use crate::options::StoreOptions;
use crate::os::checksummed;
use crate::os::files::{FileSystem, Opening};

// Persistent: add, never change or reuse.
const NAME: &str = "history";
const FORMAT: u8 = 1;

/// Only the newest changes are saved of a larger history, which bounds the time and the memory that a stop takes.
const SAVED_BYTES_MAX: usize = 64 << 20;
/// What the file leaves free on its volume, for the last steps of the stop and the first steps of the start.
const SPARE_BYTES: u64 = 16 << 20;

/// The file in one data directory. It may not exist.
pub(super) struct HistoryFile {
    dir: PathBuf,
    files: Arc<dyn FileSystem>,
}

impl HistoryFile {
    /// `None` for a store without a disk.
    pub(super) fn of(options: &StoreOptions) -> Option<Self> {
        Some(Self { dir: options.dir.clone()?, files: Arc::clone(&options.files) })
    }

    pub(super) fn save(&self, mut ring: Ring, end: HistoryEnd) {
        ring.trim(SAVED_BYTES_MAX);
        let bytes = checksummed::seal(FORMAT, &SavedHistory::of(ring, end));

        if let Err(error) = self.write(&bytes) {
            tracing::warn!(%error, "the history was not saved; subscribers will have to resync");
            self.remove();
        }
    }

    /// The saved history, if it ends at `end`. The file is removed in any case: it holds records that are deleted by now.
    pub(super) fn take(&self, end: HistoryEnd) -> Option<Ring> {
        let saved = match self.read() {
            Ok(saved) => Some(saved),
            Err(error) if error.kind() == io::ErrorKind::NotFound => return None,
            Err(error) => {
                tracing::warn!(%error, "the saved history is ignored; subscribers will have to resync");
                None
            }
        };
        self.remove();

        // After a join, a recovery or a run of an older release the checkpoint is of another state.
        saved.filter(|saved| saved.end == end)?.into_ring()
    }

    fn write(&self, bytes: &[u8]) -> io::Result<()> {
        let needed = bytes.len() as u64 + SPARE_BYTES;
        if self.files.free_bytes(&self.dir).is_ok_and(|free| free < needed) {
            return Err(io::ErrorKind::StorageFull.into());
        }
        self.files.open(&self.dir.join(NAME), Opening::Emptied)?.write_all_at(bytes, 0)
    }

    fn read(&self) -> io::Result<SavedHistory> {
        let bytes = self.files.read(&self.dir.join(NAME))?;
        checksummed::unseal(FORMAT, &bytes).map_err(io::Error::other)
    }

    fn remove(&self) {
        if let Err(error) = self.files.remove_file(&self.dir.join(NAME)) {
            tracing::debug!(%error, "the saved history was not removed");
        }
    }
}
