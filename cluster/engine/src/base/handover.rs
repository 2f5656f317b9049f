//! Tasks that hand over to each other on one thread; see decision 0041.
//!
//! A write passes through five tasks. tokio wakes another thread when a task wakes two others, or after three hand-overs in a row,
//! and that takes longer than the work. A [`chained`] task that is woken during the *turn* of another one is polled next by the
//! same thread. Woken from anywhere else, it runs in its own tokio task, its *home*, and begins a turn there. So two chained tasks
//! can still run at the same time, and one that may block first waits until it is [`alone`]. A task may also have a
//! [`TurnThread`], which begins its turns in place of its home.

use std::cell::RefCell;
use std::collections::VecDeque;
use std::future::poll_fn;
use std::panic::{AssertUnwindSafe, resume_unwind};
use std::sync::Arc;
use std::sync::atomic::{AtomicU8, Ordering};
use std::task::{Context, Wake, Waker};

use futures::channel::oneshot;
use futures::future::{BoxFuture, pending};
use futures::stream::FuturesUnordered;
use futures::task::AtomicWaker;
use futures::{FutureExt, StreamExt};
use parking_lot::Mutex;
use tokio::sync::mpsc;

use crate::base::runtime;

/// After this many polls a turn sends the tasks that still wait to their homes, so that it does not starve other work.
const POLLS_MAX: usize = 32;

/// The state of a task is these bits. One that is woken and not running is in the queue of a thread, or its home has been woken.
const IDLE: u8 = 0;
const WOKEN: u8 = 1;
const RUNNING: u8 = 2;

thread_local! {
    static QUEUE: RefCell<ThreadQueue> = const {
        RefCell::new(ThreadQueue { turn: None, resume: Resume::Later, next: VecDeque::new(), later: VecDeque::new(), last: VecDeque::new() })
    };
}

/// Where the task runs that is polled now.
#[derive(Clone, Copy, PartialEq)]
enum Host {
    /// Its home, in which no other has been polled.
    Home,
    /// A home in which others were polled.
    Shared,
    /// A [`TurnThread`], which runs no task of tokio.
    TurnThread,
}

/// Where the task that is polled now continues if it is woken meanwhile.
#[derive(Clone, Copy)]
enum Resume {
    Later,
    Last,
    AtHome,
}

struct ThreadQueue {
    /// `None` outside of a turn.
    turn: Option<Host>,
    resume: Resume,
    next: VecDeque<Arc<Chained>>,
    /// Tasks that were woken while they ran. They run after `next`.
    later: VecDeque<Arc<Chained>>,
    /// Tasks that are about to block. They run after `later`.
    last: VecDeque<Arc<Chained>>,
}

/// A thread outside of tokio's scheduler that runs turns.
pub(super) trait TurnThread: Send + Sync {
    /// Queues a woken task. False: the task has to be woken at home.
    fn takes(&self, task: &Arc<Chained>) -> bool;
}

pub(super) struct Chained {
    state: AtomicU8,
    home: AtomicWaker,
    thread: Option<Arc<dyn TurnThread>>,
    /// `None` once it has ended, or its home is gone.
    future: Mutex<Option<(BoxFuture<'static, ()>, Waker)>>,
}

/// The same future, to be spawned. Its output, its panic and its abortion work as those of any task.
pub(crate) fn chained<F: Future<Output: Send> + Send + 'static>(
    future: F,
) -> impl Future<Output = F::Output> {
    chained_on(None, Box::pin(future))
}

/// As [`chained`]. A wake from outside of a turn is offered to the thread first.
pub(super) async fn chained_on<T: Send + 'static>(
    thread: Option<Arc<dyn TurnThread>>,
    future: BoxFuture<'static, T>,
) -> T {
    let (done, mut outcome) = oneshot::channel();
    let future = async move { drop(done.send(AssertUnwindSafe(future).catch_unwind().await)) };
    let task = Home(Arc::new(Chained {
        state: WOKEN.into(),
        home: AtomicWaker::new(),
        thread,
        future: Mutex::new(None),
    }));
    *task.0.future.lock() = Some((future.boxed(), Arc::clone(&task.0).into()));
    let outcome = poll_fn(|context| {
        task.0.home.register(context.waker());
        turn(|| task.0.poll());
        outcome.poll_unpin(context)
    });
    outcome
        .await
        .expect("the future is dropped only after this one")
        .unwrap_or_else(|panic| resume_unwind(panic))
}

/// Runs `first`, and then the chained tasks that it has woken, in this thread.
fn turn<T>(first: impl FnOnce() -> T) -> T {
    if QUEUE.with_borrow(|queue| queue.turn.is_some()) {
        return first();
    }
    QUEUE.with_borrow_mut(|queue| queue.turn = Some(Host::Home));
    let _end = SendsHome;
    let output = first();
    QUEUE.with_borrow_mut(|queue| queue.turn = Some(Host::Shared));
    std::iter::from_fn(waiting).take(POLLS_MAX).for_each(|task| task.poll());
    output
}

/// Runs a turn of these tasks in a [`TurnThread`]. The tasks that still wait after the turn are left in `woken`.
pub(super) fn turn_of(woken: &mut Vec<Arc<Chained>>) {
    QUEUE.with_borrow_mut(|queue| {
        queue.turn = Some(Host::TurnThread);
        queue.next.extend(woken.drain(..));
    });
    let _end = SendsHome;

    std::iter::from_fn(waiting).take(POLLS_MAX).for_each(|task| task.poll());
    woken.extend(std::iter::from_fn(waiting));
}

/// Lets the tasks run first that were woken in this turn.
pub(crate) async fn after_others() {
    while QUEUE.with_borrow(|queue| !queue.next.is_empty()) {
        runtime::poll_again().await;
    }
}

/// Waits until no task would be held up if this one blocks, except those that wait here too.
///
/// tokio keeps the task that a thread has woken last where no other thread can take it. So this one leaves a shared home: the
/// waking of its own home moves that task out.
pub(crate) async fn alone() {
    let elsewhere = |queue: &mut ThreadQueue| {
        queue.resume = match queue.turn {
            _ if !queue.next.is_empty() || !queue.later.is_empty() => Resume::Last,
            Some(Host::Shared) => Resume::AtHome,
            _ => return false,
        };
        true
    };
    while QUEUE.with_borrow_mut(elsewhere) {
        runtime::poll_again().await;
    }
}

/// Runs a future for each item, all in this task, until the channel is closed. Spawning them would wake another thread.
pub(crate) async fn for_each_concurrent<T, F: Future<Output = ()>>(
    mut items: mpsc::Receiver<T>,
    start: impl Fn(T) -> F,
) {
    // The set wakes its task again after it has polled all its futures. One that is never woken prevents that.
    let mut running = FuturesUnordered::from_iter([pending().left_future()]);
    loop {
        tokio::select! {
            // Both arms are cancel-safe: stream next and a channel receive.
            biased;
            _ = running.next() => {}
            item = items.recv() => match item {
                Some(item) => running.push(start(item).right_future()),
                None => return,
            },
        }
    }
}

fn waiting() -> Option<Arc<Chained>> {
    QUEUE.with_borrow_mut(|queue| {
        [&mut queue.next, &mut queue.later, &mut queue.last].into_iter().find_map(VecDeque::pop_front)
    })
}

impl Chained {
    /// Polls the future if it was woken, and no other thread has taken it meanwhile.
    fn poll(self: &Arc<Self>) {
        if !self.changes(WOKEN, RUNNING) {
            return;
        }
        let mut running = self.future.lock();
        let Some((future, waker)) = running.as_mut() else { return };
        let polled = future.poll_unpin(&mut Context::from_waker(waker));
        let resume = QUEUE.with_borrow_mut(|queue| std::mem::replace(&mut queue.resume, Resume::Later));
        if polled.is_ready() {
            *running = None;
            return;
        }
        drop(running);
        if !self.changes(RUNNING, IDLE) {
            self.state.swap(WOKEN, Ordering::AcqRel);
            match resume {
                Resume::Later => QUEUE.with_borrow_mut(|queue| queue.later.push_back(Arc::clone(self))),
                Resume::Last => QUEUE.with_borrow_mut(|queue| queue.last.push_back(Arc::clone(self))),
                Resume::AtHome => self.home.wake(),
            }
        }
    }

    pub(super) fn wake_home(&self) {
        self.home.wake();
    }

    fn changes(&self, from: u8, to: u8) -> bool {
        self.state.compare_exchange(from, to, Ordering::AcqRel, Ordering::Acquire).is_ok()
    }
}

impl Wake for Chained {
    fn wake(self: Arc<Self>) {
        // Always a write, so that the next poll sees what the waking thread has done before.
        if self.state.fetch_or(WOKEN, Ordering::AcqRel) != IDLE {
            return;
        }
        // Wakers are also called by the destructors of a thread that ends.
        if QUEUE.try_with(|queue| queue.borrow().turn.is_some()) == Ok(true) {
            QUEUE.with_borrow_mut(|queue| queue.next.push_back(self));
        } else if !self.thread.as_ref().is_some_and(|thread| thread.takes(&self)) {
            self.home.wake();
        }
    }
}

/// Drops the future with its home, once no other thread polls it.
struct Home(Arc<Chained>);

impl Drop for Home {
    fn drop(&mut self) {
        let future = self.0.future.lock().take();
        drop(future);
    }
}

struct SendsHome;

impl Drop for SendsHome {
    fn drop(&mut self) {
        QUEUE.with_borrow_mut(|queue| queue.turn = None);
        std::iter::from_fn(waiting).for_each(|task| task.home.wake());
    }
}

#[cfg(test)]
mod tests {
    use std::thread::{self, ThreadId};

    use super::*;
    use crate::base::executor::Executor;

    /// A chained task that answers each message with its thread, once it waits for the next one.
    async fn echo() -> (mpsc::Sender<()>, mpsc::Receiver<ThreadId>) {
        let ((ask, mut asked), (answer, mut answers)) = (mpsc::channel(1), mpsc::channel(1));
        Executor::default().spawn(chained(async move {
            while answer.send(thread::current().id()).await.is_ok() && asked.recv().await.is_some() {}
        }));
        answers.recv().await.unwrap();
        (ask, answers)
    }

    #[tokio::test]
    async fn a_task_that_is_woken_in_a_turn_runs_in_that_thread_and_otherwise_at_home() {
        let (ask, mut answers) = echo().await;
        let in_thread = |work: &(dyn Fn() + Sync)| {
            thread::scope(|scope| scope.spawn(|| (work(), thread::current().id()).1).join().unwrap())
        };
        let other = in_thread(&|| turn(|| ask.try_send(()).unwrap()));
        assert_eq!(answers.try_recv(), Ok(other));
        in_thread(&|| ask.try_send(()).unwrap());
        assert_eq!(answers.recv().await, Some(thread::current().id()));
    }

    #[tokio::test]
    async fn a_task_that_waits_for_the_others_continues_after_them() {
        let (ask, mut answers) = echo().await;
        let asking = chained(async move {
            ask.try_send(()).unwrap();
            assert!(answers.try_recv().is_err());
            after_others().await;
            answers.try_recv().is_ok()
        });
        assert!(Executor::default().spawn(asking).await.unwrap());
    }

    #[tokio::test]
    async fn a_task_that_yields_in_a_turn_continues_before_another_blocks() {
        let ((start, started), (wake, woken)) = (oneshot::channel(), oneshot::channel());
        let (beat, beats) = std::sync::mpsc::sync_channel(1);
        Executor::default().spawn(chained(async move {
            started.await.unwrap();
            wake.send(()).unwrap();
            after_others().await;
            beat.send(()).unwrap();
        }));
        let blocking = Executor::default().spawn(chained(async move {
            woken.await.unwrap();
            alone().await;
            beats.recv_timeout(runtime::ms(20_000))
        }));
        tokio::task::yield_now().await;
        runtime::blocking(|| turn(|| start.send(()))).await.unwrap().unwrap();
        blocking.await.unwrap().unwrap();
    }

    #[tokio::test]
    async fn tasks_that_wake_each_other_without_end_let_the_runtime_continue() {
        let (ask, mut answers) = echo().await;
        let endless = async move { while ask.send(()).await.is_ok() && answers.recv().await.is_some() {} };
        let endless = Executor::default().spawn(tokio::task::unconstrained(chained(endless)));
        runtime::sleep(runtime::ms(1)).await;
        endless.abort();
        assert!(endless.await.unwrap_err().is_cancelled());
    }

    #[tokio::test]
    async fn concurrent_futures_do_not_wait_for_each_other_nor_wake_their_task_while_they_wait() {
        let ((items, received), polls) = (mpsc::channel(2), Arc::new(AtomicU8::new(0)));
        let mut running = Box::pin(for_each_concurrent(received, |item: BoxFuture<'static, ()>| item));
        let counted = Arc::clone(&polls);
        Executor::default().spawn(chained(poll_fn(move |context| {
            counted.fetch_add(1, Ordering::Relaxed);
            running.poll_unpin(context)
        })));
        tokio::task::yield_now().await;
        let (before, (done, is_done)) = (polls.load(Ordering::Relaxed), oneshot::channel());
        turn(|| items.try_send(pending().boxed())).unwrap();
        turn(|| items.try_send(async { done.send(()).unwrap() }.boxed())).unwrap();
        assert_eq!((is_done.now_or_never(), polls.load(Ordering::Relaxed) - before), (Some(Ok(())), 2));
    }

    #[tokio::test]
    async fn a_panic_ends_its_own_task_and_not_the_one_whose_turn_it_is() {
        let (wake, woken) = oneshot::channel();
        let faulty = Executor::default().spawn(chained(woken.map(|_| panic!("on purpose"))));
        tokio::task::yield_now().await;
        turn(|| wake.send(())).unwrap();
        assert!(faulty.await.unwrap_err().is_panic());
    }

    #[tokio::test]
    async fn an_aborted_task_is_dropped_although_its_waker_is_kept() {
        let (kept, waits) = oneshot::channel::<()>();
        let task = Executor::default().spawn(chained(waits));
        tokio::task::yield_now().await;
        task.abort();
        assert!(task.await.unwrap_err().is_cancelled() && kept.is_canceled());
    }

    #[tokio::test(flavor = "multi_thread", worker_threads = 2)]
    async fn no_wake_is_lost_between_threads() {
        let (count, mut counted) = mpsc::channel(1);
        let counting = Executor::default().spawn(chained(async move {
            let mut total = 0;
            while counted.recv().await.is_some() {
                total += 1;
            }
            total
        }));
        for _ in 0..4 {
            let count = count.clone();
            Executor::default().spawn(chained(async move {
                for _ in 0..5_000 {
                    count.send(()).await.unwrap();
                }
            }));
        }
        drop(count);
        assert_eq!(counting.await.unwrap(), 20_000);
    }
}
