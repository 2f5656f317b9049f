//! Notices files that were deleted, replaced or shortened under a running node, for example by a job that cleans up
//! `*.log`, or by a move of the directory to another volume.
//!
//! The node keeps working with its open files, so no probe fails: a restart is what would lose the data.

use tabularaft_store::DataDirError;
use tabularaft_store::os::file_watch::FileFault;

use super::shared::NodeShared;

impl NodeShared {
    /// Why a restart would not find the files as this node has written them.
    pub(crate) fn why_files_missing(&self) -> Option<String> {
        let replica = self.replica()?;
        let dir = self.storage.dir()?;

        let file = match dir.check_complete(&self.storage.identity()?) {
            Err(DataDirError::Missing { path } | DataDirError::MissingLogEnd { path }) => {
                FileFault::Missing.of(&path)
            }
            _ if matches!(dir.files().exists(&dir.identity_file()), Ok(false)) => {
                FileFault::Missing.of(&dir.identity_file())
            }
            _ => replica
                .log
                .unsound_segment(dir.files().as_ref())
                .or_else(|| replica.store.unsound_file())
                .or_else(|| dir.unsound_identity())?,
        };

        // A join or a leave may have moved the files meanwhile.
        let is_current = self.is_run_by(&std::sync::Arc::downgrade(&replica));
        is_current.then(|| file.to_string())
    }
}
