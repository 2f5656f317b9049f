//! The thread that begins the writes of the application's callers; see decision 0041.
//!
//! A task that is woken from outside of a tokio runtime wakes one worker, and that worker wakes a second one. With many callers both
//! workers then take turns, and pass the node's data between their caches. So the chained tasks that callers wake begin their
//! turns here. A turn may block, and the thread is then [relieved](WriteThread::relieve) by the workers.

use std::sync::Arc;

use parking_lot::{Condvar, Mutex, MutexGuard};
use tokio::runtime::{Handle, Id};

use crate::base::handover::{self, Chained, TurnThread};

pub(super) struct WriteThread {
    /// The runtime of the tasks' homes, which serves their sockets and timers. A handle would keep the runtime's files
    /// open after the node has stopped.
    runtime: Id,
    queue: Mutex<Queue>,
    has_changed: Condvar,
}

#[derive(Default)]
struct Queue {
    /// Invariant: empty while the thread takes no tasks.
    woken: Vec<Arc<Chained>>,
    state: State,
}

#[derive(Default, Clone, Copy, PartialEq)]
enum State {
    #[default]
    Waits,
    InTurn,
    /// The thread takes no tasks until its turn is over.
    Relieved,
    Ended,
}

impl WriteThread {
    pub(super) fn new(runtime: &Handle) -> Self {
        Self { runtime: runtime.id(), queue: Mutex::default(), has_changed: Condvar::new() }
    }

    /// Runs turns in the calling thread until [`WriteThread::end`]. `order_relief` must have [`WriteThread::relieve`] called
    /// a moment later.
    pub(super) fn run(&self, runtime: &Handle, order_relief: impl Fn()) {
        let mut running = Running { thread: self, woken: Vec::new() };
        while self.begin_turn(&mut running.woken) {
            // As in a task of tokio, the turn gets a budget: no channel that is always ready can prolong the turn.
            runtime.block_on(async {
                // After the state has changed, so that a relief which is already under way finds this turn.
                order_relief();
                handover::turn_of(&mut running.woken);
            });
        }
    }

    /// Adds the queued tasks to `woken`, and waits until there is a task. False: the thread is to end.
    fn begin_turn(&self, woken: &mut Vec<Arc<Chained>>) -> bool {
        let mut queue = self.queue.lock();
        while queue.state != State::Ended {
            woken.append(&mut queue.woken);
            if !woken.is_empty() {
                queue.state = State::InTurn;
                return true;
            }

            queue.state = State::Waits;
            self.has_changed.wait(&mut queue);
        }
        false
    }

    /// Leaves the tasks to their homes until the present turn is over, if there is a turn.
    pub(super) fn relieve(&self) {
        let mut queue = self.queue.lock();
        if queue.state == State::InTurn {
            queue.state = State::Relieved;
            Self::send_home(queue);
        }
    }

    pub(super) fn end(&self) {
        let mut queue = self.queue.lock();
        queue.state = State::Ended;
        Self::send_home(queue);
        self.has_changed.notify_one();
    }

    fn send_home(mut queue: MutexGuard<'_, Queue>) {
        let woken = std::mem::take(&mut queue.woken);
        drop(queue);
        woken.iter().for_each(|task| task.wake_home());
    }
}

/// Leaves all tasks to their homes when the thread ends, also by a panic.
struct Running<'t> {
    thread: &'t WriteThread,
    /// The tasks of the next turn.
    woken: Vec<Arc<Chained>>,
}

impl Drop for Running<'_> {
    fn drop(&mut self) {
        self.thread.end();
        self.woken.iter().for_each(|task| task.wake_home());
    }
}

impl TurnThread for WriteThread {
    fn takes(&self, task: &Arc<Chained>) -> bool {
        // A worker of the node runs the task next, and wakes no thread for that.
        if Handle::try_current().is_ok_and(|current| current.id() == self.runtime) {
            return false;
        }

        let mut queue = self.queue.lock();
        if matches!(queue.state, State::Relieved | State::Ended) {
            return false;
        }
        queue.woken.push(Arc::clone(task));

        // The thread may run at once, and needs the lock.
        drop(queue);
        self.has_changed.notify_one();
        true
    }
}
