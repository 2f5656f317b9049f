//! The workers of one simulated process: each has its turn when its disk is ready again.

use std::io;
use std::sync::Arc;

use parking_lot::Mutex;
use tabularaft::internal::store::os::threads::{Running, Step, Threads, Worker};

use super::random::Random;

/// How long a piece of work takes, in milliseconds, unless the disk is slow.
const WORK_MS: u64 = 2;

/// The workers of one process.
#[derive(Clone)]
pub(super) struct SimThreads {
    state: Arc<Mutex<State>>,
}

struct State {
    random: Random,
    slots: Vec<Arc<Slot>>,
    /// Added to how long each piece of work takes.
    slow_ms: u64,
}

struct Slot {
    name: &'static str,
    inner: Mutex<Inner>,
}

struct Inner {
    stage: Stage,
    next_ms: u64,
}

enum Stage {
    Waiting(Box<dyn Worker>),
    /// In the middle of its turn.
    Working,
    Ended,
}

impl SimThreads {
    pub(super) fn new(random: Random) -> Self {
        Self { state: Arc::new(Mutex::new(State { random, slots: Vec::new(), slow_ms: 0 })) }
    }

    /// Makes each piece of work take `slow_ms` longer.
    pub(super) fn slow_down(&self, slow_ms: u64) {
        self.state.lock().slow_ms = slow_ms;
    }

    /// Gives each worker that is ready its turn.
    pub(super) fn step(&self, now_ms: u64) {
        let slots = self.state.lock().slots.clone();
        for slot in &slots {
            if slot.inner.lock().next_ms > now_ms {
                continue;
            }
            if slot.step() == Some(Step::Worked) {
                let state = &mut *self.state.lock();
                let takes = 1 + state.random.below(WORK_MS) + state.slow_ms;
                slot.inner.lock().next_ms = now_ms + takes;
            }
        }
        self.state.lock().slots.retain(|slot| !matches!(slot.inner.lock().stage, Stage::Ended));
    }

    /// Ends all workers where they are.
    pub(super) fn kill(&self) {
        for slot in std::mem::take(&mut self.state.lock().slots) {
            slot.inner.lock().stage = Stage::Ended;
        }
    }
}

impl Slot {
    /// `None`: it has ended, or is in the middle of its turn.
    fn step(&self) -> Option<Step> {
        let mut inner = self.inner.lock();
        let mut worker = match std::mem::replace(&mut inner.stage, Stage::Working) {
            Stage::Waiting(worker) => worker,
            other => {
                inner.stage = other;
                return None;
            }
        };
        // Nothing is locked while it works: it may ask whether it does.
        drop(inner);
        let step = worker.step(false);
        let mut inner = self.inner.lock();
        if matches!(inner.stage, Stage::Working) {
            inner.stage = if step == Step::Ended { Stage::Ended } else { Stage::Waiting(worker) };
        }
        Some(step)
    }
}

impl Threads for SimThreads {
    fn start(&self, name: &'static str, worker: Box<dyn Worker>) -> io::Result<Box<dyn Running>> {
        let inner = Mutex::new(Inner { stage: Stage::Waiting(worker), next_ms: 0 });
        let slot = Arc::new(Slot { name, inner });
        self.state.lock().slots.push(Arc::clone(&slot));
        Ok(Box::new(Handle(slot)))
    }
}

impl std::fmt::Debug for SimThreads {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let names: Vec<_> = self.state.lock().slots.iter().map(|slot| slot.name).collect();
        f.debug_struct("SimThreads").field("workers", &names).finish()
    }
}

struct Handle(Arc<Slot>);

impl Running for Handle {
    fn help(&self) {
        while self.0.step() == Some(Step::Worked) {}
    }

    fn join(&self) {
        self.help();
    }

    fn is_current(&self) -> bool {
        matches!(self.0.inner.lock().stage, Stage::Working)
    }

    fn may_be_stood_in_for(&self) -> bool {
        false
    }
}
