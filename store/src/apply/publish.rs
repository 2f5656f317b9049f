//! Publishing: what the writer has staged becomes the view of all readers.

use crate::apply::writer_state::State;
use crate::store_shared::Shared;

impl State {
    /// Makes the present state visible to readers, at once and as a whole.
    pub(crate) fn publish(&mut self, shared: &Shared) {
        let view = self.view();
        let before = shared.view.swap(view);
        // After the view, so that a subscriber notified of a change finds it in the view.
        shared.history.append(self.recorder.take_staged(), self.cluster.next_index());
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

    fn signal_checkpoint(&mut self, shared: &Shared) {
        let limit = shared.options.checkpoint_bytes;
        shared
            .control
            .set_overloaded(self.file.is_some() && self.unsaved.changed_bytes > limit.saturating_mul(4));
        let due = self.unsaved.changed_bytes >= limit || self.unsaved.log_bytes >= limit;
        if due || std::mem::take(&mut self.wake_checkpoint_after_publish) {
            shared.control.signal();
        }
    }
}
