//! Opens the directory of a stopped node without changing it.

use std::ffi::OsStr;
use std::path::Path;
use std::sync::Arc;

use super::directory::{DataDir, IDENTITY, LOCAL, LOCK, LOG, TABLES};
use super::error::DataDirError;
use super::retirement::{NOTE, RETIRED_PREFIX};
use crate::os::overlay::OverlayFiles;
use crate::table::load_marker::is_load_marker;

#[doc(hidden)]
impl DataDir {
    /// Opens the directory as a start would, but all changes stay in memory. The directory may be read-only, or a retired
    /// or discarded folder. Tables with local content are left out.
    pub fn inspect(path: &Path) -> Result<Self, DataDirError> {
        Self::inspect_part(path, is_replicated_data)
    }

    /// As [`inspect`](Self::inspect), with all that a start reads.
    pub fn inspect_whole(path: &Path) -> Result<Self, DataDirError> {
        Self::inspect_part(path, |name| is_replicated_data(name) || name == LOCAL || is_load_marker(name))
    }

    fn inspect_part(path: &Path, is_wanted: fn(&OsStr) -> bool) -> Result<Self, DataDirError> {
        let files =
            OverlayFiles::over(path, is_wanted).map_err(|error| DataDirError::io(path, "read", error))?;
        let dir = Self::open_on(path, Arc::new(files))?;

        // An interrupted join has not replaced the former data yet.
        if let Some(retired) = dir.pending_retirement()? {
            dir.restore(&retired)?;
        }
        Ok(dir)
    }
}

fn is_replicated_data(name: &OsStr) -> bool {
    let name = name.to_string_lossy();
    [LOCK, IDENTITY, LOG, NOTE].contains(&name.as_ref())
        || name.starts_with(TABLES)
        || name.starts_with(RETIRED_PREFIX)
}
