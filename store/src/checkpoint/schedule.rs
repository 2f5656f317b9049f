//! When checkpoints are written, and how callers wait for them.

use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Instant;

use parking_lot::{Condvar, Mutex, MutexGuard};

use super::sync_pace::SyncPace;
use crate::entry::position::Position;

/// What the checkpoint thread does next.
pub(crate) enum Signal {
    /// Write what has changed. Afterwards every request up to `ticket` is fulfilled.
    Checkpoint { ticket: u64 },
    /// Remove a slice of the trees that nothing refers to.
    Sweep,
    /// End.
    Stop,
    /// Look again later.
    Nothing,
}

/// Why waiting for a checkpoint ended without one.
pub(crate) enum NoCheckpoint {
    /// Writing one failed.
    Failed,
    /// The store was closed.
    Stopped,
}

/// Connects the callers that request a checkpoint with the thread that writes it.
#[derive(Default)]
pub(crate) struct CheckpointControl {
    state: Mutex<ControlState>,
    changed: Condvar,
    overloaded: AtomicBool,
    pub(crate) pace: SyncPace,
}

#[derive(Default)]
struct ControlState {
    signalled: bool,
    wants_sweep: bool,
    requested: u64,
    /// completed <= requested
    completed: u64,
    failed: bool,
    stopped: bool,
    checkpointed: Option<Position>,
}

impl CheckpointControl {
    pub(crate) fn new(pace: SyncPace) -> Self {
        Self { pace, ..Self::default() }
    }

    /// Under the lock, so that a request which comes meanwhile still hurries the checkpoint.
    pub(super) fn be_gentle_unless_awaited(&self) {
        let state = self.lock();
        if state.requested == state.completed && !state.stopped {
            self.pace.be_gentle();
        }
    }

    /// Wakes the checkpoint thread.
    pub(crate) fn signal(&self) {
        self.lock().signalled = true;
        self.changed.notify_all();
    }

    /// Asks for a checkpoint that includes everything published so far.
    pub(crate) fn request(&self) -> u64 {
        let mut state = self.lock();
        self.pace.hurry();
        state.requested += 1;
        state.signalled = true;
        self.changed.notify_all();
        state.requested
    }

    /// Asks for one turn of the sweep.
    pub(super) fn request_sweep(&self) {
        self.lock().wants_sweep = true;
        self.changed.notify_all();
    }

    pub(crate) fn wait(&self, ticket: u64) -> Result<(), NoCheckpoint> {
        let waits = |state: &mut ControlState| state.completed < ticket && !state.failed && !state.stopped;
        let mut state = self.lock();
        self.changed.wait_while(&mut state, waits);
        match (state.completed >= ticket, state.failed) {
            (true, _) => Ok(()),
            (false, true) => Err(NoCheckpoint::Failed),
            (false, false) => Err(NoCheckpoint::Stopped),
        }
    }

    /// For the checkpoint thread: waits for a signal, or until a checkpoint is `due`. Does not block without that time.
    /// A checkpoint comes before a sweep.
    pub(crate) fn next(&self, due: Option<Instant>) -> Signal {
        let mut state = self.lock();
        loop {
            if state.stopped {
                return Signal::Stop;
            }
            if state.signalled || due.is_some_and(|due| due <= Instant::now()) {
                state.signalled = false;
                return Signal::Checkpoint { ticket: state.requested };
            }
            if std::mem::take(&mut state.wants_sweep) {
                return Signal::Sweep;
            }

            let Some(due) = due else { return Signal::Nothing };
            self.changed.wait_until(&mut state, due);
        }
    }

    /// What was requested up to `ticket` is on disk.
    pub(crate) fn completed(&self, ticket: u64) {
        let mut state = self.lock();
        state.completed = state.completed.max(ticket);
        self.changed.notify_all();
    }

    pub(crate) fn failed(&self) {
        self.lock().failed = true;
        self.changed.notify_all();
    }

    pub(crate) fn stop(&self) {
        self.lock().stopped = true;
        self.pace.hurry();
        self.changed.notify_all();
    }

    pub(crate) fn is_stopped(&self) -> bool {
        self.lock().stopped
    }

    pub(crate) fn checkpointed(&self) -> Option<Position> {
        self.lock().checkpointed
    }

    /// Invariant: `checkpoint <= applied`, and neither goes back.
    pub(crate) fn set_checkpointed(&self, position: Option<Position>, applied: Option<Position>) {
        let mut state = self.lock();
        let before = state.checkpointed;
        assert!(
            before <= position && position <= applied,
            "the checkpoint moves from {before:?} to {position:?}, applied is {applied:?}"
        );
        state.checkpointed = position;
    }

    pub(crate) fn is_overloaded(&self) -> bool {
        self.overloaded.load(Ordering::Acquire)
    }

    pub(crate) fn set_overloaded(&self, overloaded: bool) {
        self.overloaded.store(overloaded, Ordering::Release);
    }

    fn lock(&self) -> MutexGuard<'_, ControlState> {
        self.state.lock()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const EARLIER: Option<Position> = Some(Position::new(1, 4));
    const LATER: Option<Position> = Some(Position::new(1, 5));

    #[test]
    fn a_checkpoint_takes_small_parts_only_while_nobody_waits_for_it() {
        let control = CheckpointControl::default();
        let hurried = control.pace.part_bytes();
        control.be_gentle_unless_awaited();
        assert!(control.pace.part_bytes() < hurried);

        control.request();
        control.be_gentle_unless_awaited();
        assert_eq!(control.pace.part_bytes(), hurried);
    }

    #[test]
    #[should_panic(expected = "the checkpoint moves from None")]
    fn a_checkpoint_of_what_is_not_applied_is_a_bug() {
        CheckpointControl::default().set_checkpointed(LATER, EARLIER);
    }

    #[test]
    #[should_panic(expected = "the checkpoint moves from Some")]
    fn a_checkpoint_that_goes_back_is_a_bug() {
        let control = CheckpointControl::default();
        control.set_checkpointed(LATER, LATER);
        control.set_checkpointed(EARLIER, LATER);
    }
}
