//! Where sorts keep their runs.

use std::sync::{Arc, Weak};

use super::run_file::RunFile;
use crate::error::StoreError;
use crate::store_shared::Shared;

const RUN_BYTES_MIN: usize = 1 << 10;
/// What a sort holds in memory before it writes a run.
pub(super) const RUN_BYTES_MAX: usize = 16 << 20;

/// The data directory of a store, as a place for temporary files. The default, and the space of a store without a disk,
/// keeps all runs in memory.
#[derive(Clone, Default)]
pub struct SortSpace {
    /// Weak, so that a sort keeps no file of a closed store.
    store: Option<Weak<Shared>>,
}

impl SortSpace {
    pub(crate) fn of(shared: &Arc<Shared>) -> Self {
        Self { store: shared.options.dir.is_some().then(|| Arc::downgrade(shared)) }
    }

    /// The store of the directory.
    pub(crate) fn store(&self) -> Weak<Shared> {
        self.store.clone().unwrap_or_default()
    }

    /// Follows the size of checkpoints, so that a store with small settings writes runs of small tables too.
    pub(super) fn first_run_bytes(&self) -> usize {
        let shared = self.store.as_ref().and_then(Weak::upgrade);
        let bytes = shared.map_or(RUN_BYTES_MAX, |shared| shared.options.checkpoint_bytes / 64);

        bytes.clamp(RUN_BYTES_MIN, RUN_BYTES_MAX)
    }

    /// The file for the next run of a sort that has `present` so far; `None` if runs stay in memory.
    pub(super) fn file(&self, present: Option<&Arc<RunFile>>) -> Result<Option<Arc<RunFile>>, StoreError> {
        let Some(store) = &self.store else { return Ok(None) };
        // The directory of a closed store may belong to another process.
        let shared =
            store.upgrade().filter(|shared| !shared.control.is_stopped()).ok_or(StoreError::Closed)?;

        match (present, &shared.options.dir) {
            (None, Some(dir)) => {
                let file = RunFile::create(dir, &shared.options.files, shared.options.checkpoint_bytes)?;
                Ok(Some(Arc::new(file)))
            }
            _ => Ok(present.cloned()),
        }
    }
}
