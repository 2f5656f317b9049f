//! Notices files that were deleted under a running node, for example by a job that cleans up `*.log`.
//!
//! The node keeps working with its open files, so no probe fails: a restart is what would lose the data.

use tabularaft_store::DataDirError;

use super::shared::NodeShared;

impl NodeShared {
    /// Why this node would not start again, if a file is missing.
    pub(crate) fn why_files_missing(&self) -> Option<String> {
        let replica = self.replica()?;
        let dir = self.storage.dir()?;

        let path = match dir.check_complete(&self.storage.identity()?) {
            Err(DataDirError::Missing { path } | DataDirError::MissingLogEnd { path }) => path,
            _ if matches!(dir.files().exists(&dir.identity_file()), Ok(false)) => dir.identity_file(),
            _ => replica.log.missing_segment(dir.files().as_ref())?,
        };

        // A join or a leave may have moved the files meanwhile.
        let is_current = self.is_run_by(&std::sync::Arc::downgrade(&replica));
        is_current.then(|| format!("{} is missing, so the node would not start again", path.display()))
    }
}
