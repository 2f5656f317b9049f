//! The files that a node is known to have had. Creating one of them anew would hide the loss of what it held.
//!
//! No list of files is stored, so the rule holds for the directories of every release. It follows from the order in
//! which a node creates its files, each durably before the next:
//!
//! ```text
//! identity -> log/ -> log/end -> the first segment -> tables.redb -> the founding ends, or the join is decided
//! ```
//!
//! The log finds its own missing segments, and the checkpoint names the file of the local tables.
//!
//! # Invariants
//!
//! A node does not start without a file that the node is known to have had. `table/local_file.rs` applies the
//! same rule to the file of the tables with local content.

use std::path::PathBuf;

use super::directory::{DataDir, LOCAL, TABLES};
use super::error::DataDirError;
use super::identity::Identity;
use crate::log::{END_FILE, is_segment};

impl DataDir {
    /// Refuses a directory that lacks a file or folder which the node of this identity has had. Changes nothing. An
    /// undecided retirement must be restored first.
    ///
    /// # Errors
    /// [`DataDirError::Missing`], [`DataDirError::MissingLogEnd`].
    #[doc(hidden)]
    pub fn check_complete(&self, identity: &Identity) -> Result<(), DataDirError> {
        let checkpoint = self.path.join(TABLES);
        let has_checkpoint = self.kind(&checkpoint)?.is_some();
        let is_established = identity.start > 0 && !identity.founding;

        if is_established || has_checkpoint {
            self.check_log()?;
        }
        if is_established && !has_checkpoint {
            return Err(DataDirError::Missing { path: checkpoint });
        }
        Ok(())
    }

    /// For a directory without an identity: refuses it if a node has left its local tables there.
    ///
    /// # Errors
    /// [`DataDirError::OnlyLocalTables`].
    #[doc(hidden)]
    pub fn check_no_local_tables(&self) -> Result<(), DataDirError> {
        let path = self.path.join(LOCAL);
        if self.kind(&path)?.is_none() {
            return Ok(());
        }

        let names = self.files.names(&path).map_err(|error| DataDirError::io(&path, "list", error))?;
        match names.iter().any(|name| name.to_string_lossy().ends_with(".redb")) {
            true => Err(DataDirError::OnlyLocalTables { path }),
            false => Ok(()),
        }
    }

    fn check_log(&self) -> Result<(), DataDirError> {
        let log = self.log_dir();
        self.require(log.clone())?;

        let names = self.files.names(&log).map_err(|error| DataDirError::io(&log, "list", error))?;
        if !names.iter().any(|name| is_segment(name)) {
            return Err(DataDirError::Missing { path: log.join("*.log") });
        }
        if !names.iter().any(|name| name == END_FILE) {
            return Err(DataDirError::MissingLogEnd { path: log.join(END_FILE) });
        }
        Ok(())
    }

    pub(super) fn require(&self, path: PathBuf) -> Result<(), DataDirError> {
        match self.kind(&path)? {
            Some(_) => Ok(()),
            None => Err(DataDirError::Missing { path }),
        }
    }
}
