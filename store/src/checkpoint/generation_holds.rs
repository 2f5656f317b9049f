//! Who keeps which tree of a database file from being swept.

use std::collections::{BTreeSet, HashMap};

/// The holds on the generations of one file.
#[derive(Default)]
pub(super) struct GenerationHolds {
    /// Each has a [`Generation`](super::Generation).
    owned: BTreeSet<u64>,
    leased: HashMap<u64, LeaseCount>,
    /// The sweep has begun with these trees, although the published view may still show them.
    condemned: BTreeSet<u64>,
}

#[derive(Default)]
struct LeaseCount {
    leases: usize,
    /// Whether the sweep has left the tree only for these leases.
    is_spared: bool,
}

impl GenerationHolds {
    pub(super) fn own(&mut self, generation: u64) {
        let is_new = self.owned.insert(generation);
        debug_assert!(is_new, "generation {generation} is owned twice");
    }

    pub(super) fn disown(&mut self, generation: u64) {
        self.owned.remove(&generation);
    }

    /// Returns false if the tree is being swept.
    pub(super) fn lease(&mut self, generation: u64) -> bool {
        let is_whole = !self.condemned.contains(&generation);
        if is_whole {
            self.leased.entry(generation).or_default().leases += 1;
        }
        is_whole
    }

    /// Returns whether the tree has become an orphan.
    pub(super) fn end_lease(&mut self, generation: u64) -> bool {
        let Some(count) = self.leased.get_mut(&generation) else { return false };
        count.leases -= 1;
        count.leases == 0 && self.leased.remove(&generation).is_some_and(|count| count.is_spared)
    }

    pub(super) fn is_spared(&self, generation: u64) -> bool {
        self.leased.get(&generation).is_some_and(|count| count.is_spared)
    }

    /// Decides whether the sweep may take a tree that no checkpoint refers to.
    pub(super) fn condemn(&mut self, generation: u64) -> bool {
        if self.owned.contains(&generation) {
            return false;
        }
        if let Some(count) = self.leased.get_mut(&generation) {
            count.is_spared = true;
            return false;
        }

        self.condemned.insert(generation);
        true
    }

    /// The published view must be the writer's state, which shows no orphan.
    pub(super) fn forget_condemned(&mut self) {
        self.condemned.clear();
    }
}
