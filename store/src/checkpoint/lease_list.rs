//! The leased trees of a store, and the guard that ends leases before they fill the volume.

use std::collections::BTreeMap;
use std::sync::{Arc, Weak};

use tabularaft_schema::TableId;

use super::database::TablesFile;
use super::leased_tree::LeasedTree;
use super::space::{NEARLY_FULL_BYTES, Volume};
use super::undo_writer::UndoWriter;

/// A lease loads the newest view under the lock of this list, and a freeze takes the same lock. So each checkpoint either
/// records for the lease, or has only changes that the overlays of the lease's view hide.
pub(crate) struct LeaseList {
    /// The trees that were leased before the last freeze, the oldest first.
    recording: Vec<Weak<LeasedTree>>,
    /// The trees that were leased since, by their generations.
    newest: BTreeMap<u64, Weak<LeasedTree>>,
    /// With less free space, the leases together keep less than an eighth of it.
    pub(crate) guard_below_bytes: u64,
}

impl Default for LeaseList {
    fn default() -> Self {
        Self { recording: Vec::new(), newest: BTreeMap::new(), guard_below_bytes: NEARLY_FULL_BYTES }
    }
}

impl LeaseList {
    /// `None` if the tree is being swept.
    pub(super) fn lease(
        &mut self,
        file: &Arc<TablesFile>,
        table: TableId,
        generation: u64,
        tree_bytes: u64,
    ) -> Option<Arc<LeasedTree>> {
        if let Some(shared) = self.newest.get(&generation).and_then(Weak::upgrade) {
            return Some(shared);
        }

        let tree = Arc::new(LeasedTree::begin(file, table, generation, tree_bytes)?);
        self.newest.insert(generation, Arc::downgrade(&tree));
        Some(tree)
    }

    /// A checkpoint has been frozen. The caller must still hold the writer's lock.
    pub(super) fn freeze(&mut self, file: &TablesFile, volume: Volume) -> UndoWriter {
        file.holds.lock().forget_condemned();
        self.recording.extend(std::mem::take(&mut self.newest).into_values());
        self.recording.retain(|tree| tree.strong_count() > 0);

        // The youngest first, so that the oldest lease ends if the room does not suffice.
        let leases = self.recording.iter().rev().filter_map(Weak::upgrade).collect();
        UndoWriter { leases, room_bytes: volume.undo_bytes_max() }
    }

    /// Ends the oldest leases as far as the volume needs that. A lease that keeps nothing stays, so that a full node can
    /// be backed up.
    pub(super) fn make_room(&self, volume: Volume) {
        if volume.free_bytes >= self.guard_below_bytes {
            return;
        }

        let mut kept_bytes = 0;
        for tree in self.recording.iter().rev().filter_map(Weak::upgrade) {
            let own_bytes = tree.kept_bytes();
            if own_bytes > 0 && kept_bytes + own_bytes >= volume.free_bytes / 8 {
                tree.end_for_lack_of_room();
            } else {
                kept_bytes += own_bytes;
            }
        }
    }
}
