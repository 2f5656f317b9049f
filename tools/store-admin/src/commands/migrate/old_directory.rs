//! A copy of a data directory of the old build.

use std::fs::{self, File, TryLockError};
use std::io;
use std::path::{Path, PathBuf};

use serde::Deserialize;
use tabularaft::NodeName;
use tabularaft::internal::store::log::{LogOptions, RaftLog};
use tabularaft::internal::store::{Identity, IdentityError, Position, SmallFileError};

use crate::failure::{Context, Failure, Outcome};

/// The fields of the old identity file that the migration needs.
#[derive(Deserialize)]
pub(super) struct OldIdentity {
    pub(super) cluster: String,
    pub(super) cluster_id: String,
    pub(super) node: NodeName,
    pub(super) advertise: Option<String>,
    removed: Option<serde_json::Value>,
}

pub(super) struct OldDirectory {
    pub(super) original: PathBuf,
    /// The copy, which the old program may change.
    pub(super) path: PathBuf,
    pub(super) identity: OldIdentity,
}

impl OldDirectory {
    /// Copies the directory of a stopped node to `path`.
    pub(super) fn copy(original: &Path, path: PathBuf) -> Outcome<Self> {
        let refused = |why: &str| Failure::new(format_args!("{} {why}", original.display()));
        match Identity::load(original) {
            Err(IdentityError::File(SmallFileError::OlderLayout { .. })) => {}
            Err(error) => return Err(Failure::of(&error)),
            Ok(Some(_)) => return Err(refused("needs no migration: this build opens it")),
            Ok(None) => return Err(refused("is no data directory: it has no file `identity`")),
        }
        // The lock is held while the files are copied. A copy of a directory may lack the file.
        let lock = File::open(original.join("LOCK"));
        if let Ok(Err(TryLockError::WouldBlock)) = lock.as_ref().map(File::try_lock_shared) {
            return Err(refused("is in use: stop its node first"));
        }
        copy_tree(original, &path).context(format_args!("cannot copy {}", original.display()))?;
        let text = fs::read_to_string(path.join("identity")).context(original.display())?;
        let (_, json) = text.split_once('\n').unwrap_or_default();
        let identity: OldIdentity = serde_json::from_str(json).context(original.display())?;
        if identity.removed.is_some() {
            return Err(refused("belongs to a node that was removed from its cluster: leave it out"));
        }
        Ok(Self { original: original.to_owned(), path, identity })
    }

    /// The last entry of its log. The files of the log have the same layout in both builds.
    pub(super) fn last_position(&self) -> Outcome<Option<Position>> {
        let options = LogOptions { machine_crashed: true, ..LogOptions::default() };
        let scratch = self.path.with_extension("log");
        copy_tree(&self.path.join("log"), &scratch).context(self.original.display())?;
        let (log, _) = RaftLog::open(&scratch, options).context(self.original.display())?;
        Ok(log.bounds().last.or(log.bounds().purged))
    }
}

fn copy_tree(from: &Path, to: &Path) -> io::Result<()> {
    fs::create_dir(to)?;
    for entry in fs::read_dir(from)? {
        let name = entry?.file_name();
        let (from, to) = (from.join(&name), to.join(&name));
        match fs::metadata(&from)?.is_dir() {
            true => copy_tree(&from, &to)?,
            // Not `fs::copy`, which would keep a read-only original's permissions.
            false => drop(io::copy(&mut File::open(from)?, &mut File::create_new(to)?)?),
        }
    }
    Ok(())
}
