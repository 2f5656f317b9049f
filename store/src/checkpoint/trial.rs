//! A database file that is used without being changed: to verify it, or after a write has failed.

use std::collections::BTreeMap;
use std::io;
use std::ops::Bound;
use std::sync::Arc;

use parking_lot::{Mutex, MutexGuard};
use redb::{BackendError, StorageBackend};

use super::backend::Watch;
use super::verifier::Verifier;
use crate::os::files::DiskFile;

const BLOCK_BYTES: u64 = 4096;

/// Keeps what is written in memory, as an overlay over a file that is only read.
#[derive(Debug)]
pub(super) struct Trial {
    file: Arc<dyn DiskFile>,
    changed: Mutex<Changed>,
    pub(super) watch: Arc<Watch>,
    /// A read that this rejects is an error.
    pub(super) verifier: Option<Verifier>,
}

#[derive(Debug)]
struct Changed {
    blocks: BTreeMap<u64, Vec<u8>>,
    len: u64,
    /// After this offset the file reads as zeros.
    file_len: u64,
}

impl Trial {
    pub(super) fn new(file: Arc<dyn DiskFile>) -> io::Result<Self> {
        let len = file.len()?;
        let changed = Changed { blocks: BTreeMap::new(), len, file_len: len };
        Ok(Self { file, changed: Mutex::new(changed), watch: Arc::default(), verifier: None })
    }

    fn changed(&self) -> MutexGuard<'_, Changed> {
        self.changed.lock()
    }

    /// A block as the file has it.
    fn original(&self, number: u64, file_len: u64) -> io::Result<Vec<u8>> {
        let (mut block, begin) = (vec![0; BLOCK_BYTES as usize], number * BLOCK_BYTES);
        let there = file_len.saturating_sub(begin).min(BLOCK_BYTES) as usize;
        if let Some(part) = block.get_mut(..there).filter(|part| !part.is_empty()) {
            self.file.read_exact_at(part, begin)?;
        }
        Ok(block)
    }
}

/// The blocks that a range touches: each with the part of it, and the part of the range.
fn parts(offset: u64, len: usize) -> impl Iterator<Item = (u64, usize, std::ops::Range<usize>)> {
    let mut done = 0;
    std::iter::from_fn(move || {
        let at = offset + done as u64;
        let (number, within) = (at / BLOCK_BYTES, (at % BLOCK_BYTES) as usize);
        let taken = (BLOCK_BYTES as usize - within).min(len - done);
        let part = done..done + taken;
        done += taken;
        (taken > 0).then_some((number, within, part))
    })
}

impl StorageBackend for Trial {
    fn len(&self) -> io::Result<u64> {
        Ok(self.changed().len)
    }

    fn read(&self, offset: u64, out: &mut [u8]) -> io::Result<()> {
        self.watch.note_read(offset, out.len());
        let changed = self.changed();
        if offset.saturating_add(out.len() as u64) > changed.len {
            return Err(io::ErrorKind::UnexpectedEof.into());
        }
        for (number, within, part) in parts(offset, out.len()) {
            let read;
            let block = match changed.blocks.get(&number) {
                Some(block) => block,
                None => {
                    read = self.original(number, changed.file_len)?;
                    &read
                }
            };
            if let (Some(from), Some(to)) = (block.get(within..within + part.len()), out.get_mut(part)) {
                to.copy_from_slice(from);
            }
        }

        match self.verifier.as_ref().is_none_or(|verifier| verifier.accepts(offset, out)) {
            true => Ok(()),
            false => Err(io::ErrorKind::InvalidData.into()),
        }
    }

    fn set_len(&self, len: u64) -> io::Result<()> {
        let changed = &mut *self.changed();
        changed.blocks.split_off(&len.div_ceil(BLOCK_BYTES));
        let last = changed.blocks.get_mut(&(len / BLOCK_BYTES));
        if let Some(cut) = last.and_then(|block| block.get_mut((len % BLOCK_BYTES) as usize..)) {
            cut.fill(0);
        }
        changed.file_len = changed.file_len.min(len);
        changed.len = len;
        Ok(())
    }

    fn sync_data(&self) -> io::Result<()> {
        Ok(())
    }

    fn write(&self, offset: u64, data: &[u8]) -> io::Result<()> {
        if let Some(verifier) = &self.verifier {
            verifier.note_write(offset, data);
        }

        let changed = &mut *self.changed();
        for (number, within, part) in parts(offset, data.len()) {
            if !changed.blocks.contains_key(&number) {
                let original = self.original(number, changed.file_len)?;
                changed.blocks.insert(number, original);
            }
            let block = changed.blocks.get_mut(&number);
            let to = block.and_then(|block| block.get_mut(within..within + part.len()));
            if let (Some(to), Some(from)) = (to, data.get(part)) {
                to.copy_from_slice(from);
            }
        }
        changed.len = changed.len.max(offset.saturating_add(data.len() as u64));
        Ok(())
    }

    fn try_lock_range(&self, _start: Bound<u64>, _end: Bound<u64>) -> Result<bool, BackendError> {
        Ok(true)
    }

    fn unlock_range(&self, _start: Bound<u64>, _end: Bound<u64>) -> Result<(), BackendError> {
        Ok(())
    }
}
