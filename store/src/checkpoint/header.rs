//! The header of redb's file format 3: a byte of flags, the layout of the file, and the last two commits.

use std::path::Path;

use xxhash_rust::xxh3::xxh3_128;

use super::page::{Link, REGION_PAGES, Tree, number_at};
use super::space::PAGE_BYTES;
use crate::error::StoreError;
use crate::os::files::DiskFile;

const MAGIC: &[u8] = b"redb\x1A\x0A\xA9\x0D\x0A";
pub(super) const HEADER_BYTES: usize = 320;

pub(super) const FLAGS_AT: usize = 9;
pub(super) const SECOND_COUNTS: u8 = 1;
const WAS_NOT_CLOSED: u8 = 2;
const IS_TWO_PHASE: u8 = 4;
const KNOWN_FLAGS: u8 = SECOND_COUNTS | WAS_NOT_CLOSED | IS_TWO_PHASE;

const PAGE_BYTES_AT: usize = 12;
const REGION_HEADER_PAGES_AT: usize = 16;
const REGION_PAGES_AT: usize = 20;
const FULL_REGIONS_AT: usize = 24;
const LAST_REGION_PAGES_AT: usize = 28;

const COMMITS_AT: usize = 64;
const COMMIT_BYTES: usize = 128;
const FORMAT: u8 = 3;
/// For the user's tables and for redb's own: where a commit says that it has a catalog, and where it links to it.
const CATALOGS_AT: [(usize, usize); 2] = [(1, 8), (2, 40)];
const NUMBER_AT: usize = 104;
const CHECKSUM_AT: usize = 112;

/// The header of a database file that is not open.
pub(super) struct Header {
    bytes: [u8; HEADER_BYTES],
    pub(super) file_bytes: u64,
}

/// A commit of the known format whose checksum is right.
struct Commit<'a>(&'a [u8]);

impl Header {
    pub(super) fn read(path: &Path, file: &dyn DiskFile) -> Result<Self, StoreError> {
        let failed = |error| StoreError::io("opening", path, error);
        let file_bytes = file.len().map_err(failed)?;
        // A database gets its name only once its header is complete.
        if file_bytes < HEADER_BYTES as u64 {
            return Err(StoreError::damaged_database(path, &format!("it is cut off at byte {file_bytes}")));
        }

        let mut bytes = [0; HEADER_BYTES];
        file.read_exact_at(&mut bytes, 0).map_err(failed)?;
        if !bytes.starts_with(MAGIC) {
            let why = "its first bytes (from byte 0) are not those of a database";
            return Err(StoreError::damaged_database(path, why));
        }
        Ok(Self { bytes, file_bytes })
    }

    /// No checksum covers the bit that selects one of the two commits. After a clean close the bit selects the newer
    /// commit; if the bit has flipped, redb would accept the older state.
    pub(super) fn newest_commit_counts(&self) -> bool {
        // After a crash the newer commit may be incomplete, and redb chooses between the two by itself.
        self.has(WAS_NOT_CLOSED) || !self.selects_older_commit()
    }

    /// Whether the pages of this file can be verified when they are read.
    pub(super) fn has_known_format(&self) -> bool {
        self.flags() & !KNOWN_FLAGS == 0
            && self.field(PAGE_BYTES_AT) == PAGE_BYTES
            && self.field(REGION_HEADER_PAGES_AT) == 0
            && self.field(REGION_PAGES_AT) == REGION_PAGES
            && self.selected().is_some()
    }

    /// Whether redb takes the selected commit as it is, and the file has room for all pages of that commit. Otherwise
    /// only a check of the whole file shows which pages are in use.
    ///
    /// A process that is killed in the first of a commit's two syncs leaves a newer commit that is not selected. redb
    /// ignores that commit, and has overwritten no page of the selected one.
    pub(super) fn is_settled(&self) -> bool {
        let pages = 1 + self.field(FULL_REGIONS_AT) * REGION_PAGES + self.field(LAST_REGION_PAGES_AT);
        self.has(IS_TWO_PHASE) && self.newest_commit_counts() && pages <= self.file_bytes / PAGE_BYTES
    }

    /// The links to the roots of the catalogs, through which all other pages are reached.
    pub(super) fn roots(&self) -> Vec<Link> {
        let Some(Commit(commit)) = self.selected() else { return Vec::new() };
        let present = CATALOGS_AT.into_iter().filter(|(flag_at, _)| commit.get(*flag_at) != Some(&0));
        present.filter_map(|(_, link_at)| Link::to_root(commit, link_at, Tree::CATALOG)).collect()
    }

    fn selects_older_commit(&self) -> bool {
        let other = self.commit(!self.has(SECOND_COUNTS));
        other.and_then(Commit::number) > self.selected().and_then(Commit::number)
    }

    fn selected(&self) -> Option<Commit<'_>> {
        self.commit(self.has(SECOND_COUNTS))
    }

    fn commit(&self, is_second: bool) -> Option<Commit<'_>> {
        let start = COMMITS_AT + usize::from(is_second) * COMMIT_BYTES;
        let (content, checksum) =
            self.bytes.get(start..start + COMMIT_BYTES)?.split_at_checked(CHECKSUM_AT)?;
        let is_whole = content.first() == Some(&FORMAT) && xxh3_128(content).to_le_bytes() == checksum;
        is_whole.then_some(Commit(content))
    }

    fn has(&self, flag: u8) -> bool {
        self.flags() & flag != 0
    }

    fn flags(&self) -> u8 {
        self.bytes.get(FLAGS_AT).copied().unwrap_or_default()
    }

    fn field(&self, at: usize) -> u64 {
        number_at::<4>(&self.bytes, at).unwrap_or_default()
    }
}

impl Commit<'_> {
    fn number(self) -> Option<u64> {
        number_at::<8>(self.0, NUMBER_AT)
    }
}
