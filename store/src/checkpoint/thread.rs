//! The thread that writes checkpoints, and the only one that does while the store is open.

use std::sync::Arc;
use std::time::Instant;

use super::database::TablesFile;
use super::schedule::Signal;
use crate::error::StoreError;
use crate::os::threads::{Running, Step, Worker};
use crate::store_shared::Shared;

pub(crate) struct CheckpointThread {
    shared: Arc<Shared>,
    file: Arc<TablesFile>,
}

/// The result of a checkpoint attempt.
enum Outcome {
    /// Everything published before is on disk.
    Done,
    /// Something is staged that readers do not see yet; publishing it wakes the thread again.
    NotNow,
}

impl CheckpointThread {
    pub(crate) fn start(
        shared: &Arc<Shared>,
        file: &Arc<TablesFile>,
    ) -> Result<Box<dyn Running>, StoreError> {
        let worker = Self { shared: Arc::clone(shared), file: Arc::clone(file) };
        let started = shared.options.threads.start("tabularaft-checkpoint", Box::new(worker));
        started.map_err(|error| StoreError::io("starting the checkpoint thread for", file.path(), error))
    }
}

impl Worker for CheckpointThread {
    fn step(&mut self, waits: bool) -> Step {
        let shared = self.shared.as_ref();
        let _on_panic = FailOnPanic(shared);
        let ticket = match shared.control.next(shared.options.checkpoint_interval, waits) {
            Signal::Checkpoint { ticket } => ticket,
            Signal::Nothing => return Step::Idle,
            Signal::Stop => return Step::Ended,
        };
        match checkpoint(shared, &self.file) {
            Ok(Outcome::Done) => shared.control.completed(ticket),
            Ok(Outcome::NotNow) => {}
            Err(error) => {
                tracing::error!(%error, "the checkpoint failed, the store stops writing");
                shared.poison(error);
                shared.control.failed();
                return Step::Ended;
            }
        }
        Step::Worked
    }
}

/// Holds the writer's lock to freeze the changes and to record what is on disk, not during the write.
fn checkpoint(shared: &Shared, file: &Arc<TablesFile>) -> Result<Outcome, StoreError> {
    shared.check()?;
    let mut state = shared.lock();
    if state.is_staged() {
        state.wake_checkpoint_after_publish = true;
        return Ok(Outcome::NotNow);
    }
    // Before the freeze, which resets what is unsaved.
    let needed = state.unsaved.needed_on(shared.volume.get());
    let Some(job) = state.freeze(file) else { return Ok(Outcome::Done) };
    let epoch = shared.epoch();
    state.saving_bytes = needed;
    state.signal_checkpoint(shared);
    drop(state);

    let began = Instant::now();
    // After the freeze, so that the sync covers every entry of this checkpoint.
    shared.options.purge_limit.sync_log();
    let position = job.cluster.applied;
    let is_current = || shared.epoch() == epoch;
    let written = shared.checkpointing.during(|| job.write(file, is_current))?;
    // Before the writer continues, which has only the space that is left now.
    shared.measure_volume();

    let mut state = shared.lock();
    state.saving_bytes = 0;
    if let Some(checkpointed) = written.filter(|_| is_current()) {
        state.checkpointed(checkpointed);
        shared.set_checkpointed(position, state.cluster.applied);
        let (count, time) = &mut *shared.checkpoints.lock();
        *count += 1;
        *time = began.elapsed();
        tracing::debug!(?position, "checkpoint written");
    }
    if state.is_staged() {
        // The writer publishes it with its own changes, but may be waiting for this checkpoint.
        state.signal_checkpoint(shared);
    } else {
        state.publish(shared);
    }
    Ok(Outcome::Done)
}

/// A panic here is a bug, but no caller may wait forever for a thread that has ended.
struct FailOnPanic<'a>(&'a Shared);

impl Drop for FailOnPanic<'_> {
    fn drop(&mut self) {
        if std::thread::panicking() {
            self.0.poison(StoreError::Panicked);
            self.0.control.failed();
        }
    }
}
