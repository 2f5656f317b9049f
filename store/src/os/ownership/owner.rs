//! The user to whom a file belongs, and what to tell a user who may not use that file.

use std::fs::{self, File, Metadata};
use std::os::unix::fs::{MetadataExt as _, fchown};
use std::path::Path;
use std::{fmt, io};

use rustix::fs::Mode;
use rustix::process::{getegid, geteuid};

/// A user and a group.
#[derive(Debug, Clone, Copy)]
pub(super) struct Owner {
    user: u32,
    group: u32,
}

impl Owner {
    pub(super) fn of(file: &Metadata) -> Self {
        Self { user: file.uid(), group: file.gid() }
    }

    pub(super) fn of_this_process() -> Self {
        Self { user: geteuid().as_raw(), group: getegid().as_raw() }
    }

    pub(super) fn is_root(self) -> bool {
        self.user == 0
    }

    pub(super) fn owns(self, file: &Metadata) -> bool {
        self.user == file.uid()
    }

    /// Whether the file is this user's, or is open to this user's group or to all. Further groups are not known.
    pub(super) fn may_write(self, file: &Metadata) -> bool {
        let mode = Mode::from_raw_mode(file.mode() as _);
        self.owns(file)
            || (self.group == file.gid() && mode.contains(Mode::WGRP))
            || mode.contains(Mode::WOTH)
    }

    pub(super) fn take(self, file: &File) -> io::Result<()> {
        fchown(file, Some(self.user), Some(self.group))
    }

    /// A dynamic user of systemd, or a user of a directory service, is not in this file.
    fn name(self) -> Option<String> {
        let (users, id) = (fs::read_to_string("/etc/passwd").ok()?, self.user.to_string());
        let line = users.lines().find(|line| line.split(':').nth(2) == Some(&id))?;
        line.split(':').next().map(str::to_owned)
    }
}

impl fmt::Display for Owner {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.name() {
            Some(name) => write!(out, "user {} ({name})", self.user),
            None => write!(out, "user {}", self.user),
        }
    }
}

/// Says whose `path` is, and what this process's user can do about that.
pub(super) fn foreign_owner(path: &Path, owner: Owner, data_dir: &Path) -> String {
    let this = Owner::of_this_process();
    let other_user = match (this.is_root(), owner.is_root()) {
        (true, _) => "as that user, because root has no special rights here",
        (false, true) => "as root",
        (false, false) => "as that user or as root",
    };

    // Without the slash at its end, `chown` would change only a link to the directory, such as systemd makes.
    let data_dir = data_dir.join("");
    format!(
        "{} belongs to {owner}, and this process runs as {this}. If the node is to run as {this}, let root run \
         `chown -R {}:{} {}`; otherwise run this command {other_user}",
        path.display(),
        this.user,
        this.group,
        data_dir.display()
    )
}

/// Adds the owner and the way out to an error for lack of rights at `path`, which is in `data_dir` or is that directory.
pub(crate) fn explain_denial(error: io::Error, path: &Path, data_dir: &Path) -> io::Error {
    if error.kind() != io::ErrorKind::PermissionDenied || error.raw_os_error().is_none() {
        return error;
    }

    // A file that cannot be seen, or does not exist yet, is denied by a folder above.
    let mut inside = path.ancestors().take_while(|place| place.starts_with(data_dir));
    let why = match inside.find_map(|place| Some((place, fs::metadata(place).ok()?))) {
        Some((_, found)) if Owner::of_this_process().owns(&found) => return error,
        Some((place, found)) => foreign_owner(place, Owner::of(&found), data_dir),
        None => format!(
            "a folder above the data directory is closed to {}: run this command as root or as that folder's owner",
            Owner::of_this_process()
        ),
    };
    io::Error::new(error.kind(), format!("{error}: {why}"))
}
