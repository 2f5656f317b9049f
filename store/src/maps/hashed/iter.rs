use std::iter::FusedIterator;
use std::ops::{ControlFlow, Range};

use super::cells::Cells;
use super::leaf::Leaf;
use super::stamps::Stamps;
use super::trie::{Branch, Slot};
use crate::maps::page::{Edit, Parts};
use crate::maps::record::{read_record, small, split_key};
use crate::table::row::RowRef;

/// Where a record lies in one version of a map.
#[derive(Clone, Copy)]
pub(super) struct Place {
    /// Leads to the leaf.
    pub(super) hash: u32,
    /// A position in the page. The cells are numbered on from its end.
    pub(super) number: u32,
}

/// The records of a [`HashedMap`](super::HashedMap), in the order of their keys' hashes.
#[derive(Clone)]
pub struct HashedIter<'a> {
    stamps: &'a Stamps,
    /// The branches above the current leaf, each with how many bits led to it and the next slot to visit.
    path: Vec<(&'a Branch, u32, usize)>,
    page: Parts<'a>,
    cells: Option<&'a Cells>,
    /// The positions in the page that are left; it ends where the page does.
    left: Range<usize>,
    /// What the leaf's cells change in them; the next edit is last.
    edits: Vec<Edit<'a>>,
    /// Whether a page is loaded as a whole when it is entered. That pays only if most of its records are read.
    loads_pages: bool,
}

/// Where a record is in the current leaf.
enum Found<'a> {
    InPage(usize),
    InCell { hash: u32, index: usize, record: &'a [u8] },
}

impl<'a> HashedIter<'a> {
    pub(super) fn all(root: &'a Branch, stamps: &'a Stamps) -> Self {
        Self {
            stamps,
            path: vec![(root, 0, 0)],
            page: Parts::default(),
            cells: None,
            left: 0..0,
            edits: Vec::new(),
            loads_pages: false,
        }
    }

    /// The records after the place of a key with this hash, whether it exists or not.
    pub(super) fn after(root: &'a Branch, stamps: &'a Stamps, hash: u32, key: &[u8]) -> Self {
        let mut iter = Self::all(root, stamps);
        while let Some((branch, consumed, _)) = iter.path.pop() {
            if let Some(leaf) = iter.follow(branch, consumed, branch.position(hash, consumed)) {
                iter.left.start = leaf.find(hash, key).map_or_else(|place| place, |found| found + 1);
                let is_later =
                    |edit: &Edit<'_>| edit.added.is_none_or(|added| (added.head, added.key) > (hash, key));
                iter.edits.retain(|edit| edit.removed.start >= iter.left.start && is_later(edit));
                break;
            }
        }
        iter
    }

    /// Lends the remaining records until `each` returns `Break`. Faster than iterating, if it gets through many pages.
    pub(crate) fn visit(
        mut self,
        each: &mut dyn FnMut(&[u8], RowRef<'_>) -> ControlFlow<()>,
    ) -> ControlFlow<()> {
        self.loads_pages = true;
        while let Some((key, row)) = self.next() {
            each(key, row)?;

            let unedited_end = self.edits.last().map_or(self.left.end, |edit| edit.removed.start);
            for position in std::mem::replace(&mut self.left.start, unedited_end)..unedited_end {
                let (key, row) = read_record(self.page.record(position));
                each(key, row)?;
            }
        }
        ControlFlow::Continue(())
    }

    /// The same records for a caller that reads most of them.
    pub(in crate::maps) fn loading_pages(self) -> Self {
        Self { loads_pages: true, ..self }
    }

    /// The next record as it is packed.
    #[inline]
    pub(in crate::maps) fn next_record(&mut self) -> Option<&'a [u8]> {
        Some(match self.next_found()? {
            Found::InPage(position) => self.page.record(position),
            Found::InCell { record, .. } => record,
        })
    }

    /// The key and the place of the next record.
    #[inline]
    pub(super) fn next_placed(&mut self) -> Option<(&'a [u8], Place)> {
        let (hash, number, record) = match self.next_found()? {
            Found::InPage(position) => (self.page.head(position), position, self.page.record(position)),
            Found::InCell { hash, index, record } => (hash, self.left.end + index, record),
        };
        Some((split_key(record).0, Place { hash, number: small(number) }))
    }

    #[inline]
    fn next_found(&mut self) -> Option<Found<'a>> {
        loop {
            if let Some(edit) = self.edits.pop_if(|edit| edit.removed.start == self.left.start) {
                self.left.start = edit.removed.end;
                if let Some(added) = edit.added {
                    let cell =
                        self.cells.and_then(|cells| cells.find_indexed(added.head, added.key, self.stamps));
                    let (index, record) = cell.expect("the edit was made of this cell");
                    return Some(Found::InCell { hash: added.head, index, record });
                }
            } else if let Some(position) = self.left.next() {
                return Some(Found::InPage(position));
            } else {
                let (branch, consumed, position) = self.path.pop()?;
                self.follow(branch, consumed, position);
            }
        }
    }

    /// Follows a slot of a branch that was taken off the path. Returns the leaf if it has entered one.
    fn follow(&mut self, branch: &'a Branch, consumed: u32, position: usize) -> Option<&'a Leaf> {
        match branch.slots().get(position)? {
            Slot::Branch(below) => {
                self.path.extend([(branch, consumed, position + 1), (below, consumed + branch.bits(), 0)]);
                None
            }
            Slot::Leaf(leaf) => {
                self.path.push((branch, consumed, branch.slots_of(leaf, position, consumed).end));
                if self.loads_pages {
                    std::hint::black_box(leaf.touch_page());
                }

                let (count, page) = leaf.parts();
                (self.page, self.left, self.edits) = (page, 0..count, leaf.edits(&[], self.stamps));
                self.edits.reverse();
                self.cells = leaf.cells();
                Some(leaf)
            }
        }
    }
}

impl<'a> Iterator for HashedIter<'a> {
    type Item = (&'a [u8], RowRef<'a>);

    #[inline]
    fn next(&mut self) -> Option<Self::Item> {
        Some(read_record(self.next_record()?))
    }
}

impl FusedIterator for HashedIter<'_> {}
