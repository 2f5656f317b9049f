//! The fsync of a directory. That fsync is the last step of creating or renaming, so its error names the step itself.

use std::io;
use std::path::{Path, PathBuf};

use super::system;

#[derive(Debug, thiserror::Error)]
#[error("the fsync of the directory {} failed: {cause}{}", dir.display(), advice(cause))]
struct DirectorySyncFailed {
    dir: PathBuf,
    cause: io::Error,
}

/// Makes the names in a directory durable.
///
/// # Errors
/// An error of the same kind as the operating system's, which names the fsync and the directory.
pub fn sync_dir(dir: &Path) -> io::Result<()> {
    system::sync_dir(dir)
        .map_err(|cause| io::Error::new(cause.kind(), DirectorySyncFailed { dir: dir.to_owned(), cause }))
}

/// Whether [`sync_dir`] has returned this error.
pub(crate) fn is_failed_sync(error: &io::Error) -> bool {
    error.get_ref().is_some_and(|inner| inner.is::<DirectorySyncFailed>())
}

fn advice(cause: &io::Error) -> &'static str {
    match cause.kind() {
        io::ErrorKind::InvalidInput | io::ErrorKind::Unsupported => {
            "; this file system cannot make a new file durable, so use a local file system such as ext4 or XFS"
        }
        _ => "",
    }
}

#[cfg(all(test, target_os = "linux"))]
mod tests {
    use super::*;

    /// `/proc` answers as some shared folders do.
    #[test]
    fn a_file_system_without_the_fsync_of_directories_is_named_with_the_way_out() {
        let error = sync_dir(Path::new("/proc")).unwrap_err();

        assert!(is_failed_sync(&error));
        assert!(error.to_string().starts_with("the fsync of the directory /proc failed: "), "{error}");
        assert!(error.to_string().contains("use a local file system"), "{error}");
    }

    #[test]
    fn another_failure_keeps_its_kind_and_does_not_blame_the_file_system() {
        let folder = tempfile::tempdir().unwrap();
        let error = sync_dir(&folder.path().join("absent")).unwrap_err();

        assert_eq!(error.kind(), io::ErrorKind::NotFound);
        assert!(!error.to_string().contains("local file system"), "{error}");
    }
}
