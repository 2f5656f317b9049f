//! Has other threads take over from a thread that may be in a long step.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use crate::base::debug::impl_debug;
use crate::base::executor::Executor;
use crate::base::runtime;
use crate::base::write_thread::WriteThread;

/// A step that takes longer than this has another thread beside it that serves sockets and timers.
const LONG_STEP: Duration = Duration::from_millis(20);

pub(super) struct Relief {
    is_ordered: AtomicBool,
    own: Executor,
    /// `None` if the node has no threads.
    pub(super) write_thread: Option<Arc<WriteThread>>,
}

impl_debug!(Relief);

impl Relief {
    pub(super) fn new(own: &Executor, write_thread: Option<Arc<WriteThread>>) -> Arc<Self> {
        Arc::new(Self { is_ordered: AtomicBool::new(false), own: own.clone(), write_thread })
    }

    /// The relief comes within [`LONG_STEP`].
    pub(super) fn order(self: &Arc<Self>) {
        if self.is_ordered.swap(true, Ordering::AcqRel) {
            return;
        }
        let relief = Arc::clone(self);
        runtime::blocking_unboxed(move || {
            std::thread::park_timeout(LONG_STEP);
            // First, so that a step which begins after this relief orders the next relief.
            relief.is_ordered.store(false, Ordering::Release);
            relief.write_thread.iter().for_each(|thread| thread.relieve());
            // Only one idle thread of tokio waits for sockets and timers. If that one is in the step, no other takes over
            // until it gets a task.
            relief.own.spawn_unboxed(async {});
        });
    }
}
