//! Notices files that were deleted, replaced or shortened under a running node, for example by a job that cleans up
//! `*.log`, or by a move of the directory to another volume.
//!
//! The node keeps working with its open files, so no probe fails: a restart is what would lose the data.

use std::sync::{Arc, Weak};

use tabularaft_engine::base::runtime;
use tabularaft_engine::replica::Replica;
use tabularaft_engine::replica::reconcile::{Next, Reconcile};
use tabularaft_store::DataDirError;
use tabularaft_store::os::file_watch::FileFault;

use super::shared::NodeShared;

/// Logs such a file once, because an operator may restart the node without a look at its status.
pub(crate) struct FileCheck {
    node: Weak<NodeShared>,
    has_logged: bool,
}

impl FileCheck {
    pub(crate) fn new(node: Weak<NodeShared>) -> Self {
        Self { node, has_logged: false }
    }
}

impl Reconcile for FileCheck {
    const PAUSE_MS: u64 = 5_000;

    async fn reconcile(&mut self, _: &Arc<Replica>) -> Next {
        let node = self.node.clone();
        let why = runtime::blocking(move || node.upgrade()?.why_files_missing()).await.ok().flatten();

        if let Some(why) = why.as_ref().filter(|_| !self.has_logged) {
            tracing::error!(why, "do not restart this node before you have followed its `cluster status`");
        }
        self.has_logged = why.is_some();
        Next::OnChange
    }
}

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
        let is_current = self.is_run_by(&Arc::downgrade(&replica));
        is_current.then(|| file.to_string())
    }
}
