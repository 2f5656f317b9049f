//! Tells long work from work that hangs: long work completes steps, which another thread can count.
//!
//! The steps lie deep in scans and in the database's I/O, which ordinary reads use too. So a step counts only on a
//! thread that is inside [`Activity::during`], and no reader writes to shared memory.

use std::cell::RefCell;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};

thread_local! {
    static CURRENT: RefCell<Option<Arc<Activity>>> = const { RefCell::new(None) };
}

/// One kind of work, which one thread at a time does.
#[derive(Debug, Default)]
pub struct Activity {
    steps: AtomicU64,
    is_running: AtomicBool,
}

impl Activity {
    /// Runs `work` on this thread. Its beginning, and each [`note_step`] inside of it, count as steps.
    pub fn during<T>(self: &Arc<Self>, work: impl FnOnce() -> T) -> T {
        self.step();
        self.is_running.store(true, Ordering::Relaxed);
        let _entered = Entered { activity: self, outer: CURRENT.replace(Some(Arc::clone(self))) };

        work()
    }

    /// How many steps are completed.
    pub fn steps(&self) -> u64 {
        self.steps.load(Ordering::Relaxed)
    }

    /// Whether a thread is inside [`Activity::during`].
    pub fn is_running(&self) -> bool {
        self.is_running.load(Ordering::Relaxed)
    }

    fn step(&self) {
        self.steps.store(self.steps().wrapping_add(1), Ordering::Relaxed);
    }
}

/// Counts a step for the activity of this thread, if the thread has one.
pub fn note_step() {
    // A thread that ends may still drop something that closes a file.
    let _ = CURRENT.try_with(|current| current.borrow().as_deref().map(Activity::step));
}

/// Ends an activity, also after a panic.
struct Entered<'a> {
    activity: &'a Activity,
    outer: Option<Arc<Activity>>,
}

impl Drop for Entered<'_> {
    fn drop(&mut self) {
        CURRENT.set(self.outer.take());
        self.activity.is_running.store(false, Ordering::Relaxed);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_steps_of_the_working_thread_count() {
        let activity = Arc::new(Activity::default());
        activity.during(|| {
            note_step();
            std::thread::spawn(note_step).join().unwrap();
            assert!(activity.is_running());
        });
        note_step();

        assert_eq!(activity.steps(), 2);
        assert!(!activity.is_running());
    }
}
