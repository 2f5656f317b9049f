//! Root's work in a directory of another user.
//!
//! That user can put a symbolic link at any name, at any time. So each step opens a folder, checks what it has opened,
//! and goes on from that descriptor instead of a path.

use std::ffi::OsStr;
use std::fs::{self, File};
use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicU64, Ordering};

use parking_lot::Mutex;
use rustix::fs::{AtFlags, FileType, Mode, OFlags, linkat, mkdirat, openat, renameat, statat, unlinkat};
use rustix::io::Errno;

use super::owner::Owner;
use crate::os::files::{FileSystem as _, Opening, OsFiles};

const FOLDER: OFlags = OFlags::RDONLY.union(OFlags::DIRECTORY).union(OFlags::CLOEXEC);
const FILE: OFlags = OFlags::RDWR.union(OFlags::NOCTTY).union(OFlags::CLOEXEC);
const PRIVATE_FILE: Mode = Mode::RUSR.union(Mode::WUSR);

/// Works below `top` on behalf of `owner`. All paths must begin with `top`.
#[derive(Debug)]
pub(super) struct Deputy {
    top: PathBuf,
    owner: Owner,
    /// A rename would replace the empty folder that another thread has just created.
    creating_folder: Mutex<()>,
}

/// What becomes of a new file in a directory.
pub(super) enum NewFile {
    /// The volume gives all files one owner, as NFS with `all_squash` does.
    HasOwnerAnyway,
    CanBeHandedOver,
    StaysWithCreator,
}

impl Deputy {
    pub(super) fn new(top: &Path, owner: Owner) -> Self {
        Self { top: top.to_owned(), owner, creating_folder: Mutex::default() }
    }

    /// Finds out with an empty file, because the user id does not tell: root may lack its rights in a container or on NFS.
    pub(super) fn try_new_file(&self) -> io::Result<NewFile> {
        let top = File::open(&self.top)?;
        let (name, file) = create_unnamed(&top)?;

        let outcome = if file.metadata().is_ok_and(|file| self.owner.owns(&file)) {
            NewFile::HasOwnerAnyway
        } else if self.owner.take(&file).is_ok() && self.open_in(&top, name.as_ref(), FILE).is_ok() {
            NewFile::CanBeHandedOver
        } else {
            NewFile::StaysWithCreator
        };

        // NFS would keep an open file under another name.
        drop(file);
        unlinkat(&top, &name, AtFlags::empty())?;
        Ok(outcome)
    }

    pub(super) fn open(&self, path: &Path, opening: Opening) -> io::Result<File> {
        let (folder, name) = self.locate(path)?;
        let file = match self.open_in(&folder, name, FILE) {
            Err(error) if error.kind() == ErrorKind::NotFound && opening != Opening::Existing => {
                self.create_file(&folder, name)?;
                self.open_in(&folder, name, FILE)?
            }
            opened => opened?,
        };

        // Only now is it known which file this is.
        if opening == Opening::Emptied {
            file.set_len(0)?;
        }
        Ok(file)
    }

    pub(super) fn create_dir_all(&self, dir: &Path) -> io::Result<()> {
        let _alone = self.creating_folder.lock();

        let mut folder = File::open(&self.top)?;
        for name in self.names_below_top(dir)? {
            folder = match self.open_in(&folder, name, FOLDER) {
                Err(error) if error.kind() == ErrorKind::NotFound => self.create_folder(&folder, name)?,
                opened => opened?,
            };
        }
        Ok(())
    }

    pub(super) fn rename(&self, from: &Path, to: &Path) -> io::Result<()> {
        let ((from_folder, from), (to_folder, to)) = (self.locate(from)?, self.locate(to)?);
        Ok(renameat(from_folder, from, to_folder, to)?)
    }

    pub(super) fn remove_file(&self, path: &Path) -> io::Result<()> {
        let (folder, name) = self.locate(path)?;
        Ok(unlinkat(folder, name, AtFlags::empty())?)
    }

    pub(super) fn remove_dir(&self, dir: &Path) -> io::Result<()> {
        let (folder, name) = self.locate(dir)?;
        Ok(unlinkat(folder, name, AtFlags::REMOVEDIR)?)
    }

    /// The standard library follows no link at `dir` or below, but has no such function for a descriptor.
    pub(super) fn remove_dir_all(&self, dir: &Path) -> io::Result<()> {
        self.locate(dir)?;
        fs::remove_dir_all(dir)
    }

    /// The open folder of a path, and the name in that folder.
    fn locate<'p>(&self, path: &'p Path) -> io::Result<(File, &'p OsStr)> {
        let mut names = self.names_below_top(path)?;
        let last = names.next_back().ok_or(ErrorKind::InvalidInput)?;

        let top = File::open(&self.top)?;
        Ok((names.try_fold(top, |folder, name| self.open_in(&folder, name, FOLDER))?, last))
    }

    fn names_below_top<'p>(&self, path: &'p Path) -> io::Result<std::path::Iter<'p>> {
        Ok(path.strip_prefix(&self.top).map_err(|_| ErrorKind::InvalidInput)?.iter())
    }

    /// A link may be sound: the log may have a volume of its own.
    fn open_in(&self, folder: &File, name: &OsStr, flags: OFlags) -> io::Result<File> {
        let is_link = || {
            let found = statat(folder, name, AtFlags::SYMLINK_NOFOLLOW);
            found.is_ok_and(|found| FileType::from_raw_mode(found.st_mode) == FileType::Symlink)
        };
        match openat(folder, name, flags | OFlags::NOFOLLOW, Mode::empty()) {
            Err(_) if is_link() => {}
            opened => return Ok(opened?.into()),
        }

        match openat(folder, name, flags, Mode::empty()).map(File::from) {
            Ok(target) if self.owner.may_write(&target.metadata()?) => Ok(target),
            _ => Err(io::Error::other(format!(
                "{} is a symbolic link to nothing that {} may write, so root does not follow the link: correct or \
                 remove the link",
                name.display(),
                self.owner
            ))),
        }
    }

    /// Leaves a file alone that has got this name meanwhile: another process may hold its lock.
    fn create_file(&self, folder: &File, name: &OsStr) -> io::Result<()> {
        let (unnamed, file) = create_unnamed(folder)?;

        let named = self.owner.take(&file).and_then(|()| {
            match linkat(folder, &unnamed, folder, name, AtFlags::empty()) {
                Ok(()) | Err(Errno::EXIST) => Ok(()),
                // Some file systems have no hard links.
                Err(_) => Ok(renameat(folder, &unnamed, folder, name)?),
            }
        });

        drop(file);
        let _ = unlinkat(folder, &unnamed, AtFlags::empty());
        named
    }

    fn create_folder(&self, parent: &File, name: &OsStr) -> io::Result<File> {
        let (unnamed, ()) = with_free_name(|unnamed| mkdirat(parent, unnamed, Mode::RWXU))?;

        let hand_over = || -> io::Result<File> {
            let folder = openat(parent, &unnamed, FOLDER | OFlags::NOFOLLOW, Mode::empty())?.into();
            self.owner.take(&folder)?;
            renameat(parent, &unnamed, parent, name)?;
            Ok(folder)
        };
        hand_over().inspect_err(|_| {
            let _ = unlinkat(parent, &unnamed, AtFlags::REMOVEDIR);
        })
    }
}

/// Creates a directory if it is missing. If this process can give files away, a new directory gets the owner of `model`.
pub(crate) fn create_dir_like(dir: &Path, model: &Path) -> io::Result<()> {
    if let (Some(parent), Ok(model), Ok(false)) = (dir.parent(), fs::metadata(model), dir.try_exists()) {
        // A bare name has an empty parent.
        let (parent, dir) = (Path::new(".").join(parent), Path::new(".").join(dir));
        let deputy = Deputy::new(&parent, Owner::of(&model));

        if matches!(deputy.try_new_file(), Ok(NewFile::CanBeHandedOver)) {
            deputy.create_dir_all(&dir)?;
            OsFiles.sync_dir(&parent)?;
        }
    }
    OsFiles.ensure_dir(dir)
}

/// A new, empty file under a name that no node looks at.
fn create_unnamed(folder: &File) -> io::Result<(String, File)> {
    let flags = FILE | OFlags::CREATE | OFlags::EXCL;
    with_free_name(|name| openat(folder, name, flags, PRIVATE_FILE).map(File::from))
}

/// A killed process may have left a name behind, and in containers the process ids repeat.
fn with_free_name<T>(create: impl Fn(&str) -> Result<T, Errno>) -> io::Result<(String, T)> {
    const ATTEMPTS: usize = 100;
    static NEXT: AtomicU64 = AtomicU64::new(0);

    for _ in 0..ATTEMPTS {
        let name = format!(".new-{}-{}", std::process::id(), NEXT.fetch_add(1, Ordering::Relaxed));
        match create(&name) {
            Err(Errno::EXIST) => {}
            created => return Ok((name, created?)),
        }
    }
    Err(Errno::EXIST.into())
}
