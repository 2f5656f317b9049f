//! The operating system's files, as a process uses them in one data directory.

use std::ffi::OsString;
use std::fs::{self, File, Metadata, TryLockError};
use std::io::{self, ErrorKind};
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use super::deputy::{Deputy, NewFile};
use super::owner::{Owner, explain_denial, foreign_owner};
use crate::os::files::{DiskFile, FileKind, FileSystem, Opening, OsFile, OsFiles};

#[derive(Debug)]
struct DataFiles {
    dir: PathBuf,
    /// `None` if new files may belong to this process.
    deputy: Option<Deputy>,
}

/// The files with which this process keeps the owner of the directory. Refuses a process that would lock the node out.
///
/// The owner is that of the `node_files`, because a volume may belong to root while its node runs as another user. Root's
/// files count last, since older releases left such files behind. Without any of the files, the owner is the directory's.
pub(crate) fn files_of(dir: &Path, node_files: &[&str]) -> io::Result<Arc<dyn FileSystem>> {
    let folder = fs::metadata(dir)?;
    let node_file = node_files
        .iter()
        .map(|name| dir.join(name))
        .filter_map(|path| Some((fs::symlink_metadata(&path).ok()?, path)))
        .min_by_key(|(file, _)| Owner::of(file).is_root());

    let deputy = match &node_file {
        Some((file, path)) => deputy_for(dir, file, path, || is_shared(&folder, path))?,
        // An empty directory has no node that could be locked out.
        None => deputy_for(dir, &folder, dir, || true)?,
    };
    Ok(Arc::new(DataFiles { dir: dir.to_owned(), deputy }))
}

/// `model`, which is at `path`, belongs to the node's user.
fn deputy_for(
    dir: &Path,
    model: &Metadata,
    path: &Path,
    may_take_over: impl FnOnce() -> bool,
) -> io::Result<Option<Deputy>> {
    let (this, owner) = (Owner::of_this_process(), Owner::of(model));
    if this.owns(model) {
        return Ok(None);
    }

    let deputy = Deputy::new(dir, owner);
    match deputy.try_new_file() {
        Ok(NewFile::HasOwnerAnyway) => Ok(None),
        Ok(NewFile::CanBeHandedOver) => Ok(Some(deputy)),
        Ok(NewFile::StaysWithCreator) if may_take_over() => Ok(None),
        // A node starts on a full volume too. The step that needs a new file reports such an error.
        Err(error) if error.kind() != ErrorKind::PermissionDenied => Ok(this.is_root().then_some(deputy)),
        _ => Err(io::Error::new(ErrorKind::PermissionDenied, foreign_owner(path, owner, dir))),
    }
}

/// Whether the node's files were opened to this process, in a folder that is no other user's or that belongs to a group.
/// Kubernetes does that for `fsGroup`, and the user id of a pod may change.
fn is_shared(folder: &Metadata, node_file: &Path) -> bool {
    const SETGID_AND_GROUP_WRITES: u32 = 0o2020;

    let is_of_group = folder.mode() & SETGID_AND_GROUP_WRITES == SETGID_AND_GROUP_WRITES;
    (is_of_group || Owner::of(folder).is_root() || Owner::of_this_process().owns(folder))
        && File::options().read(true).write(true).open(node_file).is_ok()
}

impl DataFiles {
    /// Lets the deputy do a step inside the directory, if there is a deputy.
    fn step<T>(
        &self,
        path: &Path,
        by_deputy: impl FnOnce(&Deputy) -> io::Result<T>,
        plainly: impl FnOnce() -> io::Result<T>,
    ) -> io::Result<T> {
        let deputy = self.deputy.as_ref().filter(|_| path.starts_with(&self.dir));
        self.explained(path, deputy.map_or_else(plainly, by_deputy))
    }

    fn explained<T>(&self, path: &Path, result: io::Result<T>) -> io::Result<T> {
        match path.starts_with(&self.dir) {
            true => result.map_err(|error| explain_denial(error, path, &self.dir)),
            false => result,
        }
    }
}

impl FileSystem for DataFiles {
    fn open(&self, path: &Path, opening: Opening) -> io::Result<Arc<dyn DiskFile>> {
        self.step(
            path,
            |deputy| deputy.open(path, opening).map(OsFile::shared),
            || OsFiles.open(path, opening),
        )
    }

    fn lock(&self, path: &Path) -> Result<Arc<dyn DiskFile>, TryLockError> {
        let file = self.step(path, |deputy| deputy.open(path, Opening::Kept), || OsFile::open_for_lock(path));
        OsFile::locked(file)
    }

    fn names(&self, dir: &Path) -> io::Result<Vec<OsString>> {
        self.explained(dir, OsFiles.names(dir))
    }

    fn kind(&self, path: &Path) -> io::Result<Option<FileKind>> {
        self.explained(path, OsFiles.kind(path))
    }

    fn free_bytes(&self, dir: &Path) -> io::Result<u64> {
        OsFiles.free_bytes(dir)
    }

    fn capacity_bytes(&self, dir: &Path) -> u64 {
        OsFiles.capacity_bytes(dir)
    }

    fn create_dir_all(&self, dir: &Path) -> io::Result<()> {
        self.step(dir, |deputy| deputy.create_dir_all(dir), || OsFiles.create_dir_all(dir))
    }

    fn rename(&self, from: &Path, to: &Path) -> io::Result<()> {
        self.step(from, |deputy| deputy.rename(from, to), || OsFiles.rename(from, to))
    }

    fn remove_file(&self, path: &Path) -> io::Result<()> {
        self.step(path, |deputy| deputy.remove_file(path), || OsFiles.remove_file(path))
    }

    fn remove_dir(&self, dir: &Path) -> io::Result<()> {
        self.step(dir, |deputy| deputy.remove_dir(dir), || OsFiles.remove_dir(dir))
    }

    fn remove_dir_all(&self, dir: &Path) -> io::Result<()> {
        self.step(dir, |deputy| deputy.remove_dir_all(dir), || OsFiles.remove_dir_all(dir))
    }

    fn sync_dir(&self, dir: &Path) -> io::Result<()> {
        self.explained(dir, OsFiles.sync_dir(dir))
    }
}
