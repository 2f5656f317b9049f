//! A small text file that is versioned, checksummed and replaced as a whole.
//!
//! ```text
//! tabularaft identity, format 1, crc32c 1a2b3c4d
//! {"…": …}
//! ```
//!
//! The first line keeps this shape in every version; the checksum covers all of the file but itself. Text, so that
//! an operator can read it; checksummed, so that a damaged or hand-edited file is detected.

use std::io;
use std::path::{Path, PathBuf};

use serde::Serialize;
use serde::de::DeserializeOwned;

use crate::os::files::{FileSystem, Opening};
use crate::replicated::feature_level;

/// What kind of file it is.
#[derive(Debug, Clone, Copy)]
pub(crate) struct SmallFile {
    /// Part of the first line. Persistent: add, never change or reuse.
    pub(crate) kind: &'static str,
    /// The version written. Files of this version and of every known feature level are read.
    pub(crate) version: u32,
    /// What to do about a damaged one.
    pub(crate) way_out: &'static str,
}

/// Why a small file could not be read or written.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum SmallFileError {
    /// An operation of the file system failed.
    #[error("could not {doing} {}: {source}", path.display())]
    Io {
        /// The file.
        path: PathBuf,
        /// What was tried, as a verb.
        doing: &'static str,
        /// What the operating system said.
        source: io::Error,
    },
    /// The file is damaged.
    #[error("{} is damaged at byte {offset}: {why}; {way_out}", path.display())]
    Damaged {
        /// The file.
        path: PathBuf,
        /// The first byte that is no text, or that of the damaged part.
        offset: usize,
        /// What is wrong there.
        why: String,
        /// What to do about it.
        way_out: &'static str,
    },
    /// The file is intact, and was written by a build before the first release.
    #[error(
        "{} was written by a build before release 0.1.0, whose layout this build does not open. Nothing was changed: \
         `store-admin migrate` converts the data directory",
        path.display()
    )]
    OlderLayout {
        /// The file.
        path: PathBuf,
    },
    /// The file was written by a newer release.
    #[error("{} has format {found}, this build reads up to {newest}: start the newer release again", path.display())]
    NewerFormat {
        /// The file.
        path: PathBuf,
        /// The version found in it.
        found: u32,
        /// The newest version that this build reads.
        newest: u32,
    },
}

impl SmallFile {
    /// Reads what [`write`](Self::write) wrote; `None` if there is no such file.
    pub(crate) fn read<T: DeserializeOwned>(
        self,
        path: &Path,
        files: &dyn FileSystem,
    ) -> Result<Option<T>, SmallFileError> {
        let bytes = match files.read(path) {
            Ok(bytes) => bytes,
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
            Err(source) => return Err(SmallFileError::Io { path: path.to_owned(), doing: "read", source }),
        };
        let offset = std::str::from_utf8(&bytes).map_or_else(|error| error.valid_up_to(), |_| 0);
        let damaged =
            |why| SmallFileError::Damaged { path: path.to_owned(), offset, why, way_out: self.way_out };
        let (version, body) = self.body(&bytes).ok_or_else(|| {
            damaged(format!("it is not a valid {} file, or its checksum does not match", self.kind))
        })?;
        if version > self.version && !u8::try_from(version).is_ok_and(feature_level::is_known) {
            let (path, newest) = (path.to_owned(), self.version);
            return Err(SmallFileError::NewerFormat { path, found: version, newest });
        }
        // Those builds wrote other fields under the same format version.
        let is_older = |error: &serde_json::Error| error.is_data() && version == 1;
        serde_json::from_str(body).map(Some).map_err(|error| match is_older(&error) {
            true => SmallFileError::OlderLayout { path: path.to_owned() },
            false => damaged(error.to_string()),
        })
    }

    /// The version and what follows the first line; `None` if that is not what was written.
    fn body(self, bytes: &[u8]) -> Option<(u32, &str)> {
        let (line, body) = std::str::from_utf8(bytes).ok()?.split_once('\n')?;
        let version = line.strip_prefix(&format!("tabularaft {}, format ", self.kind))?;
        let version = version.split_once(',')?.0.parse().ok()?;
        (line == self.first_line(version, body)).then_some((version, body))
    }

    fn first_line(self, version: u32, body: &str) -> String {
        let crc = crc32c::crc32c(format!("{} {version}\n", self.kind).as_bytes());
        let crc = crc32c::crc32c_append(crc, body.as_bytes());
        format!("tabularaft {}, format {version}, crc32c {crc:08x}", self.kind)
    }

    /// Replaces the file.
    ///
    /// The unsafe order is to overwrite it, or to rename before the sync: a crash then leaves half a file, or an empty one
    /// under the final name. The safe order: write a new file, sync it, rename it over the old one, sync the directory.
    pub(crate) fn write(
        self,
        path: &Path,
        content: &impl Serialize,
        files: &dyn FileSystem,
    ) -> Result<(), SmallFileError> {
        self.replace(path, content, files).map_err(|source| SmallFileError::Io {
            path: path.to_owned(),
            doing: "write",
            source,
        })
    }

    fn replace(self, path: &Path, content: &impl Serialize, files: &dyn FileSystem) -> io::Result<()> {
        let body = serde_json::to_string_pretty(content)? + "\n";
        let text = self.first_line(self.version, &body) + "\n" + &body;
        let unfinished = unfinished(path, ".new");
        let file = files.open(&unfinished, Opening::Emptied)?;
        file.write_all_at(text.as_bytes(), 0)?;
        file.sync_all()?;
        rename_durably(&unfinished, path, files)
    }
}

/// Gives a file that is synced its final name, which is durable when this returns.
pub(crate) fn rename_durably(from: &Path, to: &Path, files: &dyn FileSystem) -> io::Result<()> {
    files.rename(from, to)?;
    let dir = to.parent().filter(|dir| !dir.as_os_str().is_empty());
    files.sync_dir(dir.unwrap_or(Path::new(".")))
}

/// The name of a file while it is being written.
pub(crate) fn unfinished(path: &Path, suffix: &str) -> PathBuf {
    let mut name = path.as_os_str().to_owned();
    name.push(suffix);
    PathBuf::from(name)
}
