//! The pages of a large commit, held back until its sync and then written in runs of neighbours.
//!
//! redb writes one page at a time, in no order. For a kernel, writing and syncing a run costs half as much. A disk may
//! reorder the writes between two syncs anyway, so a crash leaves nothing that it could not leave otherwise.

use std::collections::BTreeMap;
use std::io;

use parking_lot::{RwLock, RwLockUpgradableReadGuard};

/// Longer runs are not faster.
const RUN_BYTES_MAX: usize = 64 << 10;

/// The backend syncs after some megabytes, which bounds the memory.
#[derive(Debug, Default)]
pub(super) struct GatheredWrites {
    /// By offset, without overlaps. `None` while writes go straight to the file.
    pages: RwLock<Option<BTreeMap<u64, Vec<u8>>>>,
}

impl GatheredWrites {
    /// Holds writes back until the next [`release`](Self::release).
    pub(super) fn begin(&self) {
        self.pages.write().get_or_insert_default();
    }

    /// Whether a write that is held back touches these bytes of the file.
    pub(super) fn overlaps(&self, offset: u64, bytes: usize) -> bool {
        let pages = self.pages.read();
        let end = offset.saturating_add(bytes as u64);
        let last = pages.as_ref().and_then(|pages| pages.range(..end).next_back());
        last.is_some_and(|(start, page)| start + page.len() as u64 > offset)
    }

    /// False if the caller has to write the bytes itself. They must not overlap a write that is held back.
    pub(super) fn hold(&self, offset: u64, bytes: &[u8]) -> bool {
        let mut pages = self.pages.write();
        let Some(pages) = pages.as_mut().filter(|_| (1..RUN_BYTES_MAX).contains(&bytes.len())) else {
            return false;
        };
        pages.insert(offset, bytes.to_vec());
        true
    }

    /// Writes all that is held back, and ends the gathering. Readers of other pages do not wait for that.
    pub(super) fn release(&self, mut write: impl FnMut(&[u8], u64) -> io::Result<()>) -> io::Result<()> {
        let held = self.pages.upgradable_read();
        let Some(pages) = held.as_ref() else { return Ok(()) };

        let mut pages = pages.iter().peekable();
        let mut run = Vec::new();
        while let Some((&start, first)) = pages.next() {
            run.clone_from(first);
            while let Some((_, page)) = pages.next_if(|(offset, page)| {
                **offset == start + run.len() as u64 && run.len() + page.len() <= RUN_BYTES_MAX
            }) {
                run.extend_from_slice(page);
            }
            write(&run, start)?;
        }

        // Only now, so that no reader goes to the file for a page that has not arrived there.
        let written = RwLockUpgradableReadGuard::upgrade(held).take();
        drop(written);
        Ok(())
    }
}
