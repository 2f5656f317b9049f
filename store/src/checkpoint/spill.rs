//! The changed records of tables in memory, on their way into a large checkpoint.
//!
//! The database takes seconds for them. A checkpoint that held the frozen tables so long would keep each page that the
//! writer replaces meanwhile, up to a second copy of the tables. So the records are first copied to the temporary file
//! `NAME.changes`, slice by slice and without a sync. No later start reads that file.
//!
//! ```text
//! a change in a slice: length of the key u32 | length of the row u32, 0 for a deletion | key | row
//! ```

use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use crate::error::StoreError;
use crate::maps::MemoryTable;
use crate::os::activity::note_step;
use crate::os::atomic_file::unfinished;
use crate::os::files::{DiskFile, FileSystem, Opening};
use crate::table::dirty_keys::DirtyKeys;
use crate::table::row::RowRef;

const SUFFIX: &str = ".changes";
/// Larger slices are no faster.
const SLICE_BYTES_MAX: usize = 1 << 20;

/// A key with its row, or without one if the record was deleted.
type Change<'a> = (&'a [u8], Option<RowRef<'a>>);

/// Fills the temporary file with the changes of one table after the other.
pub(super) struct SpillWriter {
    file: Arc<SpillFile>,
    slice_bytes: usize,
    written_bytes: u64,
}

/// The changes of one table in the temporary file, in key order.
pub(crate) struct SpilledChanges {
    file: Arc<SpillFile>,
    slices: Vec<Slice>,
}

struct Slice {
    offset: u64,
    bytes: usize,
    checksum: u32,
}

struct SpillFile {
    file: Arc<dyn DiskFile>,
    /// After `file`: not every system removes a file that is open.
    name: SpillName,
}

/// Removes the file when it is dropped.
struct SpillName {
    path: PathBuf,
    files: Arc<dyn FileSystem>,
}

/// Removes the temporary file that a crash has left beside a database.
pub(super) fn remove_leftover(database: &Path, files: &dyn FileSystem) -> Result<(), StoreError> {
    let path = unfinished(database, SUFFIX);
    if !files.exists(&path).map_err(|error| StoreError::io("looking for", &path, error))? {
        return Ok(());
    }
    files.remove_file(&path).map_err(|error| StoreError::io("removing", &path, error))
}

impl SpillWriter {
    pub(super) fn beside(
        database: &Path,
        files: &Arc<dyn FileSystem>,
        slice_bytes: usize,
    ) -> Result<Self, StoreError> {
        let path = unfinished(database, SUFFIX);
        let file = files.open(&path, Opening::Emptied);
        let file = file.map_err(|error| StoreError::io("creating", &path, error))?;
        let name = SpillName { path, files: Arc::clone(files) };

        Ok(Self {
            file: Arc::new(SpillFile { file, name }),
            slice_bytes: slice_bytes.min(SLICE_BYTES_MAX),
            written_bytes: 0,
        })
    }

    /// Copies the records under these keys, and notes the keys that have no record.
    pub(super) fn copy(
        &mut self,
        changed: &DirtyKeys,
        records: &MemoryTable,
    ) -> Result<SpilledChanges, StoreError> {
        let mut slices = Vec::new();
        let mut buffer = Vec::new();
        changed.try_for_each_change(records, |change| {
            if buffer.len() >= self.slice_bytes {
                slices.push(self.append(&buffer)?);
                buffer.clear();
            }
            encode(change, &mut buffer);
            Ok(())
        })?;
        slices.push(self.append(&buffer)?);

        Ok(SpilledChanges { file: Arc::clone(&self.file), slices })
    }

    fn append(&mut self, bytes: &[u8]) -> Result<Slice, StoreError> {
        note_step();
        let offset = self.written_bytes;
        let written = self.file.file.write_all_at(bytes, offset);
        written.map_err(|error| StoreError::io("writing", &self.file.name.path, error))?;
        self.written_bytes += bytes.len() as u64;

        Ok(Slice { offset, bytes: bytes.len(), checksum: crc32c::crc32c(bytes) })
    }
}

impl SpilledChanges {
    /// Calls `write` with one slice after the other.
    pub(super) fn try_for_each_slice(
        &self,
        mut write: impl FnMut(&[Change<'_>]) -> Result<(), StoreError>,
    ) -> Result<(), StoreError> {
        let mut buffer = Vec::new();
        for slice in &self.slices {
            let changes = self.read(slice, &mut buffer);
            write(&changes.map_err(|error| StoreError::io("reading", &self.file.name.path, error))?)?;
        }
        Ok(())
    }

    /// A wrong checksum is an I/O error and no damage: the log has the changes, so a restart loses nothing.
    fn read<'b>(&self, slice: &Slice, buffer: &'b mut Vec<u8>) -> io::Result<Vec<Change<'b>>> {
        buffer.resize(slice.bytes, 0);
        self.file.file.read_exact_at(buffer, slice.offset)?;

        let intact = Some(buffer.as_slice()).filter(|bytes| crc32c::crc32c(bytes) == slice.checksum);
        let changes = intact.and_then(decode);
        changes.ok_or_else(|| io::Error::other("the disk has returned other bytes than were written"))
    }
}

impl Drop for SpillName {
    fn drop(&mut self) {
        if let Err(error) = self.files.remove_file(&self.path) {
            tracing::warn!(file = %self.path.display(), %error, "a temporary file is left, the next start removes it");
        }
    }
}

fn encode((key, row): Change<'_>, buffer: &mut Vec<u8>) {
    for length in [key.len(), row.map_or(0, |row| row.encoded_bytes())] {
        let length = u32::try_from(length).expect("keys and records are limited to far less than 4 GiB");
        buffer.extend_from_slice(&length.to_le_bytes());
    }
    buffer.extend_from_slice(key);
    if let Some(row) = row {
        row.write_to(buffer);
    }
}

fn decode(mut bytes: &[u8]) -> Option<Vec<Change<'_>>> {
    let mut changes = Vec::new();
    while !bytes.is_empty() {
        let (key_length, rest) = bytes.split_first_chunk()?;
        let (row_length, rest) = rest.split_first_chunk()?;
        let (key, rest) = rest.split_at_checked(u32::from_le_bytes(*key_length) as usize)?;
        let (row, rest) = rest.split_at_checked(u32::from_le_bytes(*row_length) as usize)?;
        let row = if row.is_empty() { None } else { Some(RowRef::from_bytes(row)?) };

        changes.push((key, row));
        bytes = rest;
    }
    Some(changes)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::os::files::OsFiles;
    use crate::table::record_change::RecordChange;

    #[test]
    fn a_slice_that_has_changed_on_disk_is_not_written() {
        let dir = tempfile::tempdir().unwrap();
        let files: Arc<dyn FileSystem> = Arc::new(OsFiles);
        let row = RowRef::new(1, None, b"value");
        let mut records = MemoryTable::ordered();
        records.insert(b"key", row);
        let mut changed = DirtyKeys::default();
        changed.note(RecordChange::Put { key: b"key", row });

        let mut writer = SpillWriter::beside(&dir.path().join("a.redb"), &files, 100).unwrap();
        let spilled = writer.copy(&changed, &records).unwrap();
        spilled.try_for_each_slice(|_| Ok(())).unwrap();
        writer.file.file.write_all_at(b"!", writer.written_bytes - 1).unwrap();

        let error = spilled.try_for_each_slice(|_| panic!("the slice is damaged")).unwrap_err();
        assert!(error.to_string().contains("a.redb.changes"), "{error}");
    }
}
