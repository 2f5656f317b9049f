//! The interface to threads: the work that the store does in the background.
//!
//! In production each worker has a thread of its own. A simulation, which must run the same way each time, has no
//! threads: it runs the workers in turn.

use std::fmt;
use std::io;
use std::sync::mpsc::{SyncSender, sync_channel};
use std::thread::{self, JoinHandle, ThreadId};

use parking_lot::Mutex;

use crate::error::StoreError;

/// The result of a worker's step.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Step {
    /// It did a piece of its work; there may be more.
    Worked,
    /// There was nothing to do.
    Idle,
    /// It is done for good.
    Ended,
}

/// Work that is done piece by piece, in the order in which it comes.
pub trait Worker: Send + 'static {
    /// Does the next piece of the work. If there is none it waits for it, or, unless `waits`, returns [`Step::Idle`] at
    /// once.
    ///
    /// MUST NOT be called again after [`Step::Ended`].
    fn step(&mut self, waits: bool) -> Step;
}

/// Starts workers.
pub trait Threads: fmt::Debug + Send + Sync + 'static {
    /// Lets a worker work until it has ended.
    ///
    /// # Errors
    /// A thread cannot be started.
    fn start(&self, name: &'static str, worker: Box<dyn Worker>) -> io::Result<Box<dyn Running>>;
}

/// A worker that was started.
pub trait Running: Send + Sync + 'static {
    /// Called before a thread waits for the worker, in case the worker runs only when it is helped.
    fn help(&self);

    /// Waits until the worker has ended. Calling again does nothing, and so does a call out of the worker itself.
    fn join(&self);

    /// Whether the caller is the worker, in the middle of its step.
    fn is_current(&self) -> bool;

    /// Whether other threads may do its work while it is idle. False where the timing of the work matters, as in a
    /// simulation.
    fn may_be_stood_in_for(&self) -> bool {
        true
    }
}

/// Does two pieces of work in parallel, one of them in a thread of its own.
///
/// # Errors
/// A thread cannot be started, or the work in it has panicked.
pub(crate) fn both<A, B: Send + 'static>(
    threads: &dyn Threads,
    name: &'static str,
    here: impl FnOnce() -> A,
    there: impl FnOnce() -> B + Send + 'static,
) -> Result<(A, B), StoreError> {
    let (done, result) = sync_channel(1);
    let running = threads.start(name, Box::new(Once { work: Some(there), done }));
    let running = running.map_err(StoreError::from_io)?;
    let here = here();
    running.join();
    Ok((here, result.try_recv().map_err(|_| StoreError::Panicked)?))
}

/// Work that is done in one step.
struct Once<F, B> {
    work: Option<F>,
    done: SyncSender<B>,
}

impl<F: FnOnce() -> B + Send + 'static, B: Send + 'static> Worker for Once<F, B> {
    fn step(&mut self, _waits: bool) -> Step {
        if let Some(work) = self.work.take() {
            // The receiver is gone only if the other piece of work has panicked.
            let _ = self.done.try_send(work());
        }
        Step::Ended
    }
}

/// The threads of the operating system.
#[derive(Debug, Clone, Copy, Default)]
pub struct OsThreads;

struct OsThread {
    id: ThreadId,
    /// Taken by the thread that joins it.
    handle: Mutex<Option<JoinHandle<()>>>,
}

impl Threads for OsThreads {
    fn start(&self, name: &'static str, mut worker: Box<dyn Worker>) -> io::Result<Box<dyn Running>> {
        let work = move || while worker.step(true) != Step::Ended {};
        let handle = thread::Builder::new().name(name.to_owned()).spawn(work)?;
        Ok(Box::new(OsThread { id: handle.thread().id(), handle: Mutex::new(Some(handle)) }))
    }
}

impl Running for OsThread {
    fn help(&self) {}

    fn join(&self) {
        if self.is_current() {
            return;
        }
        let mut handle = self.handle.lock();
        if handle.take().is_some_and(|handle| handle.join().is_err()) {
            tracing::error!("a thread of the store panicked");
        }
    }

    fn is_current(&self) -> bool {
        self.id == thread::current().id()
    }
}

#[cfg(test)]
mod tests {
    use std::sync::mpsc::Receiver;

    use super::*;

    struct Countdown {
        left: u32,
        go: Receiver<()>,
    }

    impl Worker for Countdown {
        fn step(&mut self, waits: bool) -> Step {
            let came = if waits { self.go.recv().is_ok() } else { self.go.try_recv().is_ok() };
            if !came {
                return Step::Idle;
            }
            self.left -= 1;
            if self.left == 0 { Step::Ended } else { Step::Worked }
        }
    }

    #[test]
    fn a_worker_with_a_thread_works_until_it_has_ended() {
        let (sender, go) = sync_channel(2);
        let running = OsThreads.start("countdown", Box::new(Countdown { left: 2, go })).unwrap();
        assert!(!running.is_current());
        sender.send(()).unwrap();
        sender.send(()).unwrap();
        running.join();
        running.join();
        assert!(sender.send(()).is_err(), "the worker is gone");
    }

    #[test]
    fn both_pieces_of_work_are_done_and_a_panic_in_the_thread_is_reported() {
        assert_eq!(both(&OsThreads, "other", || 1, || "two").unwrap(), (1, "two"));
        let panicked: Result<(i32, ()), _> = both(&OsThreads, "other", || 1, || panic!("on purpose"));
        assert!(matches!(panicked, Err(StoreError::Panicked)), "{panicked:?}");
    }
}
