//! The thread that frees large structures, so that the writer does not.

use crossbeam::channel::{Receiver, Sender, TryRecvError, bounded};

use crate::os::threads::{Running, Step, Threads, Worker};

/// How many structures may wait to be freed. At the limit, the thread that releases one frees it.
const WAITING_MAX: usize = 256;

/// Any structure that is no longer needed.
pub(crate) type Garbage = Box<dyn Send>;

/// The handle to the thread.
pub(crate) struct DropThread {
    /// `None` ends the thread.
    sender: Sender<Option<Garbage>>,
}

/// What the thread does.
struct Dropping {
    receiver: Receiver<Option<Garbage>>,
}

impl DropThread {
    pub(crate) fn start(threads: &dyn Threads) -> std::io::Result<(Self, Box<dyn Running>)> {
        let (sender, receiver) = bounded(WAITING_MAX);
        let running = threads.start("tabularaft-drop", Box::new(Dropping { receiver }))?;
        Ok((Self { sender }, running))
    }

    pub(crate) fn take(&self, garbage: Garbage) {
        if let Err(refused) = self.sender.try_send(Some(garbage)) {
            drop(refused);
        }
    }

    pub(crate) fn stop(&self, running: &dyn Running) {
        // A full channel is only waited for while the thread frees what is in it.
        running.help();
        let _ = self.sender.send(None);
    }
}

impl Worker for Dropping {
    fn step(&mut self, waits: bool) -> Step {
        let received = if waits {
            self.receiver.recv().map_err(|_| TryRecvError::Disconnected)
        } else {
            self.receiver.try_recv()
        };
        match received {
            Ok(None) | Err(TryRecvError::Disconnected) => Step::Ended,
            Err(TryRecvError::Empty) => Step::Idle,
            Ok(Some(garbage)) => {
                drop(garbage);
                Step::Worked
            }
        }
    }
}
