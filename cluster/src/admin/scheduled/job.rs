//! The periodic job that takes the backups.

use std::error::Error;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use futures::{StreamExt as _, stream};
use tabularaft_schema::Record as _;
use tabularaft_store::BackupSource;

use super::location::BackupLocation;
use super::schedule::BackupSchedule;
use super::stored::StoredBackup;
use crate::admin::backup::BackupFailure;
use crate::admin::backup::feed::blocking;
use crate::admin::handlers::backups::{PART_BYTES, source};
use crate::admin::handlers::response::with_sources;
use crate::admin::protocol::ReadMode;
use crate::base::runtime;
use crate::coordination::registry::access::{create_system_table, store_view};
use crate::coordination::singletons::{Schedule, SingletonContext, clock};
use crate::engine::system::backup_record::{BACKUP_JOB, BackupRecord};
use crate::engine::system::op::SystemOp;
use crate::engine::write::{Guard, Op, Request};
use crate::node::handle::Node;
use crate::node::shared::NodeShared;

/// The job looks at least this often whether a backup is due, so that the first one, and one that a member has died in, do not
/// wait for a whole interval.
const LOOK_INTERVAL: Duration = Duration::from_secs(60);
/// The most attempts in one interval.
const ATTEMPTS_MAX: u64 = 10;
const CANDIDACY_INTERVAL: Duration = Duration::from_secs(1);

/// # Scheduled backups
impl Node {
    /// Lets one member take a backup of all tables in each interval, until this node stops. Call it on each node, with the same
    /// schedule. Each backup is read back and verified before older ones of this cluster are deleted. The status and the metrics
    /// show the last good one, and a failure. The [guide](crate::guide::backup) has an example.
    ///
    /// # Errors
    /// [`BackupFailure::Setting`] if a value is not valid, credentials are missing, or this node has a schedule already.
    pub fn schedule_backups(&self, schedule: BackupSchedule) -> Result<(), BackupFailure> {
        schedule.validate()?;
        let location = BackupLocation::open(&schedule.to, schedule.instance_credentials)?;
        if self.inner.admin.has_backup_schedule.swap(true, Ordering::Relaxed) {
            return Err(BackupFailure::Setting("this node has a schedule for backups already".to_owned()));
        }
        self.inner
            .coordination
            .tasks
            .spawn("backups", Arc::new(Job { schedule, location }).offer(self.clone()));
        Ok(())
    }
}

struct Job {
    schedule: BackupSchedule,
    location: BackupLocation,
}

/// A learner may lack tables, and a node that has left has none of the cluster's.
fn holds_all_tables(node: &NodeShared) -> bool {
    !node.has_left()
        && store_view(node).is_ok_and(|view| {
            view.schema()
                .tables()
                .all(|table| table.def.options.local_content || view.table(table.id).is_some())
        })
}

impl Job {
    /// Keeps the node a candidate for the job while it can take a whole backup.
    async fn offer(self: Arc<Self>, node: Node) {
        let looks = Schedule::every(self.schedule.every.min(LOOK_INTERVAL)).repeat_interrupted();
        let mut candidacy = None;
        loop {
            if !holds_all_tables(&node.inner) {
                candidacy = None;
            } else if candidacy.is_none() {
                let job = Arc::clone(&self);
                // It is refused while the candidacy before is still ending.
                candidacy = node.job(BACKUP_JOB, looks, move |run| Arc::clone(&job).run(run.context)).ok();
            }
            runtime::sleep(CANDIDACY_INTERVAL).await;
        }
    }

    fn is_due(&self, last: &BackupRecord, now_ms: u64) -> bool {
        let every_ms = self.schedule.every.as_millis() as u64;
        let has_failed = last.good_unix_ms != Some(last.tried_unix_ms);
        last.to != self.schedule.to
            || last.tried_unix_ms / every_ms != now_ms / every_ms
            || (has_failed && now_ms >= last.tried_unix_ms + every_ms / ATTEMPTS_MAX)
    }

    async fn run(self: Arc<Self>, context: SingletonContext) -> Result<(), Box<dyn Error + Send + Sync>> {
        let node = &context.node().inner;
        let now_ms = clock::now(node).await;
        let last = BackupRecord::of(&*store_view(node)?);
        if !self.is_due(&last, now_ms) {
            return Ok(());
        }
        // A drain does not wait for a backup; the next member begins it again.
        let Some(taken) = runtime::unless(context.stopping(), self.take(node, now_ms)).await else {
            return Ok(());
        };
        let good_unix_ms = if taken.is_ok() { Some(now_ms) } else { last.good_unix_ms };
        let problem = match taken {
            Ok(backup) => {
                tracing::info!(
                    to = self.schedule.to,
                    name = backup.name,
                    "a scheduled backup is stored and verified"
                );
                let pruned = self.location.prune(&backup, self.schedule.keep as usize).await;
                pruned.err().map(|why| format!("{} cannot delete old backups: {why}", node.name))
            }
            Err(why) => {
                Some(format!("the last scheduled backup has failed on {}: {}", node.name, with_sources(&why)))
            }
        };
        let record = BackupRecord {
            job: BACKUP_JOB.to_owned(),
            to: self.schedule.to.clone(),
            tried_unix_ms: now_ms,
            problem,
            good_unix_ms,
        };
        create_system_table(node, BackupRecord::table_def()).await?;
        let request =
            Request::guarded(Guard::Token(context.token().clone()), Op::System(SystemOp::put(&record)));
        node.write(request, runtime::after(node.config.write_timeout())).await?;
        record.problem.map_or(Ok(()), |problem| Err(problem.into()))
    }

    async fn take(&self, node: &NodeShared, now_ms: u64) -> Result<StoredBackup, BackupFailure> {
        let (header, source) = source(node, &[], ReadMode::Linearizable).await?;
        let backup = StoredBackup::new(&header, now_ms, source.records_total());
        let next = |mut source: BackupSource| async move {
            blocking(move || Ok(source.next_part(PART_BYTES)?.map(|part| (part.bytes.into(), source))))
                .await?
        };
        self.location.store(&backup, &header, stream::try_unfold(source, next).boxed()).await?;
        Ok(backup)
    }
}
