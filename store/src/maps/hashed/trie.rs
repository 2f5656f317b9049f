//! The trie: extendible hashing, level by level.
//!
//! A branch consumes the next few bits of the hash and has one slot for each of their values. A leaf that covers
//! fewer bits than lead to it fills all slots whose bits begin alike. A leaf that grows too large is split by the
//! next bit; if its branch has no bit left for that, the branch doubles, and at `BRANCH_BITS_MAX` a branch is added
//! below it.

use std::ops::Range;
use std::sync::{Arc, Weak};

use super::hashing::Hashing;
use super::leaf::Leaf;
use super::stamps::Stamps;
use crate::maps::heap::{self, HeapTally};
use crate::maps::page::Page;

/// A branch consumes at most this many bits of the hash.
const BRANCH_BITS_MAX: u32 = 4;

/// What one value of a branch's bits leads to.
#[derive(Clone)]
pub(super) enum Slot {
    Leaf(Leaf),
    /// The next bits decide.
    Branch(Branch),
}

/// Slots for each value of the next few bits of the hash; cloning shares them.
///
/// Invariants: the number of slots is a power of two; no leaf covers fewer bits than lead to the branch or more
/// than lead to its slots; only the root may consist of a single slot.
#[derive(Clone)]
pub(super) struct Branch {
    slots: Arc<[Slot]>,
}

/// What a change of the trie needs of its map.
pub(super) struct Change<'a> {
    pub(super) hashing: Hashing,
    pub(super) stamps: &'a Stamps,
    pub(super) tally: &'a mut HeapTally,
    /// False while the neighbours of the leaf are yet to be filled.
    pub(super) may_join: bool,
}

impl Branch {
    /// The trie of an empty map, with an empty leaf for each value of the first `prefix_len` bits.
    pub(super) fn empty(prefix_len: u32, consumed: u32, stamps: &Stamps, tally: &mut HeapTally) -> Self {
        let bits = (prefix_len - consumed).min(BRANCH_BITS_MAX);
        let leaf = Leaf::of(Page::of(std::iter::empty(), &[], &[], prefix_len));

        let slots = (0..1 << bits).map(|_| {
            if consumed + bits < prefix_len {
                return Slot::Branch(Self::empty(prefix_len, consumed + bits, stamps, tally));
            }
            tally.add(leaf.heap_bytes(stamps));
            Slot::Leaf(leaf.clone())
        });
        let branch = Self::of(slots.collect());
        tally.add(branch.heap_bytes());
        branch
    }

    fn of(slots: Vec<Slot>) -> Self {
        Self { slots: slots.into() }
    }

    pub(super) fn heap_bytes(&self) -> usize {
        heap::slice_bytes(&self.slots)
    }

    #[inline]
    pub(super) fn slots(&self) -> &[Slot] {
        &self.slots
    }

    /// Names this state of the branch and of all branches below it, without keeping their leaves.
    pub(super) fn downgrade(&self) -> Weak<[Slot]> {
        Arc::downgrade(&self.slots)
    }

    pub(super) fn is(&self, downgraded: &Weak<[Slot]>) -> bool {
        std::ptr::addr_eq(Arc::as_ptr(&self.slots), downgraded.as_ptr())
    }

    /// How many bits of the hash the branch consumes.
    #[inline]
    pub(super) fn bits(&self) -> u32 {
        self.slots.len().trailing_zeros()
    }

    /// The slot for a hash of which `consumed` bits led here.
    #[inline]
    pub(super) fn position(&self, hash: u32, consumed: u32) -> usize {
        let bits = self.bits();
        let low = hash.rotate_left(consumed + bits);
        (low & (self.slots.len() as u32 - 1)) as usize
    }

    /// The slots that lead to the leaf which is found at `position`.
    #[inline]
    pub(super) fn slots_of(&self, leaf: &Leaf, position: usize, consumed: u32) -> Range<usize> {
        let count = 1 << (consumed + self.bits() - leaf.prefix_len());
        let start = position & !(count - 1);
        start..start + count
    }

    /// The leaf that covers a hash.
    #[inline]
    pub(super) fn leaf(&self, hash: u32) -> &Leaf {
        let (mut branch, mut consumed) = (self, 0);
        loop {
            match branch.slots.get(branch.position(hash, consumed)).expect("positions lie within the branch")
            {
                Slot::Leaf(leaf) => return leaf,
                Slot::Branch(below) => {
                    consumed += branch.bits();
                    branch = below;
                }
            }
        }
    }

    /// Replaces the leaf that covers a hash, of which `consumed` bits led here. A leaf that is too large is split, and a small
    /// one joined.
    pub(super) fn replace(&mut self, hash: u32, leaf: Leaf, consumed: u32, change: &mut Change<'_>) {
        let (position, bits) = (self.position(hash, consumed), self.bits());
        match self.slots_mut().get_mut(position).expect("positions lie within the branch") {
            Slot::Branch(below) => {
                below.replace(hash, leaf, consumed + bits, change);
                let Some(only) = below.only_leaf(consumed + bits) else { return };
                change.tally.sub(below.heap_bytes());
                self.set(position, Slot::Leaf(only));
            }
            Slot::Leaf(before) => {
                change.tally.sub(before.heap_bytes(change.stamps));
                change.tally.add(leaf.heap_bytes(change.stamps));
                self.fill(self.slots_of(&leaf, position, consumed), &leaf);
                if leaf.must_split() {
                    return self.split_oversize(position, consumed, change);
                }
            }
        }
        if change.may_join {
            self.join_small(position, consumed, change);
        }
    }

    /// Splits the leaf at `position` until none of its parts is too large, or none has different hashes.
    fn split_oversize(&mut self, position: usize, consumed: u32, change: &mut Change<'_>) {
        let Some(Slot::Leaf(leaf)) = self.slots.get(position) else { return };
        if !leaf.must_split() {
            return;
        }
        let (leaf, stamps) = (leaf.clone(), change.stamps);
        let bits_used = leaf.prefix_len();
        if bits_used < consumed + self.bits() {
            change.tally.sub(leaf.heap_bytes(stamps));
            let (group, bits) = (self.slots_of(&leaf, position, consumed), self.bits());
            let (low, high) = leaf.split();
            change.tally.add(low.heap_bytes(stamps) + high.heap_bytes(stamps));
            let middle = group.start.midpoint(group.end);
            self.fill(group.start..middle, &low);
            self.fill(middle..group.end, &high);
            drop((leaf, low, high));
            self.split_oversize(group.start, consumed, change);
            // The branch may have doubled meanwhile.
            self.split_oversize(middle << (self.bits() - bits), consumed, change);
        } else if self.bits() < BRANCH_BITS_MAX {
            drop(leaf);
            change.tally.sub(self.heap_bytes());
            *self = Self::of(self.slots.iter().flat_map(|slot| [slot.clone(), slot.clone()]).collect());
            change.tally.add(self.heap_bytes());
            self.split_oversize(2 * position, consumed, change);
        } else {
            let mut below = Self::of(vec![Slot::Leaf(leaf)]);
            change.tally.add(below.heap_bytes());
            below.split_oversize(0, bits_used, change);
            self.set(position, Slot::Branch(below));
        }
    }

    /// Joins the leaf at `position` with the one that differs from it in the last bit only, as long as both are small.
    fn join_small(&mut self, position: usize, consumed: u32, change: &mut Change<'_>) {
        let Some(Slot::Leaf(leaf)) = self.slots.get(position) else { return };
        if leaf.prefix_len() == consumed {
            if self.slots.len() > 1 {
                change.tally.sub(self.heap_bytes());
                *self = Self::of(vec![Slot::Leaf(leaf.clone())]);
                change.tally.add(self.heap_bytes());
            }
            return;
        }
        let (group, stamps) = (self.slots_of(leaf, position, consumed), change.stamps);
        let Some(Slot::Leaf(other)) = self.slots.get(group.start ^ group.len()) else { return };
        if other.prefix_len() != leaf.prefix_len() {
            return;
        }
        let (low, high) = if position & group.len() == 0 { (leaf, other) } else { (other, leaf) };
        let Some(joined) = Leaf::joined(low, high, change.hashing, stamps) else { return };
        change.tally.sub(low.heap_bytes(stamps) + high.heap_bytes(stamps));
        change.tally.add(joined.heap_bytes(stamps));
        self.fill(self.slots_of(&joined, position, consumed), &joined);
        self.join_small(position, consumed, change);
    }

    /// The leaf that covers all hashes that lead here, if there is one.
    fn only_leaf(&self, consumed: u32) -> Option<Leaf> {
        match self.slots.first()? {
            Slot::Leaf(leaf) if leaf.prefix_len() == consumed => Some(leaf.clone()),
            _ => None,
        }
    }

    /// Checks the invariants below this branch and returns the heap it takes.
    #[cfg(test)]
    pub(super) fn recount_heap_bytes(&self, consumed: u32, stamps: &Stamps) -> usize {
        assert!(consumed == 0 || self.slots.len() > 1);
        let mut heap_bytes = self.heap_bytes();
        let mut position = 0;
        while let Some(slot) = self.slots.get(position) {
            match slot {
                Slot::Branch(below) => {
                    heap_bytes += below.recount_heap_bytes(consumed + self.bits(), stamps);
                    position += 1;
                }
                Slot::Leaf(leaf) => {
                    assert!((consumed..=consumed + self.bits()).contains(&leaf.prefix_len()));
                    assert!(!leaf.must_split());
                    heap_bytes += leaf.heap_bytes(stamps);
                    position = self.slots_of(leaf, position, consumed).end;
                }
            }
        }
        heap_bytes
    }

    /// The slots for writing; copies them first if another version shares them.
    fn slots_mut(&mut self) -> &mut [Slot] {
        if Arc::get_mut(&mut self.slots).is_none() {
            // The copy increments a count in each leaf, one after the other, and most of them are not in the cache.
            // Reading them all before lets the processor fetch them side by side: twice as fast.
            std::hint::black_box(self.slots.iter().map(Slot::touch).sum::<usize>());
        }
        Arc::make_mut(&mut self.slots)
    }

    fn set(&mut self, position: usize, slot: Slot) {
        *self.slots_mut().get_mut(position).expect("positions lie within the branch") = slot;
    }

    fn fill(&mut self, group: Range<usize>, leaf: &Leaf) {
        let slots = self.slots_mut().get_mut(group).expect("a leaf's slots lie within its branch");
        slots.fill(Slot::Leaf(leaf.clone()));
    }
}

impl Slot {
    fn touch(&self) -> usize {
        match self {
            Self::Leaf(leaf) => leaf.touch(),
            Self::Branch(branch) => Arc::strong_count(&branch.slots),
        }
    }
}
