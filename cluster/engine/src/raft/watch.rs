//! Watch channels for openraft, which sends on a dozen of them for each entry. Most have no task that waits, and tokio's channel
//! locks eight lists of waiters to find that out.

use std::future::poll_fn;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::task::{Context, Poll, Waker};

use openraft::async_runtime::watch::{RecvError, SendError, Watch, WatchReceiver, WatchSender};
use parking_lot::{Mutex, RwLock, RwLockReadGuard};

pub(crate) struct PlainWatch;

pub(crate) struct Sender<T>(Arc<Channel<T>>);

pub(crate) struct Receiver<T> {
    channel: Arc<Channel<T>>,
    number: u64,
    seen: u64,
}

struct Channel<T> {
    value: RwLock<T>,
    /// Grows under the write lock of the value, and before the waiters are taken.
    version: AtomicU64,
    ends: Mutex<Ends>,
}

#[derive(Default)]
struct Ends {
    senders: usize,
    receivers: usize,
    last_number: u64,
    /// At most one for each receiver, by its number.
    waiters: Vec<(u64, Waker)>,
}

impl Watch for PlainWatch {
    type Sender<T: Send + Sync> = Sender<T>;
    type Receiver<T: Send + Sync> = Receiver<T>;
    type Ref<'a, T: Send + 'a> = RwLockReadGuard<'a, T>;

    fn channel<T: Send + Sync>(value: T) -> (Sender<T>, Receiver<T>) {
        let ends = Mutex::new(Ends { senders: 1, ..Ends::default() });
        let sender = Sender(Arc::new(Channel { value: value.into(), version: 0.into(), ends }));
        let receiver = sender.subscribe();
        (sender, receiver)
    }
}

impl<T> Channel<T> {
    fn receiver(self: &Arc<Self>, seen: u64) -> Receiver<T> {
        let mut ends = self.ends.lock();
        ends.receivers += 1;
        ends.last_number += 1;
        Receiver { channel: Arc::clone(self), number: ends.last_number, seen }
    }

    fn wake_all(&self) {
        let mut ends = self.ends.lock();
        // There is mostly one waiter. The list keeps its memory then, and the others need none.
        let Some(last) = ends.waiters.pop() else { return };
        let others: Vec<_> = ends.waiters.drain(..).collect();
        drop(ends);
        others.into_iter().chain([last]).for_each(|(_, waker)| waker.wake());
    }
}

impl<T: Send + Sync> WatchSender<PlainWatch, T> for Sender<T> {
    fn send(&self, value: T) -> Result<(), SendError<T>> {
        if self.0.ends.lock().receivers == 0 {
            return Err(SendError(value));
        }
        self.send_if_modified(|old| {
            *old = value;
            true
        });
        Ok(())
    }

    fn send_if_modified<F: FnOnce(&mut T) -> bool>(&self, modify: F) -> bool {
        let mut value = self.0.value.write();
        if !modify(&mut value) {
            return false;
        }
        self.0.version.fetch_add(1, Ordering::Release);
        drop(value);
        self.0.wake_all();
        true
    }

    fn borrow_watched(&self) -> RwLockReadGuard<'_, T> {
        self.0.value.read_recursive()
    }

    fn subscribe(&self) -> Receiver<T> {
        self.0.receiver(self.0.version.load(Ordering::Acquire))
    }
}

impl<T> Receiver<T> {
    fn poll_changed(&mut self, context: &Context<'_>) -> Poll<Result<(), RecvError>> {
        let mut ends = self.channel.ends.lock();
        let version = self.channel.version.load(Ordering::Acquire);
        if std::mem::replace(&mut self.seen, version) != version {
            return Poll::Ready(Ok(()));
        }
        if ends.senders == 0 {
            return Poll::Ready(Err(RecvError(())));
        }
        match ends.waiters.iter_mut().find(|(number, _)| *number == self.number) {
            Some((_, waker)) => waker.clone_from(context.waker()),
            None => ends.waiters.push((self.number, context.waker().clone())),
        }
        Poll::Pending
    }
}

impl<T: Send + Sync> WatchReceiver<PlainWatch, T> for Receiver<T> {
    async fn changed(&mut self) -> Result<(), RecvError> {
        poll_fn(|context| self.poll_changed(context)).await
    }

    fn borrow_watched(&self) -> RwLockReadGuard<'_, T> {
        self.channel.value.read_recursive()
    }

    fn borrow_and_update(&mut self) -> RwLockReadGuard<'_, T> {
        let value = self.channel.value.read_recursive();
        self.seen = self.channel.version.load(Ordering::Acquire);
        value
    }
}

impl<T> Clone for Sender<T> {
    fn clone(&self) -> Self {
        self.0.ends.lock().senders += 1;
        Self(Arc::clone(&self.0))
    }
}

impl<T> Clone for Receiver<T> {
    fn clone(&self) -> Self {
        self.channel.receiver(self.seen)
    }
}

impl<T> Drop for Sender<T> {
    fn drop(&mut self) {
        let mut ends = self.0.ends.lock();
        ends.senders -= 1;
        if ends.senders == 0 {
            drop(ends);
            self.0.wake_all();
        }
    }
}

impl<T> Drop for Receiver<T> {
    fn drop(&mut self) {
        let mut ends = self.channel.ends.lock();
        ends.receivers -= 1;
        let waiter = ends.waiters.iter().position(|(number, _)| *number == self.number);
        let waiter = waiter.map(|place| ends.waiters.swap_remove(place));
        // Dropping a waker may drop a task, and with it another end of this channel.
        drop(ends);
        drop(waiter);
    }
}
