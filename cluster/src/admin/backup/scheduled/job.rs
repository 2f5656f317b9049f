//! The periodic job that takes the backups.

use std::error::Error;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};

use futures::{StreamExt as _, stream};
use tabularaft_schema::Record as _;
use tabularaft_store::BackupSource;

use super::health;
use super::location::BackupLocation;
use super::rotation::Rotation;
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

type TaskError = Box<dyn Error + Send + Sync>;

/// # Scheduled backups
impl Node {
    /// Lets one member take a backup of all tables in each interval, until this node stops. Call it on each node, with the same
    /// schedule. Each backup is read back and verified before older ones of this cluster are deleted. The status and the metrics
    /// show the last good one, and a failure. The [guide](crate::guide::scheduled_backups) has an example.
    ///
    /// # Errors
    /// [`BackupFailure::Setting`] if a value is not valid, credentials are missing, or this node has a schedule already. Also
    /// for [`guard_forming`](BackupSchedule::guard_forming), which needs [`NodeBuilder::backups`](crate::NodeBuilder::backups).
    pub fn schedule_backups(&self, schedule: BackupSchedule) -> Result<(), BackupFailure> {
        schedule.validate()?;
        if schedule.guard_forming {
            return Err(BackupFailure::Setting(
                "backup.guard_forming must be known before the node starts; give the schedule to `NodeBuilder::backups`"
                    .to_owned(),
            ));
        }
        let location = BackupLocation::open(&schedule.to, schedule.instance_credentials)?;
        if self.inner.admin.backup_schedule.set(schedule.clone()).is_err() {
            return Err(BackupFailure::Setting("this node has a schedule for backups already".to_owned()));
        }
        let job = Arc::new(Job { schedule, rotation: Rotation::new(location) });
        self.inner.coordination.tasks.spawn("backups", job.offer(self.clone()));
        Ok(())
    }
}

struct Job {
    schedule: BackupSchedule,
    rotation: Rotation,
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
        let looks = Schedule::every(self.schedule.every.min(LOOK_INTERVAL))
            .repeat_interrupted()
            .follow_clock_backwards();
        let mut candidacy = None;
        let mut member_since = runtime::now();
        loop {
            if !holds_all_tables(&node.inner) {
                candidacy = None;
            } else if candidacy.is_none() {
                let job = Arc::clone(&self);
                // It is refused while the candidacy before is still ending.
                candidacy = node.job(BACKUP_JOB, looks, move |run| Arc::clone(&job).run(run.context)).ok();
            }

            // Every node with a schedule judges this, because a job that does not run reports nothing.
            let is_overdue = self.is_overdue(&node.inner, member_since).await;
            node.inner.admin.is_backup_overdue.store(is_overdue == Some(true), Ordering::Relaxed);
            if is_overdue.is_none() {
                member_since = runtime::now();
            }
            runtime::sleep(CANDIDACY_INTERVAL).await;
        }
    }

    /// `None` while the node is no member.
    async fn is_overdue(&self, node: &NodeShared, member_since: Instant) -> Option<bool> {
        if node.has_left() || node.is_unformed() {
            return None;
        }
        let now_ms = clock::now(node).await;
        let last = BackupRecord::of(&*store_view(node).ok()?);
        Some(health::is_overdue(
            self.schedule.every,
            last.good_unix_ms,
            now_ms,
            runtime::now() - member_since,
        ))
    }

    fn is_due(&self, last: &BackupRecord, now_ms: u64) -> bool {
        let every_ms = self.schedule.every.as_millis() as u64;
        let has_failed = last.good_unix_ms != Some(last.tried_unix_ms);
        last.to != self.schedule.to
            || last.tried_unix_ms / every_ms != now_ms / every_ms
            || (has_failed && now_ms.abs_diff(last.tried_unix_ms) >= every_ms / ATTEMPTS_MAX)
    }

    async fn run(self: Arc<Self>, context: SingletonContext) -> Result<(), TaskError> {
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

        let mut record = BackupRecord {
            job: BACKUP_JOB.to_owned(),
            to: self.schedule.to.clone(),
            tried_unix_ms: now_ms,
            ..last
        };
        let backup = match taken {
            Ok(backup) => backup,
            Err(why) => {
                let problem =
                    format!("the last scheduled backup has failed on {}: {}", node.name, with_sources(&why));
                record.problem = Some(problem.clone());
                write(&context, &record).await?;
                return Err(problem.into());
            }
        };
        tracing::info!(
            to = self.schedule.to,
            name = backup.name,
            "a scheduled backup is stored and verified"
        );

        let former_ids: Vec<_> =
            store_view(node)?.system().recoveries.iter().map(|it| it.former_id).collect();
        let pruning = self.rotation.prune(&backup, &former_ids, &self.schedule);
        let pruned = runtime::unless(context.stopping(), pruning).await;
        record.good_unix_ms = Some(now_ms);
        record.problem = None;
        match pruned {
            Some(Ok(warning)) => write_emptied_warning(&context, warning).await?,
            Some(Err(why)) => {
                record.problem = Some(format!("{} cannot delete old backups: {why}", node.name))
            }
            None => {}
        }
        write(&context, &record).await?;
        record.problem.map_or(Ok(()), |problem| Err(problem.into()))
    }

    async fn take(&self, node: &NodeShared, now_ms: u64) -> Result<StoredBackup, BackupFailure> {
        // Before the view, so that no backup of a later view gets a lower rank. A location that cannot be listed still gets
        // its backup, and the pruning reports the failure.
        let before = self.rotation.location.listing().await.unwrap_or_default();
        let (header, source) = source(node, &[], ReadMode::Linearizable).await?;
        let backup = StoredBackup::new(&header, now_ms, source.records_total());
        let next = |mut source: BackupSource| async move {
            blocking(move || Ok(source.next_part(PART_BYTES)?.map(|part| (part.bytes.into(), source))))
                .await?
        };
        self.rotation.store(&before, backup, &header, stream::try_unfold(source, next).boxed()).await
    }
}

async fn write_emptied_warning(context: &SingletonContext, warning: Option<String>) -> Result<(), TaskError> {
    let shown = BackupRecord::emptied_warning(&*store_view(&context.node().inner)?);
    if shown == warning {
        return Ok(());
    }
    write(context, &BackupRecord::with_emptied_warning(warning)).await
}

async fn write(context: &SingletonContext, record: &BackupRecord) -> Result<(), TaskError> {
    let node = &context.node().inner;
    create_system_table(node, BackupRecord::table_def()).await?;
    let request = Request::guarded(Guard::Token(context.token().clone()), Op::System(SystemOp::put(record)));
    node.write(request, runtime::after(node.config.write_timeout())).await?;
    Ok(())
}
