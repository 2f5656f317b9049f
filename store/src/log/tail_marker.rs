//! The file `end`: up to where the log was written, kept beside it.
//!
//! Each frame proves that the one before it was written, but nothing proves the last: if the sector that held it
//! reads as zeros, the log just seems shorter. Recovery detects that by comparing the log with this file.
//!
//! ```text
//! two slots of 64 bytes, written in turn, so that a torn write leaves the other:
//! 0  header, sealed over the 56 bytes
//! 16 number of the note u64; the higher one counts
//! 24 written up to: segment number u64, offset u64
//! 40 synced up to: segment number u64, offset u64
//! ```
//!
//! A log only ever grows at its end: truncations are records too, and a torn tail is cut off after the position
//! noted here. So an old note is still true, only weaker, and needs neither a sync before the log is continued nor
//! one after each group. It is written when the log's thread has nothing else to do, not after each write by a
//! caller's thread, and synced when a segment is begun and when the log is closed.

use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use super::entry::SyncedMark;
use super::little_endian::u64_at;
use super::{LogError, LogOptions, segment};
use crate::os::checksummed::{Header, SealError, put};
use crate::os::files::{DiskFile, FileSystem, Opening};

pub(crate) const END_FILE: &str = "end";
// Persistent: add, never change or reuse.
const HEADER: Header = Header { magic: *b"TabRaftE", version: 1 };
const NOTE_BYTES: usize = 56;
const SLOT_BYTES: usize = 64;
const SLOTS: usize = 2;

/// How far a log reaches.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Reach {
    /// Handed to the operating system: there unless the machine crashed.
    pub(super) written: SyncedMark,
    /// On disk in any case. Invariant: `synced <= written`.
    pub(super) synced: SyncedMark,
}

/// The file, open for further notes.
#[derive(Debug)]
pub(super) struct TailMarker {
    path: PathBuf,
    /// `None` once a note could not be written: an old one is still true, so the log continues without further
    /// ones.
    file: Option<Arc<dyn DiskFile>>,
    number: u64,
    noted: Option<Reach>,
}

impl TailMarker {
    /// Opens the file and notes how far the log reaches, which recovery has just made durable.
    pub(super) fn open(dir: &Path, files: &dyn FileSystem, reach: Reach) -> Self {
        let path = dir.join(END_FILE);
        // A note with a lower number than that of the last one would not count.
        let opened = read(&path, files)
            .map_err(io::Error::other)
            .and_then(|last| Ok((last.map_or(0, |(number, _)| number), files.open(&path, Opening::Kept)?)));
        let mut mark = Self { path, file: None, number: 0, noted: None };
        match opened {
            Ok((number, file)) => {
                (mark.number, mark.file) = (number, Some(file));
                mark.note(reach);
            }
            Err(error) => mark.give_up(&error),
        }
        mark
    }

    /// Notes how far the log reaches, unless that is what the last note says.
    pub(super) fn note(&mut self, reach: Reach) {
        let Some(file) = self.file.as_ref().filter(|_| self.noted != Some(reach)) else { return };
        let number = self.number.saturating_add(1);
        let slot = number % SLOTS as u64 * SLOT_BYTES as u64;
        match file.write_all_at(&encode(number, reach), slot) {
            Ok(()) => (self.number, self.noted) = (number, Some(reach)),
            Err(error) => self.give_up(&error),
        }
    }

    /// Makes the last note durable.
    pub(super) fn sync(&mut self) {
        let Some(file) = &self.file else { return };
        if let Err(error) = file.sync_data() {
            self.give_up(&error);
        }
    }

    fn give_up(&mut self, error: &io::Error) {
        tracing::warn!(file = %self.path.display(), %error, "the end of the log is not noted any more");
        self.file = None;
    }
}

/// Creates the file durably unless it exists. Notes are optional, but the file is not: a node that lacks it is refused.
pub(super) fn ensure_file(dir: &Path, files: &dyn FileSystem) -> Result<(), LogError> {
    let path = dir.join(END_FILE);
    if files.exists(&path).map_err(|error| LogError::io(&path, "look for", 0, error))? {
        return Ok(());
    }
    files
        .open(&path, Opening::Kept)
        .map_err(|error| LogError::io(&path, "create", SLOT_BYTES as u64, error))?;
    segment::sync_dir(dir, files)
}

/// Up to where the log in `dir` must reach, if that was noted. A damaged file is ignored: the log is complete then,
/// or its own frames reveal its damage.
pub(super) fn least(dir: &Path, options: &LogOptions) -> Result<Option<SyncedMark>, LogError> {
    let reach = read(&dir.join(END_FILE), options.files.as_ref())?.map(|(_, reach)| reach);
    Ok(reach.map(|reach| if options.machine_crashed { reach.synced } else { reach.written }))
}

fn read(path: &Path, files: &dyn FileSystem) -> Result<Option<(u64, Reach)>, LogError> {
    let bytes = match files.read(path) {
        Ok(bytes) => bytes,
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
        Err(error) => return Err(LogError::io(path, "read", 0, error)),
    };
    let mut last = None;
    for note in bytes.chunks(SLOT_BYTES).filter_map(|slot| slot.first_chunk::<NOTE_BYTES>()) {
        match HEADER.check(note) {
            Ok(()) => last = last.max(decode(note)),
            Err(error @ SealError::NewerFormat { .. }) => return Err(LogError::header(path, error)),
            Err(_) => {}
        }
    }
    Ok(last.map(|(number, written, synced)| (number, Reach { written, synced })))
}

fn encode(number: u64, reach: Reach) -> [u8; NOTE_BYTES] {
    let mut note = [0; NOTE_BYTES];
    put(&mut note, 16, &number.to_le_bytes());
    put(&mut note, 24, &reach.written.segment.to_le_bytes());
    put(&mut note, 32, &reach.written.offset.to_le_bytes());
    put(&mut note, 40, &reach.synced.segment.to_le_bytes());
    put(&mut note, 48, &reach.synced.offset.to_le_bytes());
    HEADER.seal(&mut note);
    note
}

fn decode(note: &[u8; NOTE_BYTES]) -> Option<(u64, SyncedMark, SyncedMark)> {
    let mark = |at| Some(SyncedMark { segment: u64_at(note, at)?, offset: u64_at(note, at + 8)? });
    Some((u64_at(note, 16)?, mark(24)?, mark(40)?))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::os::files::OsFiles;

    fn reach(written: u64, synced: u64) -> Reach {
        let mark = |offset| SyncedMark { segment: 3, offset };
        Reach { written: mark(written), synced: mark(synced) }
    }

    fn read_back(dir: &Path) -> Option<Reach> {
        read(&dir.join(END_FILE), &OsFiles).unwrap().map(|(_, reach)| reach)
    }

    #[test]
    fn the_last_note_counts_and_a_damaged_one_leaves_the_one_before() {
        let dir = tempfile::tempdir().unwrap();
        assert_eq!(read_back(dir.path()), None);
        let mut mark = TailMarker::open(dir.path(), &OsFiles, reach(100, 100));
        mark.note(reach(300, 200));
        assert_eq!(read_back(dir.path()), Some(reach(300, 200)));
        drop(mark);
        TailMarker::open(dir.path(), &OsFiles, reach(400, 400));
        assert_eq!(read_back(dir.path()), Some(reach(400, 400)), "notes are numbered on");

        let path = dir.path().join(END_FILE);
        let whole = std::fs::read(&path).unwrap();
        for bit in 0..whole.len() * 8 {
            let mut damaged = whole.clone();
            damaged[bit / 8] ^= 1 << (bit % 8);
            std::fs::write(&path, damaged).unwrap();
            let found = read_back(dir.path());
            assert!([Some(reach(400, 400)), Some(reach(300, 200))].contains(&found), "bit {bit}: {found:?}");
        }
        std::fs::write(&path, vec![0; whole.len()]).unwrap();
        assert_eq!(read_back(dir.path()), None);
    }

    #[test]
    fn a_note_of_a_newer_format_is_named() {
        let dir = tempfile::tempdir().unwrap();
        let mut note = encode(1, reach(1, 1));
        Header { version: 7, ..HEADER }.seal(&mut note);
        std::fs::write(dir.path().join(END_FILE), note).unwrap();
        let refused = least(dir.path(), &LogOptions::default());
        assert!(matches!(refused, Err(LogError::NewerFormat { found: 7, .. })), "{refused:?}");
    }
}
