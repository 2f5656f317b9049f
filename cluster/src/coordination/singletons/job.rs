//! Periodic jobs. The clock says when a run is due; a fenced write says that it is taken.

use std::sync::Arc;
use std::time::Duration;

use futures::future::BoxFuture;
use futures::{FutureExt, TryFutureExt};
use tabularaft_engine::base::debug::impl_debug;
use tabularaft_engine::base::runtime;
use tabularaft_engine::error::WriteError;
use tabularaft_engine::system::op::SystemOp;
use tabularaft_engine::system::read;
use tabularaft_engine::system::records::JobRecord;
use tabularaft_engine::write::{Guard, Op, Request};
use tabularaft_schema::Record;

use super::api::{Singleton, SingletonHandle};
use super::clock;
use super::context::SingletonContext;
use super::instance::contained;
use crate::coordination::error::RegisterError;
use crate::coordination::registry::access::{create_system_table, store_view};
use crate::coordination::registry::watchers::Topic;
use crate::node::call_span::yield_if_retryable;
use crate::node::handle::Node;

const PERIOD_MS_MAX: u128 = 366 * 86_400_000;
/// The time of day may jump, so it is read again after this time.
const SLEEP_MS_MAX: u64 = 10_000;

type TaskError = Box<dyn std::error::Error + Send + Sync>;
type JobTask = dyn Fn(JobRun) -> BoxFuture<'static, Result<(), String>> + Send + Sync;

/// When a job runs.
#[derive(Debug, Clone, Copy)]
#[must_use]
pub struct Schedule {
    period: Duration,
    missed: MissedRuns,
    repeats_interrupted: bool,
    follows_clock_backwards: bool,
}

/// What happens to runs that became due while no node had the job, or while the run before was under way.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum MissedRuns {
    /// They are left out.
    Skip,
    /// The last of them begins at once.
    RunLast,
    /// All of them run, one after the other.
    RunAll,
}

/// One run of a job.
#[non_exhaustive]
pub struct JobRun {
    /// When it was due, in milliseconds since 1970. It identifies the run.
    pub due_unix_ms: u64,
    /// The node, and the token for the run's writes.
    pub context: SingletonContext,
}

impl_debug!(JobRun);

impl Schedule {
    /// A run is due at each multiple of `period` since 1970, from the job's first start on. 1 ms to 366 days.
    pub fn every(period: Duration) -> Self {
        Self {
            period,
            missed: MissedRuns::RunLast,
            repeats_interrupted: false,
            follows_clock_backwards: false,
        }
    }

    /// Default: [`MissedRuns::RunLast`].
    pub fn missed(self, missed: MissedRuns) -> Self {
        Self { missed, ..self }
    }

    /// A run whose node dies counts as missed, so it may begin twice. Default: each run begins at most once.
    pub fn repeat_interrupted(self) -> Self {
        Self { repeats_interrupted: true, ..self }
    }

    /// The job does not wait for a last run that lies in the future. It is for a job whose runs may be repeated.
    pub(crate) fn follow_clock_backwards(self) -> Self {
        Self { follows_clock_backwards: true, ..self }
    }

    /// When the run after `done_ms` is due.
    fn next(&self, done_ms: u64, now_ms: u64) -> u64 {
        let period = self.period.as_millis() as u64;
        (done_ms + 1).next_multiple_of(period).max(match self.missed {
            MissedRuns::Skip => now_ms.next_multiple_of(period),
            MissedRuns::RunLast => now_ms - now_ms % period,
            MissedRuns::RunAll => 0,
        })
    }
}

/// # Periodic jobs
impl Node {
    /// As [`Node::singleton`], for work that runs once in the cluster in each period. Runs do not overlap. One that fails or
    /// panics is logged, and not repeated. If the time of day jumps back, the job waits until it has caught up, or until
    /// [`Node::reset_job`]. A job moves to a preferred node only between two runs.
    ///
    /// # Errors
    ///
    /// As [`Node::singleton`].
    ///
    /// # Durability
    ///
    /// The last run is synced to disk, so the schedule continues after a restart of all nodes.
    pub fn job<F>(
        &self,
        singleton: impl Into<Singleton>,
        schedule: Schedule,
        task: impl Fn(JobRun) -> F + Send + Sync + 'static,
    ) -> Result<SingletonHandle, RegisterError>
    where
        F: Future<Output = Result<(), Box<dyn std::error::Error + Send + Sync>>> + Send + 'static,
    {
        tabularaft_engine::base::text::in_range(
            "the period in ms",
            schedule.period.as_millis(),
            1,
            PERIOD_MS_MAX,
        )
        .map_err(RegisterError::Invalid)?;
        let task: Arc<JobTask> = Arc::new(move |run| task(run).map_err(|error| error.to_string()).boxed());
        self.singleton(singleton, move |context| run(context, schedule, Arc::clone(&task)))
    }

    /// Forgets the last run of a job, so that its schedule begins again from now. It is for a job that waits because a wrong
    /// clock has recorded a run in the future. Missed runs are not made up. False: no run of such a job is recorded.
    ///
    /// # Errors
    ///
    /// As any write.
    ///
    /// # Cancel safety
    ///
    /// If the future is dropped, the job may or may not be reset.
    pub async fn reset_job(&self, name: &str) -> Result<bool, WriteError> {
        yield_if_retryable(async {
            Ok(self.inner.write_op(Op::System(SystemOp::delete::<JobRecord>(name))).await?.had_effect())
        })
        .await
    }
}

fn run(
    context: SingletonContext,
    schedule: Schedule,
    task: Arc<JobTask>,
) -> BoxFuture<'static, Result<(), TaskError>> {
    Box::pin(async move {
        create_system_table(&context.node.inner, JobRecord::table_def()).await?;
        loop {
            let due = async { (next_run(&context, schedule).await, context.run.lock().await) };
            let Some((due_unix_ms, _running)) = runtime::unless(context.stopping(), due).await else {
                return Ok(());
            };
            let due_unix_ms = due_unix_ms?;
            if !schedule.repeats_interrupted {
                record(&context, due_unix_ms).await?;
            }
            let run = async { task(JobRun { due_unix_ms, context: context.clone() }).await };
            if let Err(why) = contained(run).await {
                // The task has given up for the hand-over, so the run stays due for the successor.
                if schedule.repeats_interrupted && context.stopping().now_or_never().is_some() {
                    tracing::info!(job = context.name, due_unix_ms, why, "a run of a job was interrupted");
                    return Ok(());
                }
                tracing::warn!(job = context.name, due_unix_ms, why, "a run of a job has failed");
            }
            if schedule.repeats_interrupted {
                record(&context, due_unix_ms).await?;
            }
        }
    })
}

/// Waits until a run is due, and returns when it was. Cancel-safe.
async fn next_run(context: &SingletonContext, schedule: Schedule) -> Result<u64, TaskError> {
    let node = &context.node.inner;
    let resets = node.coordination.watchers.watch([Topic::Job(context.name.clone())]);
    // This node has applied its grant, and so all that the instance before has written.
    let last_run = || {
        read::get::<JobRecord>(&*store_view(node)?, &context.name).map(|job| job.map(|job| job.done_unix_ms))
    };
    let (mut now_ms, mut has_warned) = (clock::now(node).await, false);
    loop {
        let counted = last_run()?.filter(|done_ms| *done_ms <= now_ms || !schedule.follows_clock_backwards);
        let Some(done_ms) = counted else {
            record(context, now_ms).await?;
            continue;
        };
        if done_ms > now_ms + SLEEP_MS_MAX && !std::mem::replace(&mut has_warned, true) {
            tracing::warn!(
                job = context.name,
                done_unix_ms = done_ms,
                "the last run of a job is in the future, so it waits; if a clock was wrong, use `store-admin singletons reset`"
            );
        }
        let due_ms = schedule.next(done_ms, now_ms);
        if now_ms < due_ms {
            runtime::within(runtime::ms((due_ms - now_ms).min(SLEEP_MS_MAX)), resets.changed()).await;
            now_ms = clock::now(node).await;
        }
        if now_ms >= due_ms && last_run()? == Some(done_ms) {
            return Ok(due_ms);
        }
    }
}

/// It has no deadline: the task is dropped when the lease ends.
async fn record(context: &SingletonContext, done_unix_ms: u64) -> Result<(), WriteError> {
    let op = SystemOp::put(&JobRecord::new(context.name.clone(), done_unix_ms));
    let request = Request::guarded(Guard::Token(context.token.clone()), Op::System(op));
    context.node.inner.write(request, runtime::after(Duration::MAX)).await.map(drop)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_next_run_follows_the_setting_for_missed_ones_and_never_goes_back() {
        for (missed, after_gap) in
            [(MissedRuns::Skip, 500), (MissedRuns::RunLast, 400), (MissedRuns::RunAll, 200)]
        {
            let schedule = Schedule::every(Duration::from_millis(100)).missed(missed);
            assert_eq!(
                [0, 100, 150, 450].map(|now_ms| schedule.next(100, now_ms)),
                [200, 200, 200, after_gap]
            );
        }
    }
}
