//! The thread that writes checkpoints, and the only one that does while the store is open. Between checkpoints it
//! sweeps the database files.

use std::sync::Arc;
use std::time::Instant;

use super::database::TablesFile;
use super::schedule::Signal;
use super::space::Volume;
use super::spill::SpillWriter;
use super::write_job::CheckpointJob;
use crate::error::StoreError;
use crate::os::threads::{Running, Step, Worker};
use crate::store_shared::Shared;

/// Fewer bytes of background work are worth a checkpoint only on a volume that is short of space.
const BACKGROUND_BYTES_MIN: usize = 1 << 20;
/// No checkpoint opens the local tables again, so the few pages that each slice replaces stay in use until a local write.
const LOCAL_SLICE_BYTES_MIN: usize = 4 << 20;

pub(crate) struct CheckpointThread {
    shared: Arc<Shared>,
    file: Arc<TablesFile>,
    /// When a checkpoint begins although nobody has asked for it.
    due: Instant,
}

/// The result of a checkpoint attempt.
enum Outcome {
    /// Everything published before is on disk. The changes of records had this many bytes.
    Done { changed_bytes: usize },
    /// Something is staged that readers do not see yet; publishing it wakes the thread again.
    NotNow,
}

impl CheckpointThread {
    pub(crate) fn start(
        shared: &Arc<Shared>,
        file: &Arc<TablesFile>,
    ) -> Result<Box<dyn Running>, StoreError> {
        // Weak, because the store owns the file.
        let store = Arc::downgrade(shared);
        file.orphans.wake_sweeper_with(move || {
            if let Some(shared) = store.upgrade() {
                shared.control.request_sweep();
            }
        });

        let store = Arc::downgrade(shared);
        file.background_writes.report_to(move || {
            if let Some(shared) = store.upgrade().filter(|shared| keeps_replaced_pages(shared)) {
                shared.control.signal();
            }
        });

        let due = Instant::now() + shared.options.checkpoint_interval;
        let worker = Self { shared: Arc::clone(shared), file: Arc::clone(file), due };
        // The file of the local tables may have been opened with orphans, when nobody could be woken.
        if worker.files_with_orphans().next().is_some() {
            shared.control.request_sweep();
        }

        let started = shared.options.threads.start("tabularaft-checkpoint", Box::new(worker));
        started.map_err(|error| StoreError::io("starting the checkpoint thread for", file.path(), error))
    }

    fn checkpoint_and_sweep(&mut self, ticket: u64) -> Result<(), StoreError> {
        let outcome = checkpoint(&self.shared, &self.file)?;
        self.due = Instant::now() + self.shared.options.checkpoint_interval;

        if let Outcome::Done { changed_bytes } = outcome {
            // More than was written, so that the sweep keeps up even if one checkpoint follows the other.
            self.sweep(1 + 2 * changed_bytes / self.shared.options.slice_bytes())?;
            self.shared.control.completed(ticket);
        }
        Ok(())
    }

    /// Removes up to this many slices from each file, and asks for another turn if there is more.
    fn sweep(&self, slices_max: usize) -> Result<(), StoreError> {
        let shared = self.shared.as_ref();
        for file in self.files_with_orphans() {
            let bytes_min = if Arc::ptr_eq(&file, &self.file) { 0 } else { LOCAL_SLICE_BYTES_MIN };
            let slice_bytes = shared.options.slice_bytes().max(bytes_min) as u64;
            for _ in (0..slices_max).take_while(|_| file.has_orphans() && !shared.control.is_stopped()) {
                shared.checkpointing.during(|| file.sweep(slice_bytes))?;
            }
            if file.has_orphans() {
                shared.control.request_sweep();
            }
        }

        // After the sweep, which finds the trees that only leases keep.
        shared.leases.lock().make_room(shared.volume.get());
        Ok(())
    }

    fn files_with_orphans(&self) -> impl Iterator<Item = Arc<TablesFile>> + use<> {
        let local = self.shared.lock().local.file.clone();
        std::iter::once(Arc::clone(&self.file)).chain(local).filter(|file| file.has_orphans())
    }
}

impl Worker for CheckpointThread {
    fn step(&mut self, waits: bool) -> Step {
        let shared = Arc::clone(&self.shared);
        let _on_panic = FailOnPanic(&shared);
        let worked = match shared.control.next(waits.then_some(self.due)) {
            Signal::Checkpoint { ticket } => self.checkpoint_and_sweep(ticket),
            Signal::Sweep => self.sweep(1),
            Signal::Nothing => return Step::Idle,
            Signal::Stop => return Step::Ended,
        };

        let Err(error) = worked else { return Step::Worked };
        tracing::error!(%error, "the checkpoint failed, the store stops writing");
        shared.poison(error);
        shared.control.failed();
        Step::Ended
    }
}

/// Holds the writer's lock to freeze the changes and to record what is on disk, not during the write.
fn checkpoint(shared: &Arc<Shared>, file: &Arc<TablesFile>) -> Result<Outcome, StoreError> {
    shared.check()?;
    let mut state = shared.lock();
    if state.is_staged() {
        state.wake_checkpoint_after_publish = true;
        return Ok(Outcome::NotNow);
    }
    state.unsaved.anything |= keeps_replaced_pages(shared);
    // Before the freeze, which resets what is unsaved.
    let volume = shared.volume.get();
    let needed = state.unsaved.needed_on(volume);
    let done = Outcome::Done { changed_bytes: state.unsaved.changed_bytes };
    let Some(mut job) = state.freeze(file) else { return Ok(done) };
    job.undo = shared.leases.lock().freeze(file, volume);
    file.background_writes.reset();
    let epoch = shared.epoch();
    state.saving_bytes = needed;
    state.signal_checkpoint(shared);
    drop(state);

    let began = Instant::now();
    if should_spill(&job, shared.options.slice_bytes(), volume, needed) {
        shared.checkpointing.during(|| spill(&mut job, shared, file));
    }
    shared.checkpointing.during(|| job.write_first_saves(shared, file))?;

    // After the freeze, so that the sync covers every entry of this checkpoint.
    shared.options.purge_limit.sync_log();
    let position = job.cluster.applied;
    for table in job.tables.iter().filter(|table| table.unreferred.is_some()) {
        shared.room_rules.lock().forget(table.id);
    }

    let is_current = || shared.epoch() == epoch;
    let written = shared.checkpointing.during(|| {
        job.write(file, || {
            // Only now, since the beginning of any transaction hurries the file.
            if !shared.control.is_overloaded() {
                shared.control.be_gentle_unless_awaited();
            }
            is_current()
        })
    })?;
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
    Ok(done)
}

/// Whether disc-only tables keep so many pages from being reused that a checkpoint should open them again, even if no
/// record has changed.
fn keeps_replaced_pages(shared: &Shared) -> bool {
    let written_bytes = shared.file.as_ref().map_or(0, |file| file.background_writes.bytes());
    let bytes_max = shared.options.checkpoint_bytes.max(BACKGROUND_BYTES_MIN) as u64;

    written_bytes >= bytes_max.min(shared.volume.get().step_bytes())
        && shared.view.load().tables().any(|table| table.is_read_from_disk())
}

/// The temporary file only saves memory, so the checkpoint does not depend on it.
fn spill(job: &mut CheckpointJob, shared: &Shared, file: &TablesFile) {
    let writer = SpillWriter::beside(file.path(), &shared.options.files, shared.options.slice_bytes());
    if let Err(error) = writer.and_then(|writer| job.spill(writer)) {
        tracing::warn!(%error, "the checkpoint keeps its changed records in memory");
    }
}

/// The temporary file must not take space that the checkpoint or the log may need. On a volume that is short of space,
/// checkpoints are small anyway.
fn should_spill(job: &CheckpointJob, slice_bytes: usize, volume: Volume, needed_bytes: u64) -> bool {
    job.copied_bytes() > slice_bytes && volume.has_room_for(4 * needed_bytes)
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
