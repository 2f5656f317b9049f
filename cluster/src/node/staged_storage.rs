//! The storage in which a founder restores a backup, and how that storage becomes the node's own.

use std::path::PathBuf;

use tabularaft_engine::error::StartError;

use super::storage::NodeStorage;

impl NodeStorage {
    /// Whether a founding from a backup was interrupted in an earlier process.
    pub(crate) fn has_interrupted_staging(&self) -> Result<bool, StartError> {
        let is_staging = self.dir().map(|dir| dir.is_staging()).transpose()?;
        Ok(is_staging == Some(true) && self.identity().is_none())
    }

    /// Marks a founding from a backup as begun, and deletes what an earlier attempt has left.
    pub(crate) fn begin_staging(&self) -> Result<(), StartError> {
        Ok(self.dir().map_or(Ok(()), |dir| dir.begin_staging())?)
    }

    /// An empty storage inside this one.
    pub(crate) fn open_staged(&self) -> Result<Self, StartError> {
        let path = self.dir().map(|dir| dir.staged_dir());
        Self::open(self.name.clone(), self.config.clone(), path.as_deref(), self.seams.clone())
    }

    /// `None` on a diskless node.
    pub(crate) fn download_dir(&self) -> Option<PathBuf> {
        self.dir().map(|dir| dir.download_dir())
    }

    /// Takes over the data, the identity and the ram tables of a staged storage whose replica has stopped.
    pub(crate) fn adopt(&self, staged: &Self) -> Result<(), StartError> {
        staged.close();
        if let Some(dir) = self.dir() {
            dir.adopt_staged()?;
        }

        self.retain(staged.take_retained());
        self.identity.set(staged.identity());
        Ok(())
    }
}
