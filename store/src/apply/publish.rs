//! Publishing: what the writer has staged becomes the view of all readers.

use crate::apply::writer_state::State;
use crate::checkpoint::Volume;
use crate::store_shared::Shared;

/// A checkpoint hurries once a quarter of the changes for the next checkpoint have come.
const HURRY_FACTOR: usize = 4;

impl State {
    /// Makes the present state visible to readers, at once and as a whole.
    pub(crate) fn publish(&mut self, shared: &Shared) {
        let view = self.view();
        let staged = self.recorder.take_staged();
        let before = shared.history.append_with(staged, self.cluster.next_index(), || shared.view.swap(view));
        shared.barriers.extend(self.barriers.drain(..));
        if std::mem::take(&mut self.drop_view) || !self.garbage.is_empty() {
            self.garbage.drain(..).for_each(|garbage| shared.drop_thread.take(garbage));
            shared.drop_thread.take(Box::new(before));
        }
        self.staged = false;
        self.signal_checkpoint(shared);
    }

    /// Publishes what a background thread has changed, unless that would publish unfinished changes of a writer.
    pub(crate) fn publish_own(&mut self, shared: &Shared, was_staged: bool) {
        if self.staged && !was_staged && shared.check().is_ok() {
            self.publish(shared);
        }
    }

    /// Begins a checkpoint if one is due, and tells the writer whether to wait for it.
    pub(crate) fn signal_checkpoint(&mut self, shared: &Shared) {
        // One measurement for both, so that the writer never waits for a checkpoint that is not due.
        let volume = shared.volume.get();
        shared.volume.promise(self.unsaved.needed_on(volume) + self.saving_bytes);
        shared.control.set_overloaded(self.is_overloaded(shared, volume));
        if self.is_checkpoint_due(shared, volume, HURRY_FACTOR) {
            shared.control.pace.hurry();
        }
        if self.is_checkpoint_due(shared, volume, 1)
            || std::mem::take(&mut self.wake_checkpoint_after_publish)
        {
            shared.control.signal();
        }
    }

    /// Whether a checkpoint would be due with `factor` times the changes.
    fn is_checkpoint_due(&self, shared: &Shared, volume: Volume, factor: usize) -> bool {
        self.unsaved.changed_bytes.max(self.unsaved.log_bytes) >= shared.options.checkpoint_bytes / factor
            || self.pressing_bytes(volume) >= volume.step_bytes() / factor as u64
    }

    /// Whether more changes would be too many for the memory, or for the volume.
    pub(super) fn is_overloaded(&self, shared: &Shared, volume: Volume) -> bool {
        let fills_memory = self.unsaved.changed_bytes > shared.options.checkpoint_bytes.saturating_mul(4);
        let fills_volume = self.pressing_bytes(volume) + self.saving_bytes > 2 * volume.step_bytes();
        self.file.is_some() && (fills_memory || fills_volume)
    }

    /// What the next checkpoint may need, if that is a reason to hurry. One that may fail is not brought forward: a node
    /// has to get through its log on a full volume, to serve reads and to learn that a table was cleared.
    fn pressing_bytes(&self, volume: Volume) -> u64 {
        let needed = self.unsaved.needed_on(volume);
        if volume.has_room_for(needed) { needed } else { 0 }
    }
}
