//! The two runtimes of a node, and its lasting tasks; see decision 0038.

use std::io;
use std::panic::AssertUnwindSafe;
use std::sync::{Arc, Weak};
use std::time::Duration;

use futures::FutureExt;
use futures::future::BoxFuture;
use parking_lot::Mutex;
use tokio::runtime::{Builder, Handle, Runtime};
use tokio::sync::{oneshot, watch};
use tokio::task::JoinSet;
use tracing::Instrument;

use crate::base::executor::Executor;
use crate::base::handover::TurnThread;
use crate::base::host::Trust;
use crate::base::relief::Relief;
use crate::base::write_thread::WriteThread;
use crate::base::{handover, logging, runtime};

/// By default a node has as many threads as the application's runtime, within these limits. With two, a long apply does not
/// delay heartbeats, and with three neither does a long decision beside it. Each more would spread the tables over another arena of
/// the allocator.
const THREADS_MIN: usize = 2;
const THREADS_MAX: usize = 3;
/// How long the end of the application's runtime waits for the node's threads.
const END_TIMEOUT: Duration = Duration::from_secs(10);
/// How long the tasks of single calls may take to find their node stopped.
const LAST_TASKS_TIMEOUT: Duration = Duration::from_secs(1);

/// The node's threads end when they are released, with the last clone, or with the application's runtime.
#[derive(Debug, Clone, Default)]
pub struct Runtimes {
    /// Runs the node. No future of the application is polled here.
    pub own: Executor,
    /// The runtime on which the node was started. It runs handlers, singletons and hooks, and the connections of calls.
    pub application: Executor,
    /// The names of the lasting tasks that have panicked or ended too early, in order.
    pub failed: watch::Sender<Vec<&'static str>>,
    /// `None`: both runtimes are the same.
    threads: Option<Arc<oneshot::Sender<()>>>,
    running: Weak<Mutex<Threads>>,
    _trusted: Arc<[Trust]>,
    /// `None` with a paused clock.
    relief: Option<Arc<Relief>>,
}

impl Runtimes {
    /// Starts the node's threads beside the current runtime.
    pub fn start(threads: Option<usize>) -> io::Result<Self> {
        let current = Handle::current();
        let threads =
            threads.unwrap_or_else(|| current.metrics().num_workers().clamp(THREADS_MIN, THREADS_MAX));
        let trust = Trust::new(&current);
        let application = Executor::from(current);
        let is_paused = runtime::is_paused();
        // Two runtimes would not agree on the time of a paused clock.
        if threads == 0 || is_paused {
            let relief = (!is_paused).then(|| Relief::new(&application, None));
            let _trusted = Arc::new([trust]);
            return Ok(Self { own: application.clone(), application, relief, _trusted, ..Self::default() });
        }
        let runtime = Builder::new_multi_thread()
            .worker_threads(threads)
            .thread_name("tabularaft")
            .enable_all()
            .build()?;
        let handle = runtime.handle().clone();
        let own = Executor::from(handle.clone());
        let _trusted = Arc::new([trust, Trust::new(&handle)]);
        let write_thread = Arc::new(WriteThread::new(&handle));
        let relief = Relief::new(&own, Some(Arc::clone(&write_thread)));

        // First, so that the runtime ends in order if the write thread does not start.
        let threads = Threads { runtime: Some(runtime), write_thread: Arc::clone(&write_thread) };
        start_write_thread(write_thread, handle, Arc::clone(&relief))?;

        let (in_use, unused) = oneshot::channel();
        let threads = Arc::new(Mutex::new(threads));
        let running = Arc::downgrade(&threads);
        application.spawn(async move {
            let _ = unused.await;
            threads.lock().end_in_background();
        });
        Ok(Self {
            own,
            application,
            threads: Some(Arc::new(in_use)),
            running,
            _trusted,
            relief: Some(relief),
            ..Self::default()
        })
    }

    pub fn has_threads(&self) -> bool {
        self.threads.is_some()
    }

    /// Ends the node's threads once their tasks have ended. What a handle of the stopped node still spawns runs on the
    /// application's runtime.
    pub fn release_threads(&self) {
        if !self.has_threads() {
            return;
        }
        let Self { own, application, running, .. } = self.clone();
        self.own.spawn(async move {
            own.redirect(&application);
            let deadline = runtime::after(LAST_TASKS_TIMEOUT);
            while Handle::current().metrics().num_alive_tasks() > 1 && runtime::now() < deadline {
                runtime::sleep(runtime::ms(2)).await;
            }
            if let Some(running) = running.upgrade() {
                running.lock().end_in_background();
            }
        });
    }

    /// For a chained task, before work that may take long: no heartbeat will wait behind it.
    pub(crate) async fn before_long_step(&self) {
        handover::alone().await;
        self.relief.iter().for_each(Relief::order);
    }

    /// A [chained](handover::chained) task that the application's callers wake. Its turns begin on the write thread.
    pub(crate) fn woken_by_callers<F: Future<Output = ()> + Send + 'static>(
        &self,
        task: F,
    ) -> impl Future<Output = ()> + use<F> {
        let thread = self.relief.as_ref().and_then(|relief| relief.write_thread.clone());
        handover::chained_on(thread.map(|thread| thread as Arc<dyn TurnThread>), Box::pin(task))
    }

    /// On both runtimes together.
    pub fn alive_tasks(&self) -> usize {
        self.application.alive_tasks() + if self.has_threads() { self.own.alive_tasks() } else { 0 }
    }

    /// Fails the health check `process` for the rest of the node's life.
    pub fn report_failure(&self, task: &'static str) {
        report_failure(&self.failed, task);
    }

    /// A task that the node relies on, whose panic is reported.
    pub fn lasting(&self, name: &'static str, task: BoxFuture<'static, ()>) -> BoxFuture<'static, ()> {
        let failed = self.failed.clone();
        let reported = async move {
            if AssertUnwindSafe(task).catch_unwind().await.is_err() {
                report_failure(&failed, name);
            }
        };
        reported.instrument(logging::debug_span!("task", name)).boxed()
    }
}

fn report_failure(failed: &watch::Sender<Vec<&'static str>>, task: &'static str) {
    let is_news = failed.send_if_modified(|failed| {
        let is_news = !failed.contains(&task);
        failed.extend(is_news.then_some(task));
        is_news
    });
    if is_news {
        logging::error!(task, "a task of this node has panicked or ended; restart the node");
    }
}

fn start_write_thread(thread: Arc<WriteThread>, runtime: Handle, relief: Arc<Relief>) -> io::Result<()> {
    let run = move || thread.run(&runtime, || relief.order());
    std::thread::Builder::new().name("tabularaft-writes".to_owned()).spawn(run).map(drop)
}

/// A task of the application's runtime owns this, so the end of that runtime ends the node as a kill would.
struct Threads {
    runtime: Option<Runtime>,
    write_thread: Arc<WriteThread>,
}

impl Threads {
    fn end_in_background(&mut self) {
        self.write_thread.end();
        if let Some(runtime) = self.runtime.take() {
            runtime.shutdown_background();
        }
    }
}

impl Drop for Threads {
    fn drop(&mut self) {
        self.write_thread.end();
        if self.runtime.is_some() {
            // tokio forbids waiting for one runtime on a thread of another. The runtime drops its tasks, and so waits for a
            // turn on the write thread too.
            std::thread::scope(|scope| {
                let end = || self.runtime.take().map(|runtime| runtime.shutdown_timeout(END_TIMEOUT));
                drop(std::thread::Builder::new().spawn_scoped(scope, end));
            });
            self.end_in_background();
        }
    }
}

/// Lasting tasks on the node's own runtime that end together.
pub struct Tasks {
    runtimes: Runtimes,
    /// `None` once they were ended.
    running: Mutex<Option<JoinSet<()>>>,
}

impl Tasks {
    pub fn new(runtimes: &Runtimes) -> Self {
        Self { runtimes: runtimes.clone(), running: Mutex::new(Some(JoinSet::new())) }
    }

    /// Drops the task if the others were ended.
    pub fn spawn(&self, name: &'static str, task: impl Future<Output = ()> + Send + 'static) {
        self.spawn_boxed(name, Box::pin(task));
    }

    fn spawn_boxed(&self, name: &'static str, task: BoxFuture<'static, ()>) {
        let task = self.runtimes.lasting(name, task);
        if let Some(running) = self.running.lock().as_mut() {
            while running.try_join_next().is_some() {}
            self.runtimes.own.spawn_in(running, task);
        }
    }

    pub fn have_ended(&self) -> bool {
        self.running.lock().is_none()
    }

    /// Aborts all, and waits for that.
    pub async fn end(&self) {
        let running = self.running.lock().take();
        running.unwrap_or_default().shutdown().await;
    }
}

#[cfg(test)]
mod tests {
    use tokio::sync::mpsc;

    use super::*;

    #[tokio::test]
    async fn the_panic_of_a_lasting_task_is_reported_by_its_name_and_ends_no_other() {
        let runtimes = Runtimes::start(None).unwrap();
        let (tasks, (done, is_done)) = (Tasks::new(&runtimes), oneshot::channel());
        let mut failed = runtimes.failed.subscribe();
        tasks.spawn("reporter", async move {
            drop(done.send(failed.wait_for(|names| !names.is_empty()).await.unwrap().clone()))
        });
        tasks.spawn("faulty", async { panic!("on purpose") });
        assert_eq!(is_done.await.unwrap(), ["faulty"]);
    }

    #[tokio::test]
    async fn the_threads_end_with_the_last_clone() {
        let runtimes = Runtimes::start(Some(1)).unwrap();
        let task = runtimes.own.spawn(std::future::pending::<()>());
        drop(runtimes);
        assert!(task.await.unwrap_err().is_cancelled());
    }

    #[test]
    fn the_threads_have_ended_when_the_runtime_of_the_application_has() {
        let application = Runtime::new().unwrap();
        let runtimes = application.block_on(async { Runtimes::start(None).unwrap() });
        let task = runtimes.own.spawn(std::future::pending::<()>());
        drop(application);
        assert!(runtimes.has_threads() && task.is_finished());
    }

    #[tokio::test]
    async fn timers_and_woken_tasks_continue_during_a_long_step() {
        let runtimes = Runtimes::start(Some(2)).unwrap();
        for _ in 0..10 {
            let ((wake, woken), (beat, beats)) = (oneshot::channel(), std::sync::mpsc::sync_channel(1));
            runtimes.own.spawn(handover::chained(async move {
                woken.await.unwrap();
                runtime::sleep(runtime::ms(2)).await;
                beat.send(()).unwrap();
            }));
            let stepping = runtimes.clone();
            let step = runtimes.own.spawn(handover::chained(async move {
                // Afterwards this runs in the thread that has waited for the timer.
                runtime::sleep(runtime::ms(5)).await;
                wake.send(()).unwrap();
                stepping.before_long_step().await;
                beats.recv_timeout(Duration::from_secs(20))
            }));
            step.await.unwrap().unwrap();
        }
    }

    #[tokio::test]
    async fn an_ordinary_task_that_was_woken_in_the_turn_continues_during_a_long_step() {
        let runtimes = Runtimes::start(Some(2)).unwrap();
        for _ in 0..10 {
            let ((wake, woken), (begin, begun)) = (oneshot::channel(), oneshot::channel());
            let (beat, beats) = std::sync::mpsc::sync_channel(1);
            runtimes.own.spawn(woken.map(move |_| beat.send(())));
            let stepping = runtimes.clone();
            let step = runtimes.own.spawn(handover::chained(async move {
                begun.await.unwrap();
                stepping.before_long_step().await;
                beats.recv_timeout(Duration::from_secs(20))
            }));
            runtimes.own.spawn(handover::chained(async move {
                runtime::sleep(runtime::ms(5)).await;
                (wake.send(()), begin.send(()))
            }));
            step.await.unwrap().unwrap();
        }
    }

    /// A task that callers wake. It runs each job that it receives, and is waiting for the first job when this returns.
    async fn runner(runtimes: &Runtimes) -> mpsc::Sender<Box<dyn FnOnce() + Send>> {
        let (jobs, mut waiting) = mpsc::channel::<Box<dyn FnOnce() + Send>>(1);
        let (started, has_started) = oneshot::channel();
        let mut task = Box::pin(runtimes.woken_by_callers(async move {
            while let Some(job) = waiting.recv().await {
                job();
            }
        }));
        let mut started = Some(started);
        runtimes.own.spawn(std::future::poll_fn(move |context| {
            let polled = task.poll_unpin(context);
            // After the poll, so that no poll at home takes the first job.
            if let Some(started) = started.take() {
                started.send(()).unwrap();
            }
            polled
        }));
        has_started.await.unwrap();
        jobs
    }

    #[tokio::test]
    async fn a_caller_wakes_the_write_thread_and_a_worker_of_the_node_does_not() {
        let runtimes = Runtimes::start(Some(2)).unwrap();
        for (waker, expected) in [(&runtimes.application, "tabularaft-writes"), (&runtimes.own, "tabularaft")]
        {
            let jobs = runner(&runtimes).await;
            let (name, is_named) = oneshot::channel();
            let job = move || name.send(std::thread::current().name().unwrap().to_owned()).unwrap();

            waker.spawn(async move { jobs.send(Box::new(job)).await.unwrap() });

            assert_eq!(is_named.await.unwrap(), expected);
        }
    }

    #[tokio::test]
    async fn other_tasks_continue_while_the_write_thread_is_blocked() {
        let runtimes = Runtimes::start(Some(2)).unwrap();
        let blocking = runner(&runtimes).await;
        let other = runner(&runtimes).await;
        let (blocks, is_blocked) = oneshot::channel();
        let (beat, beats) = std::sync::mpsc::sync_channel(2);
        let (done, is_done) = oneshot::channel();
        let job = move || {
            blocks.send(()).unwrap();
            done.send((0..2).all(|_| beats.recv_timeout(Duration::from_secs(20)).is_ok())).unwrap();
        };
        blocking.send(Box::new(job)).await.unwrap();
        is_blocked.await.unwrap();

        // The first job usually waits for the relief, and the second job comes after the relief.
        for _ in 0..2 {
            let beat = beat.clone();
            let (ran, has_run) = oneshot::channel();
            let job = move || {
                beat.send(()).unwrap();
                ran.send(()).unwrap();
            };
            other.send(Box::new(job)).await.unwrap();
            has_run.await.unwrap();
        }

        assert!(is_done.await.unwrap());
    }

    #[tokio::test]
    async fn the_write_thread_ends_with_the_other_threads() {
        let runtimes = Runtimes::start(None).unwrap();
        let thread = Arc::downgrade(runtimes.relief.as_ref().unwrap().write_thread.as_ref().unwrap());

        drop(runtimes);

        let deadline = runtime::after(Duration::from_secs(20));
        while thread.strong_count() > 0 {
            assert!(runtime::now() < deadline, "the write thread is still held");
            runtime::sleep(runtime::ms(1)).await;
        }
    }

    #[tokio::test(start_paused = true)]
    async fn a_paused_clock_gets_no_second_runtime() {
        assert!(!Runtimes::start(None).unwrap().has_threads());
    }
}
