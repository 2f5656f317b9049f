//! The only source of time and randomness, so that a simulation can own both.
//!
//! Time is tokio's: a simulation pauses its clock. Randomness, the time of day and threads for blocking work are taken
//! from the [simulation] on this thread, if there is one.
#![expect(clippy::disallowed_methods, reason = "this is the source that the lint protects")]

use std::future::{Future, poll_fn};
use std::pin::Pin;
use std::task::Poll;
use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};

use futures::FutureExt;
use futures::future::BoxFuture;
use sync_wrapper::SyncFuture;
use tokio::task::JoinHandle;

use crate::base::host::Host;
use crate::base::simulation::{self, Mutation};
use crate::base::task::{AnyOutput, Task};

/// A future that is compiled in this crate, and not again in each that awaits it; see decision 0030.
pub type Boxed<'a, T> = Pin<Box<dyn Future<Output = T> + Send + Sync + 'a>>;

/// Boxes a future, so that its code is compiled here and not in each module and crate that awaits it. The result is `Sync`,
/// whatever the future holds.
#[inline(never)]
pub fn boxed<'a, T>(future: impl Future<Output = T> + Send + 'a) -> Boxed<'a, T> {
    Box::pin(SyncFuture::new(future))
}

/// Monotonic time.
pub fn now() -> Instant {
    tokio::time::Instant::now().into_std()
}

/// Whether the clock of the current runtime stands still, as in a simulation.
pub(crate) fn is_paused() -> bool {
    let (before, real) = (now(), Instant::now());
    while Instant::now() == real {}
    now() == before
}

/// Milliseconds since 1970, for reports, the schedules of jobs and `#[expires]`. The age of records does not depend on
/// it: see `engine::replica::cluster_time`.
pub fn unix_ms() -> u64 {
    unix_time().as_millis() as u64
}

/// As [`unix_ms`], as exactly as the clock has it.
pub fn unix_time() -> Duration {
    let since_1970 = || SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
    simulation::unix_ms().map_or_else(since_1970, ms)
}

pub fn ms(ms: u64) -> Duration {
    Duration::from_millis(ms)
}

/// The deadline for a timeout of the application. The clock cannot add every duration.
pub fn after(timeout: Duration) -> Instant {
    now() + timeout.min(Duration::from_secs(30 * 365 * 86_400))
}

/// Runs `work` until `stop` resolves, which is polled first; `None` then.
pub async fn unless<F: Future>(stop: impl Future, work: F) -> Option<F::Output> {
    tokio::select! {
        // The caller chooses futures that may be dropped.
        biased;
        _ = stop => None,
        done = work => Some(done),
    }
}

/// Takes out the first of the futures that is ready; waits for ever if there is none. `FuturesUnordered` would wake its task
/// once more after it has polled all. Cancel-safe.
pub async fn next_ready<T>(futures: &mut Vec<BoxFuture<'static, T>>) -> T {
    poll_fn(|context| {
        let ready =
            futures.iter_mut().enumerate().find_map(|(place, future)| match future.poll_unpin(context) {
                Poll::Ready(output) => Some((place, output)),
                Poll::Pending => None,
            });
        ready.map_or(Poll::Pending, |(place, output)| {
            drop(futures.remove(place));
            Poll::Ready(output)
        })
    })
    .await
}

/// Waits for this long, counted from the call.
pub fn sleep(duration: Duration) -> impl Future<Output = ()> {
    sleep_until(Some(after(duration)))
}

/// Waits until the instant; for ever without one.
pub async fn sleep_until(at: Option<Instant>) {
    let Some(at) = at else { return std::future::pending().await };
    let host = Host::for_timers();
    host.enter(|| tokio::time::sleep_until(at.into())).await;
}

/// Runs `future` for at most `limit`; `None` when time ran out.
pub async fn within<F: Future>(limit: Duration, future: F) -> Option<F::Output> {
    let host = Host::for_timers();
    host.enter(|| tokio::time::timeout(limit, future)).await.ok()
}

/// Runs `future` until `deadline`; `None` when time ran out.
pub async fn until<F: Future>(deadline: Instant, future: F) -> Option<F::Output> {
    let host = Host::for_timers();
    host.enter(|| tokio::time::timeout_at(deadline.into(), future)).await.ok()
}

/// Tries until it succeeds, fails permanently or the deadline has passed, with a pause in between. A running
/// attempt is not cancelled.
pub async fn retry_until<T, E, A: Future<Output = Result<T, E>>>(
    deadline: Instant,
    pause: Duration,
    may_pass: impl Fn(&E) -> bool,
    mut attempt: impl FnMut() -> A,
) -> Result<T, E> {
    loop {
        match attempt().await {
            Err(error) if may_pass(&error) && now() < deadline => sleep(pause).await,
            outcome => return outcome,
        }
    }
}

/// A number from the process's random generator.
pub fn random_u64() -> u64 {
    simulation::random_u64().unwrap_or_else(rand::random)
}

/// A random id that a JSON number holds exactly.
pub fn random_id() -> u64 {
    random_u64() >> 11
}

/// Distinguishes one start of a node from another one on a copy of the same data.
pub fn nonce() -> u32 {
    if simulation::has(Mutation::CopiesTrusted) {
        return 0;
    }
    random_u64() as u32
}

/// An identifier that no other cluster has.
pub fn random_u128() -> u128 {
    u128::from(random_u64()) << 64 | u128::from(random_u64())
}

/// A number from 0 up to, but without, 1.
pub fn random_fraction() -> f64 {
    // As many bits as a double holds.
    (random_u64() >> 11) as f64 / (1_u64 << 53) as f64
}

/// Starts blocking work on a thread of its own. It continues when the handle is dropped. The thread is one of the current
/// runtime, if there is one, which waits for it at its end.
pub fn blocking<T: Send + 'static>(work: impl FnOnce() -> T + Send + 'static) -> Task<T> {
    Task::new(blocking_boxed(Box::new(move || Box::new(work()))))
}

fn blocking_boxed(work: Box<dyn FnOnce() -> AnyOutput + Send>) -> JoinHandle<AnyOutput> {
    blocking_unboxed(work)
}

/// As [`blocking`], for the write path. This saves an allocation, but compiles tokio's code again for each caller.
pub(super) fn blocking_unboxed<T: Send + 'static>(
    work: impl FnOnce() -> T + Send + 'static,
) -> JoinHandle<T> {
    if simulation::is_running() {
        // A thread would run at its own pace.
        return tokio::spawn(async move { work() });
    }
    let host = Host::for_tasks();
    let kept = host.clone();
    let work = move || {
        let _kept = kept;
        work()
    };
    host.enter(|| tokio::task::spawn_blocking(work))
}

/// Returns `Pending` once. Unlike tokio's `yield_now`, it works under any executor, also a `block_on` inside of a task.
pub(crate) async fn poll_again() {
    let mut was_polled = false;
    std::future::poll_fn(|context| {
        if std::mem::replace(&mut was_polled, true) {
            return std::task::Poll::Ready(());
        }
        context.waker().wake_by_ref();
        std::task::Poll::Pending
    })
    .await;
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_seed_gives_one_sequence() {
        let draw = |seed| {
            simulation::begin(seed);
            let drawn = (random_u64(), random_u128(), unix_ms());
            simulation::end();
            drawn
        };
        assert_eq!(draw(7), draw(7));
        assert_ne!(draw(7), draw(8));
    }

    #[tokio::test]
    async fn blocking_work_is_done_and_its_result_comes_back() {
        assert_eq!(blocking(|| 7).await.unwrap(), 7);
    }
}
