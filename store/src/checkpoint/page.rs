//! A page of a B-tree in redb's file format 3, as far as its checksum and its links to other pages are concerned.
//!
//! ```text
//! leaf    kind 1, a spare byte, entries u16 | ends of keys | ends of values | keys | values
//! branch  kind 2, a spare byte, keys u16, 4 spare bytes | checksums of children | page numbers | ends of keys | keys
//! ```
//!
//! Each end is a u32, and a tree whose keys or values have a fixed width stores no ends for them. A checksum covers a
//! page up to the end of its last key or value. The values of a catalog describe tables, each with a link to its root.

use xxhash_rust::xxh3::xxh3_128;

/// How many pages a region of the file has. The regions follow the page of the header.
pub(super) const REGION_PAGES: u64 = 1 << 20;
/// The highest bits of a page number say how large the page is: 2 to that power of pages of the file.
const ORDER_SHIFT: u32 = 59;

const LEAF: u8 = 1;
const BRANCH: u8 = 2;
const COUNT_AT: usize = 2;
const LEAF_HEADER_BYTES: usize = 4;
const BRANCH_HEADER_BYTES: usize = 8;
const END_BYTES: usize = 4;
const CHECKSUM_BYTES: usize = 16;
const PAGE_NUMBER_BYTES: usize = 8;

// In the description of a table, each of these is a byte that says whether the field is set, and then the field.
const ROOT_AT: usize = 9;
const KEY_WIDTH_AT: usize = 42;
const VALUE_WIDTH_AT: usize = 47;

/// What has to be known of a tree to read its pages.
#[derive(Debug, Clone, Copy)]
pub(super) struct Tree {
    key: Width,
    value: Width,
    is_catalog: bool,
}

/// The size of all keys or of all values of a tree. It is one byte, because it is kept for each page.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct Width(u8);

/// What a parent knows of a page.
#[derive(Debug, Clone, Copy)]
pub(super) struct Link {
    /// Where the page begins, counted in pages of the file.
    pub(super) page: u64,
    pub(super) checksum: u32,
    pub(super) tree: Tree,
}

/// Bytes that were read as a page of a tree. Each method returns `None` if the bytes cannot be such a page.
pub(super) struct Page<'a> {
    bytes: &'a [u8],
    tree: Tree,
    is_branch: bool,
    /// How many keys it has: at least one.
    keys: usize,
}

/// The lowest bits of redb's checksum.
pub(super) fn checksum(bytes: &[u8]) -> u32 {
    xxh3_128(bytes) as u32
}

/// A little-endian number of at most eight bytes.
pub(super) fn number_at<const BYTES: usize>(bytes: &[u8], at: usize) -> Option<u64> {
    let mut number = [0; 8];
    *number.first_chunk_mut::<BYTES>()? = *bytes.get(at..)?.first_chunk::<BYTES>()?;
    Some(u64::from_le_bytes(number))
}

impl Tree {
    pub(super) const CATALOG: Self = Self { key: Width::VARIABLE, value: Width::VARIABLE, is_catalog: true };
}

impl Width {
    const VARIABLE: Self = Self(u8::MAX);

    fn in_description(table: &[u8], at: usize) -> Option<Self> {
        if *table.get(at)? == 0 {
            return Some(Self::VARIABLE);
        }
        let bytes = u8::try_from(number_at::<4>(table, at + 1)?).ok()?;
        Some(Self(bytes)).filter(|width| *width != Self::VARIABLE)
    }

    fn fixed(self) -> Option<usize> {
        (self != Self::VARIABLE).then_some(usize::from(self.0))
    }

    /// The size of the list of ends, for so many keys or values.
    fn ends_bytes(self, count: usize) -> usize {
        if self == Self::VARIABLE { END_BYTES * count } else { 0 }
    }
}

impl Link {
    /// The link to the root of a tree is a page number and then a checksum.
    pub(super) fn to_root(bytes: &[u8], at: usize, tree: Tree) -> Option<Self> {
        Self::read(bytes, at, at + PAGE_NUMBER_BYTES, tree)
    }

    fn read(bytes: &[u8], page_number_at: usize, checksum_at: usize, tree: Tree) -> Option<Self> {
        let number = number_at::<PAGE_NUMBER_BYTES>(bytes, page_number_at)?;
        let order = number >> ORDER_SHIFT;
        let region = number / REGION_PAGES % REGION_PAGES;
        let within_region = (number << order) % REGION_PAGES;
        let checksum = number_at::<4>(bytes, checksum_at)? as u32;
        Some(Self { page: 1 + region * REGION_PAGES + within_region, checksum, tree })
    }
}

impl<'a> Page<'a> {
    pub(super) fn new(bytes: &'a [u8], tree: Tree) -> Option<Self> {
        let kind = bytes.first().copied().filter(|kind| [LEAF, BRANCH].contains(kind))?;
        let keys = number_at::<2>(bytes, COUNT_AT).filter(|keys| *keys > 0)? as usize;
        Some(Self { bytes, tree, is_branch: kind == BRANCH, keys })
    }

    pub(super) fn checksum(&self) -> Option<u32> {
        let end = if self.is_branch { self.keys_end()? } else { self.value_start(self.keys)? };
        self.bytes.get(..end).map(checksum)
    }

    /// The children of a branch, or the roots of the tables in a leaf of a catalog.
    pub(super) fn links(&self) -> Option<Vec<Link>> {
        if self.is_branch {
            (0..=self.keys).map(|child| self.child(child)).collect()
        } else if self.tree.is_catalog {
            self.roots()
        } else {
            Some(Vec::new())
        }
    }

    fn child(&self, child: usize) -> Option<Link> {
        let page_numbers_at = BRANCH_HEADER_BYTES + CHECKSUM_BYTES * (self.keys + 1);
        let checksum_at = BRANCH_HEADER_BYTES + CHECKSUM_BYTES * child;
        Link::read(self.bytes, page_numbers_at + PAGE_NUMBER_BYTES * child, checksum_at, self.tree)
    }

    fn roots(&self) -> Option<Vec<Link>> {
        let mut roots = Vec::new();
        for entry in 0..self.keys {
            let table = self.bytes.get(self.value_start(entry)?..)?;
            // An empty table has no root.
            if *table.get(ROOT_AT)? != 0 {
                let key = Width::in_description(table, KEY_WIDTH_AT)?;
                let value = Width::in_description(table, VALUE_WIDTH_AT)?;
                roots.push(Link::to_root(table, ROOT_AT + 1, Tree { key, value, is_catalog: false })?);
            }
        }
        Some(roots)
    }

    fn key_ends_at(&self) -> usize {
        if self.is_branch {
            BRANCH_HEADER_BYTES + (CHECKSUM_BYTES + PAGE_NUMBER_BYTES) * (self.keys + 1)
        } else {
            LEAF_HEADER_BYTES
        }
    }

    fn keys_end(&self) -> Option<usize> {
        let Some(width) = self.tree.key.fixed() else { return self.end(self.key_ends_at(), self.keys - 1) };
        let value_ends_bytes = if self.is_branch { 0 } else { self.tree.value.ends_bytes(self.keys) };
        Some(self.key_ends_at() + value_ends_bytes + width * self.keys)
    }

    /// Where a value of a leaf begins. For the entry after the last, that is the end of the leaf's content.
    fn value_start(&self, entry: usize) -> Option<usize> {
        match (self.tree.value.fixed(), entry.checked_sub(1)) {
            (Some(width), _) => self.keys_end()?.checked_add(width * entry),
            (None, None) => self.keys_end(),
            (None, Some(before)) => self.end(LEAF_HEADER_BYTES + self.tree.key.ends_bytes(self.keys), before),
        }
    }

    fn end(&self, ends_at: usize, entry: usize) -> Option<usize> {
        number_at::<END_BYTES>(self.bytes, ends_at + END_BYTES * entry).map(|end| end as usize)
    }
}
