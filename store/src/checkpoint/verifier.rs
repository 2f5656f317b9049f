//! The checksum that each page of an open database must have when it is read.
//!
//! redb keeps the checksum of a page in the page's parent, and reads a parent before its children. So nothing has to be
//! stored: the header gives the checksums of the roots, a verified page gives those of its children, and a write gives
//! that of the written page.

use parking_lot::Mutex;

use super::header::Header;
use super::page::{self, Link, Page, Tree};
use super::space::PAGE_BYTES;

/// Memory is taken for this many neighbouring pages at a time.
const CHUNK_PAGES: usize = 256;

#[cfg(feature = "test-hooks")]
thread_local! {
    /// A database that this thread opens is checked as a whole, and its pages are trusted from then on. That is a bug
    /// for the simulation to find, and the baseline of a benchmark.
    #[doc(hidden)]
    pub static TRUSTS_PAGES: std::cell::Cell<bool> = const { std::cell::Cell::new(false) };
}

/// Verifies the pages of one open file.
#[derive(Debug)]
pub(super) struct Verifier {
    expected: Mutex<ExpectedPages>,
    /// The length of the file when it was opened. Each page beyond that is written before it is read.
    opened_pages: u64,
}

#[derive(Debug, Default)]
struct ExpectedPages(Vec<Option<Box<[Expected; CHUNK_PAGES]>>>);

#[derive(Debug, Clone, Copy)]
enum Expected {
    /// No verified page links to the page, so redb has no reason to read it.
    Nothing,
    /// The checksum is that of the page's content, from its parent.
    Linked { checksum: u32, tree: Tree },
    /// The checksum is that of all written bytes. The page's children are known already: each was written too, or is
    /// a child of the page that this one was copied from.
    Written { checksum: u32 },
}

impl Verifier {
    /// The header must have a known format, and be settled.
    pub(super) fn new(header: &Header) -> Self {
        let verifier = Self { expected: Mutex::default(), opened_pages: header.file_bytes / PAGE_BYTES };
        verifier.learn(&header.roots());
        verifier
    }

    /// Whether these bytes are the page that belongs at this offset.
    pub(super) fn accepts(&self, offset: u64, bytes: &[u8]) -> bool {
        // redb verifies the commits in the header by itself.
        if offset == 0 {
            return true;
        }

        // The lock is not held while a page is hashed.
        let expected = self.expected.lock().get(offset / PAGE_BYTES);
        match expected {
            Expected::Nothing => false,
            Expected::Written { checksum } => page::checksum(bytes) == checksum,
            Expected::Linked { checksum, tree } => {
                let intact = Page::new(bytes, tree).filter(|page| page.checksum() == Some(checksum));
                let Some(links) = intact.and_then(|page| page.links()) else { return false };
                self.learn(&links);
                true
            }
        }
    }

    pub(super) fn note_write(&self, offset: u64, bytes: &[u8]) {
        let checksum = page::checksum(bytes);
        self.expected.lock().set(offset / PAGE_BYTES, Expected::Written { checksum });
    }

    fn learn(&self, links: &[Link]) {
        if links.is_empty() {
            return;
        }
        let mut expected = self.expected.lock();
        for &Link { page, checksum, tree } in links {
            // A write is newer than any link that was in the file when it was opened.
            if page < self.opened_pages && matches!(expected.get(page), Expected::Nothing) {
                expected.set(page, Expected::Linked { checksum, tree });
            }
        }
    }
}

impl ExpectedPages {
    fn get(&self, page: u64) -> Expected {
        let chunk = self.0.get(page as usize / CHUNK_PAGES).and_then(Option::as_ref);
        chunk.and_then(|chunk| chunk.get(page as usize % CHUNK_PAGES)).copied().unwrap_or(Expected::Nothing)
    }

    fn set(&mut self, page: u64, expected: Expected) {
        let number = page as usize / CHUNK_PAGES;
        if number >= self.0.len() {
            self.0.resize(number + 1, None);
        }
        let Some(chunk) = self.0.get_mut(number) else { return };
        let chunk = chunk.get_or_insert_with(|| Box::new([Expected::Nothing; CHUNK_PAGES]));
        if let Some(slot) = chunk.get_mut(page as usize % CHUNK_PAGES) {
            *slot = expected;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The documentation states 2 MiB for each GiB of the file.
    #[test]
    fn a_page_takes_eight_bytes_of_memory() {
        assert_eq!(size_of::<Expected>(), 8);
    }
}
