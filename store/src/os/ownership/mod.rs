//! A data directory keeps its owner, whoever works on it. Its files are private, so one file of another user would lock
//! the node out.
//!
//! # Invariants
//! * What root creates in another user's data directory belongs to that user before it has its name.
//! * Root follows a symbolic link in such a directory only to a place where that user may write.
//! * The owner of an existing file is never changed.
//!
//! On Windows a new file inherits the rights of its folder, so nothing needs to be done there.

#[cfg(unix)]
mod data_files;
#[cfg(unix)]
mod deputy;
#[cfg(unix)]
mod owner;

#[cfg(windows)]
pub(crate) use windows::*;
#[cfg(unix)]
pub(crate) use {data_files::files_of, deputy::create_dir_like, owner::explain_denial};

#[cfg(windows)]
mod windows {
    use std::io;
    use std::path::Path;
    use std::sync::Arc;

    use crate::os::files::{FileSystem, OsFiles};

    pub(crate) fn files_of(_dir: &Path, _node_files: &[&str]) -> io::Result<Arc<dyn FileSystem>> {
        Ok(Arc::new(OsFiles))
    }

    pub(crate) fn create_dir_like(dir: &Path, _model: &Path) -> io::Result<()> {
        OsFiles.ensure_dir(dir)
    }

    pub(crate) fn explain_denial(error: io::Error, _path: &Path, _data_dir: &Path) -> io::Error {
        error
    }
}
