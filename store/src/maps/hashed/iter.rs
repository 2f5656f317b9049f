use std::iter::FusedIterator;
use std::ops::Range;

use super::cells::Cells;
use super::leaf::Leaf;
use super::stamps::Stamps;
use super::trie::{Branch, Slot};
use crate::maps::page::{Edit, Parts};
use crate::maps::record::read_record;
use crate::table::row::RowRef;

/// The records of a [`HashedMap`](super::HashedMap), in the order of their keys' hashes.
#[derive(Clone)]
pub struct HashedIter<'a> {
    stamps: &'a Stamps,
    /// The branches above the current leaf, each with how many bits led to it and the next slot to visit.
    path: Vec<(&'a Branch, u32, usize)>,
    page: Parts<'a>,
    cells: Option<&'a Cells>,
    /// The positions in the page that are left.
    left: Range<usize>,
    /// What the leaf's cells change in them; the next edit is last.
    edits: Vec<Edit<'a>>,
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
        }
    }

    /// The records after the place of a key with this hash, whether it exists or not.
    pub(super) fn after(root: &'a Branch, stamps: &'a Stamps, hash: u32, key: &[u8]) -> Self {
        let mut iter = Self::all(root, stamps);
        while let Some((branch, consumed, _)) = iter.path.pop() {
            if let Some(leaf) = iter.visit(branch, consumed, branch.position(hash, consumed)) {
                iter.left.start = leaf.find(hash, key).map_or_else(|place| place, |found| found + 1);
                let is_later =
                    |edit: &Edit<'_>| edit.added.is_none_or(|added| (added.head, added.key) > (hash, key));
                iter.edits.retain(|edit| edit.removed.start >= iter.left.start && is_later(edit));
                break;
            }
        }
        iter
    }

    /// The next record as it is packed.
    #[inline]
    pub(in crate::maps) fn next_record(&mut self) -> Option<&'a [u8]> {
        loop {
            if let Some(edit) = self.edits.pop_if(|edit| edit.removed.start == self.left.start) {
                self.left.start = edit.removed.end;
                if let Some(added) = edit.added {
                    let record =
                        self.cells.and_then(|cells| cells.find_record(added.head, added.key, self.stamps));
                    return Some(record.expect("the edit was made of this cell"));
                }
            } else if let Some(position) = self.left.next() {
                return Some(self.page.record(position));
            } else {
                let (branch, consumed, position) = self.path.pop()?;
                self.visit(branch, consumed, position);
            }
        }
    }

    /// Follows a slot of a branch that was taken off the path. Returns the leaf if it has entered one.
    fn visit(&mut self, branch: &'a Branch, consumed: u32, position: usize) -> Option<&'a Leaf> {
        match branch.slots().get(position)? {
            Slot::Branch(below) => {
                self.path.extend([(branch, consumed, position + 1), (below, consumed + branch.bits(), 0)]);
                None
            }
            Slot::Leaf(leaf) => {
                self.path.push((branch, consumed, branch.slots_of(leaf, position, consumed).end));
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
