//! Periodic jobs. The clock says when a run is due; a fenced write says that it is taken.

use std::sync::Arc;
use std::time::Duration;

use futures::future::BoxFuture;
use futures::{FutureExt, TryFutureExt};
use tabularaft_schema::Record;

use super::api::{Singleton, SingletonHandle};
use super::context::SingletonContext;
use super::instance::contained;
use crate::base::runtime;
use crate::coordination::error::RegisterError;
use crate::coordination::registry::access::create_system_table;
use crate::coordination::registry::access::store_view;
use crate::engine::error::WriteError;
use crate::engine::system::op::SystemOp;
use crate::engine::system::read;
use crate::engine::system::records::JobRecord;
use crate::engine::write::{Guard, Op, Request};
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

impl Schedule {
    /// A run is due at each multiple of `period` since 1970, from the job's first start on. 1 ms to 366 days.
    pub fn every(period: Duration) -> Self {
        Self { period, missed: MissedRuns::RunLast, repeats_interrupted: false }
    }

    /// Default: [`MissedRuns::RunLast`].
    pub fn missed(self, missed: MissedRuns) -> Self {
        Self { missed, ..self }
    }

    /// A run whose node dies counts as missed, so it may begin twice. Default: each run begins at most once.
    pub fn repeat_interrupted(self) -> Self {
        Self { repeats_interrupted: true, ..self }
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

impl Node {
    /// As [`Node::singleton`], for work that runs once in the cluster in each period. Runs do not overlap. One that fails or
    /// panics is logged, and not repeated. If the time of day jumps back, the job waits until it has caught up.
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
        crate::base::text::in_range("the period in ms", schedule.period.as_millis(), 1, PERIOD_MS_MAX)
            .map_err(RegisterError::Invalid)?;
        let task: Arc<JobTask> = Arc::new(move |run| task(run).map_err(|error| error.to_string()).boxed());
        self.singleton(singleton, move |context| run(context, schedule, Arc::clone(&task)))
    }
}

fn run(
    context: SingletonContext,
    schedule: Schedule,
    task: Arc<JobTask>,
) -> BoxFuture<'static, Result<(), TaskError>> {
    Box::pin(async move {
        let node = &context.node.inner;
        create_system_table(node, JobRecord::table_def()).await?;
        // This node has applied its grant, and so all that the instance before has written.
        let known = read::get::<JobRecord>(&*store_view(node)?, &context.name)?;
        let mut done_ms = known.as_ref().map_or_else(runtime::unix_ms, |job| job.done_unix_ms);
        if known.is_none() {
            record(&context, done_ms).await?;
        }
        loop {
            let due_unix_ms = schedule.next(done_ms, runtime::unix_ms());
            if runtime::unless(context.stopping(), sleep_until_unix_ms(due_unix_ms)).await.is_none() {
                return Ok(());
            }
            if !schedule.repeats_interrupted {
                record(&context, due_unix_ms).await?;
            }
            let run = async { task(JobRun { due_unix_ms, context: context.clone() }).await };
            if let Err(why) = contained(run).await {
                tracing::warn!(job = context.name, due_unix_ms, why, "a run of a job has failed");
            }
            if schedule.repeats_interrupted {
                record(&context, due_unix_ms).await?;
            }
            done_ms = due_unix_ms;
        }
    })
}

async fn sleep_until_unix_ms(at_ms: u64) {
    while let left_ms @ 1.. = at_ms.saturating_sub(runtime::unix_ms()) {
        runtime::sleep(runtime::ms(left_ms.min(SLEEP_MS_MAX))).await;
    }
}

/// It has no deadline: the task is dropped when the lease ends.
async fn record(context: &SingletonContext, done_unix_ms: u64) -> Result<(), WriteError> {
    let op = SystemOp::put(&JobRecord { name: context.name.clone(), done_unix_ms });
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
