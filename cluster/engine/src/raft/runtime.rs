//! The async runtime for openraft: tokio, with the sources of `runtime`.

use std::cell::Cell;
use std::convert::Infallible;
use std::future::Future;
use std::panic::{AssertUnwindSafe, resume_unwind};
use std::time::Duration;

use futures::FutureExt;
use futures::channel::oneshot;
use futures::future::{BoxFuture, Either, Ready, ready};
use openraft::{AsyncRuntime, OptionalSend};
use openraft_rt_tokio::TokioRuntime;

use super::log_filter::LogFilter;
use crate::base::{handover, runtime};

/// As [`TokioRuntime`], but randomness and blocking work come from sources that a simulation owns.
#[derive(Debug)]
pub(crate) struct RaftRuntime(TokioRuntime);

/// Why a task has no output.
#[derive(Debug, thiserror::Error)]
pub(crate) enum JoinError {
    #[error("the task has panicked")]
    Panicked,
    #[error("the task's runtime has stopped")]
    Dropped,
}

impl AsyncRuntime for RaftRuntime {
    type JoinError = JoinError;
    type JoinHandle<T: OptionalSend + 'static> = BoxFuture<'static, Result<T, JoinError>>;
    type Sleep = Either<<TokioRuntime as AsyncRuntime>::Sleep, Ready<()>>;
    type Instant = <TokioRuntime as AsyncRuntime>::Instant;
    type TimeoutError = <TokioRuntime as AsyncRuntime>::TimeoutError;
    type Timeout<R, T: Future<Output = R> + OptionalSend> = <TokioRuntime as AsyncRuntime>::Timeout<R, T>;
    type ThreadLocalRng = RaftRng;
    type Mpsc = <TokioRuntime as AsyncRuntime>::Mpsc;
    type Watch = super::watch::PlainWatch;
    type Oneshot = <TokioRuntime as AsyncRuntime>::Oneshot;
    type Mutex<T: OptionalSend + 'static> = <TokioRuntime as AsyncRuntime>::Mutex<T>;

    fn spawn<T>(future: T) -> Self::JoinHandle<T::Output>
    where
        T: Future + OptionalSend + 'static,
        T::Output: OptionalSend + 'static,
    {
        // openraft panics if the first caller that waits for its stopped core is cancelled. So the handle is ready in the poll that
        // ends the future, while tokio's handle of a chained task is ready only later.
        let (done, outcome) = oneshot::channel();
        let future = AssertUnwindSafe(future).catch_unwind().map(|outcome| match outcome {
            Ok(output) => drop(done.send(Ok(output))),
            Err(panic) => {
                drop(done.send(Err(JoinError::Panicked)));
                resume_unwind(panic)
            }
        });
        spawn_chained(Box::pin(future));
        outcome.map(|outcome| outcome.unwrap_or(Err(JoinError::Dropped))).boxed()
    }

    fn sleep(duration: Duration) -> Self::Sleep {
        Either::Left(TokioRuntime::sleep(duration))
    }

    fn sleep_until(deadline: Self::Instant) -> Self::Sleep {
        // openraft holds back the news of a finished write for up to a microsecond, which tokio would round up to a millisecond.
        let is_due = deadline <= <Self::Instant as openraft::Instant>::now() + Duration::from_micros(1);
        if is_due && !is_spinning(deadline) {
            Either::Right(ready(()))
        } else {
            Either::Left(TokioRuntime::sleep_until(deadline))
        }
    }

    fn timeout<R, F: Future<Output = R> + OptionalSend>(
        duration: Duration,
        future: F,
    ) -> Self::Timeout<R, F> {
        TokioRuntime::timeout(duration, future)
    }

    fn timeout_at<R, F: Future<Output = R> + OptionalSend>(
        deadline: Self::Instant,
        future: F,
    ) -> Self::Timeout<R, F> {
        TokioRuntime::timeout_at(deadline, future)
    }

    fn is_panic(join_error: &Self::JoinError) -> bool {
        matches!(join_error, JoinError::Panicked)
    }

    fn thread_rng() -> RaftRng {
        RaftRng
    }

    fn new(threads: usize) -> Self {
        Self(TokioRuntime::new(threads))
    }

    fn block_on<F, T>(&mut self, future: F) -> T
    where
        F: Future<Output = T>,
    {
        self.0.block_on(future)
    }

    fn spawn_blocking<F, T>(work: F) -> impl Future<Output = Result<T, std::io::Error>> + Send
    where
        F: FnOnce() -> T + Send + 'static,
        T: Send + 'static,
    {
        let working = runtime::blocking(work);
        async { working.await.map_err(std::io::Error::other) }
    }
}

/// openraft gives no context here. It spawns from the start of Raft and from its own tasks, so on the node's runtime.
/// openraft's tasks log to the subscriber of the task that starts them.
fn spawn_chained(task: BoxFuture<'static, ()>) {
    TokioRuntime::spawn(handover::chained(LogFilter::of_this_task().around(task)));
}

/// Draws from the crate's one source of randomness.
pub(crate) struct RaftRng;

impl rand::TryRng for RaftRng {
    type Error = Infallible;

    fn try_next_u32(&mut self) -> Result<u32, Infallible> {
        Ok((runtime::random_u64() >> 32) as u32)
    }

    fn try_next_u64(&mut self) -> Result<u64, Infallible> {
        Ok(runtime::random_u64())
    }

    fn try_fill_bytes(&mut self, bytes: &mut [u8]) -> Result<(), Infallible> {
        for chunk in bytes.chunks_mut(8) {
            let random = runtime::random_u64().to_le_bytes();
            chunk.iter_mut().zip(random).for_each(|(byte, random)| *byte = random);
        }
        Ok(())
    }
}

type RaftInstant = <RaftRuntime as AsyncRuntime>::Instant;

/// Whether this thread keeps asking for the same deadline. A paused clock, as in a simulation, advances only when all
/// tasks sleep, so a timer that is woken early and set again would never reach it.
fn is_spinning(deadline: RaftInstant) -> bool {
    const REPEATS_MAX: u32 = 1_000;
    thread_local! {
        static LAST: Cell<Option<(RaftInstant, u32)>> = const { Cell::new(None) };
    }
    let repeats = LAST.get().filter(|(last, _)| *last == deadline).map_or(0, |(_, repeats)| repeats + 1);
    LAST.set(Some((deadline, repeats)));
    repeats > REPEATS_MAX
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_runtime_keeps_the_contract_of_openraft() {
        openraft::rt::testing::Suite::<RaftRuntime>::test_all();
    }

    #[tokio::test]
    async fn a_task_that_has_ended_in_another_task_is_joined_without_waiting() {
        let ((end, ended), (fail, failed)) = (oneshot::channel(), oneshot::channel::<()>());
        let (task, faulty) =
            (RaftRuntime::spawn(ended), RaftRuntime::spawn(failed.map(|_| panic!("on purpose"))));
        tokio::task::yield_now().await;
        handover::chained(async { (end.send(7), drop(fail)) }).await.0.unwrap();
        assert_eq!(task.now_or_never().unwrap().unwrap(), Ok(7));
        assert!(RaftRuntime::is_panic(&faulty.now_or_never().unwrap().unwrap_err()));
    }

    #[tokio::test(start_paused = true)]
    async fn a_timer_reaches_a_near_deadline_on_a_paused_clock() {
        let now = <super::RaftInstant as openraft::Instant>::now;
        let deadline = now() + Duration::from_nanos(500);
        for _ in 0..10_000 {
            RaftRuntime::sleep_until(deadline).await;
        }
        assert!(now() >= deadline);
    }
}
