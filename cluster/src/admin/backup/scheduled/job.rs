//! The periodic jobs that take the backups: one for the cluster's tables, and in a home cluster one for all shards.

use std::collections::BTreeMap;
use std::error::Error;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};

use futures::future::BoxFuture;
use futures::{StreamExt as _, stream};
use tabularaft_engine::base::runtime;
use tabularaft_engine::system::backup_record::{BACKUP_JOB, BackupRecord, SHARDS_BACKUP_JOB};
use tabularaft_engine::system::op::SystemOp;
use tabularaft_engine::system::read;
use tabularaft_engine::system::table_facts::RestartedTable;
use tabularaft_engine::write::{Guard, Op, Request};
use tabularaft_schema::__private::LeanCollect;
use tabularaft_schema::Record as _;
use tabularaft_store::{BackupHeader, BackupSource};

use super::health;
use super::location::BackupLocation;
use super::rotation::Rotation;
use super::schedule::BackupSchedule;
use super::shard_files::ShardFiles;
use super::shards_manifest::ShardsManifest;
use super::storage::expected_file_bytes;
use super::stored::{Scope, StoredBackup};
use crate::admin::AdminError;
use crate::admin::backup::BackupFailure;
use crate::admin::backup::feed::blocking;
use crate::admin::handlers::backups::{PART_BYTES, source};
use crate::admin::handlers::response::with_sources;
use crate::admin::protocol::ReadMode;
use crate::coordination::registry::access::{create_system_table, store_view};
use crate::coordination::singletons::{Schedule, SingletonContext, SingletonHandle, clock};
use crate::node::handle::Node;
use crate::node::shared::NodeShared;

/// The job looks at least this often whether a backup is due, so that the first one, and one that a member has died in, do not
/// wait for a whole interval.
const LOOK_INTERVAL: Duration = Duration::from_secs(60);
/// The most attempts in one interval.
const ATTEMPTS_MAX: u64 = 10;
const CANDIDACY_INTERVAL: Duration = Duration::from_secs(1);
/// A location that does not answer delays the report of a failed backup by this long.
const EXPLAIN_WITHIN: Duration = Duration::from_secs(10);

/// A store that does not answer delays the stop of a node in the middle of an upload by this long.
const CLEAN_UP_WITHIN: Duration = Duration::from_secs(3);

type TaskError = Box<dyn Error + Send + Sync>;
/// Stores the files of all shards of this node's cluster, and returns their manifest.
type TakeShards = fn(Node, &ShardFiles) -> BoxFuture<'_, Result<ShardsManifest, String>>;

/// # Scheduled backups
impl Node {
    /// Lets one member take a backup of all tables in each interval, until this node stops. Call it on each node, with the same
    /// schedule. Each backup is read back and verified before older ones of this cluster are deleted. The status and the metrics
    /// show the last good one, and a failure. The [guide](crate::guide::scheduled_backups) has an example.
    ///
    /// In the home of shards, a member that also runs `tabularaft_shards::run_mover` takes a backup of all shards in each interval.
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
        let rotation = Rotation::new(location, (&schedule).into());
        let job = Arc::new(Job { schedule, rotation, take_shards: None });
        self.inner.coordination.tasks.spawn("backups", job.offer(self.clone()));
        Ok(())
    }

    /// Makes this node a candidate for the backups of all shards, whenever it has a schedule and its cluster is a home.
    #[doc(hidden)]
    pub fn offer_shard_backups(&self, take: TakeShards) {
        self.inner.coordination.tasks.spawn("shard backups", Job::offer_for_shards(self.clone(), take));
    }
}

struct Job {
    schedule: BackupSchedule,
    rotation: Rotation,
    /// `None` in the job for the cluster's own tables.
    take_shards: Option<TakeShards>,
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

fn is_home(node: &NodeShared) -> bool {
    !node.has_left() && store_view(node).is_ok_and(|view| health::has_work(SHARDS_BACKUP_JOB, &view))
}

impl Job {
    /// Keeps the node a candidate for the job while it can take a whole backup.
    async fn offer(self: Arc<Self>, node: Node) {
        let mut candidacy = None;
        let mut member_since = runtime::now();
        let mut home_since = member_since;
        loop {
            self.set_candidacy(&node, holds_all_tables(&node.inner), &mut candidacy);

            // Every node with a schedule judges both jobs, because a job that does not run reports nothing.
            let is_overdue = self.is_overdue(&node.inner, BACKUP_JOB, &mut member_since).await;
            node.inner.admin.is_backup_overdue.store(is_overdue, Ordering::Relaxed);
            let is_overdue = self.is_overdue(&node.inner, SHARDS_BACKUP_JOB, &mut home_since).await;
            node.inner.admin.is_shards_backup_overdue.store(is_overdue, Ordering::Relaxed);
            runtime::sleep(CANDIDACY_INTERVAL).await;
        }
    }

    async fn offer_for_shards(node: Node, take: TakeShards) {
        let job = loop {
            if let Some(job) = Self::for_shards(&node.inner, take) {
                break Arc::new(job);
            }
            runtime::sleep(CANDIDACY_INTERVAL).await;
        };
        let mut candidacy = None;
        loop {
            job.set_candidacy(&node, is_home(&node.inner), &mut candidacy);
            runtime::sleep(CANDIDACY_INTERVAL).await;
        }
    }

    /// `None` until the node has a schedule, and its cluster is a home.
    fn for_shards(node: &NodeShared, take: TakeShards) -> Option<Self> {
        let schedule = node.admin.backup_schedule.get().filter(|_| is_home(node))?.clone();
        // The schedule was accepted with this location. If it fails now, the backups are reported as overdue.
        let location = BackupLocation::open(&schedule.to, schedule.instance_credentials).ok()?;
        let rotation = Rotation::new(location.of_shards().ok()?, (&schedule).into());
        Some(Self { schedule, rotation, take_shards: Some(take) })
    }

    fn name(&self) -> &'static str {
        if self.take_shards.is_some() { SHARDS_BACKUP_JOB } else { BACKUP_JOB }
    }

    fn set_candidacy(self: &Arc<Self>, node: &Node, is_able: bool, candidacy: &mut Option<SingletonHandle>) {
        if !is_able {
            *candidacy = None;
        } else if candidacy.is_none() {
            let looks = Schedule::every(self.schedule.every.min(LOOK_INTERVAL))
                .repeat_interrupted()
                .follow_clock_backwards();
            let job = Arc::clone(self);
            // It is refused while the candidacy before is still ending.
            *candidacy = node.job(self.name(), looks, move |run| Arc::clone(&job).run(run.context)).ok();
        }
    }

    /// Moves `due_since` along while the node is no member, or its cluster has no work for the job.
    async fn is_overdue(&self, node: &NodeShared, job: &str, due_since: &mut Instant) -> bool {
        let is_member = !node.has_left() && !node.is_unformed();
        let view = store_view(node).ok().filter(|view| is_member && health::has_work(job, view));
        let Some(last) = view.map(|view| BackupRecord::of(&view, job)) else {
            *due_since = runtime::now();
            return false;
        };
        let now_ms = clock::now(node).await;
        health::is_overdue(self.schedule.every, last.good_unix_ms, now_ms, runtime::now() - *due_since)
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
        let last = BackupRecord::of(&*store_view(node)?, self.name());
        if !self.is_due(&last, now_ms) {
            return Ok(());
        }
        // A drain does not wait for a backup; the next member begins it again.
        let Some(taken) = runtime::unless(context.stopping(), self.take(context.node(), now_ms)).await else {
            // The process may end after this job.
            runtime::within(CLEAN_UP_WITHIN, self.rotation.location.storage.cleaned_up()).await;
            return Ok(());
        };

        let mut record = BackupRecord {
            job: self.name().to_owned(),
            to: self.schedule.to.clone(),
            tried_unix_ms: now_ms,
            ..last
        };
        let backup = match taken {
            Ok(backup) => backup,
            Err(why) => {
                let Some(problem) =
                    runtime::unless(context.stopping(), self.describe_failure(node, &why)).await
                else {
                    return Ok(());
                };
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
        let pruning = self.rotation.prune(&backup, &former_ids);
        let pruned = runtime::unless(context.stopping(), pruning).await;
        record.good_unix_ms = Some(now_ms);
        record.problem = None;
        match pruned {
            Some(Ok(warning)) => write_emptied_warning(&context, self.name(), warning).await?,
            Some(Err(why)) => {
                record.problem = Some(format!("{} cannot delete old backups: {why}", node.name))
            }
            None => {}
        }
        write(&context, &record).await?;
        record.problem.map_or(Ok(()), |problem| Err(problem.into()))
    }

    async fn describe_failure(&self, node: &NodeShared, why: &BackupFailure) -> String {
        let what = if self.take_shards.is_some() { "backup of all shards" } else { "backup" };
        let problem = format!("the last scheduled {what} has failed on {}: {}", node.name, with_sources(why));
        let (BackupFailure::File(_) | BackupFailure::Location(_), Ok(header)) = (why, home_header(node))
        else {
            return problem;
        };

        let failed = StoredBackup::new(&header, 0, 0);
        match runtime::within(EXPLAIN_WITHIN, self.rotation.explain_failure(&failed)).await.flatten() {
            Some(advice) => format!("{problem}; {advice}"),
            None => problem,
        }
    }

    async fn take(&self, node: &Node, now_ms: u64) -> Result<StoredBackup, BackupFailure> {
        match self.take_shards {
            Some(take) => self.take_of_shards(node, take, now_ms).await,
            None => self.take_of_cluster(&node.inner, now_ms).await,
        }
    }

    async fn take_of_shards(
        &self,
        node: &Node,
        take: TakeShards,
        now_ms: u64,
    ) -> Result<StoredBackup, BackupFailure> {
        let rotation = &self.rotation;
        let home = home_header(&node.inner)?;
        let begun = StoredBackup::of(Scope::Shards, &home, now_ms, 0);
        let before = rotation.location.listing().await.unwrap_or_default();
        rotation.delete_unfinished(&before, &begun).await;

        let files = rotation.location.shard_files(&begun);
        let stored = match take(node.clone(), &files).await {
            Ok(mut manifest) => {
                manifest.home_log_index = home.log_index.0;
                let backup = StoredBackup::of(Scope::Shards, &home, now_ms, manifest.records);
                rotation.store_manifest(&before, backup, &manifest).await
            }
            Err(why) if files.has_failed_write() => Err(BackupFailure::Location(why)),
            Err(why) => Err(AdminError::not_ready(why).into()),
        };

        // The files of the shards that have answered may have filled the volume that the home's own backups need.
        if stored.is_err() {
            let after = rotation.location.listing().await.unwrap_or_default();
            rotation.delete_unfinished(&after, &begun).await;
        }
        stored
    }

    async fn take_of_cluster(&self, node: &NodeShared, now_ms: u64) -> Result<StoredBackup, BackupFailure> {
        // Before the view, so that no backup of a later view gets a lower rank. A location that cannot be listed still gets
        // its backup, and the pruning reports the failure.
        let before = self.rotation.location.listing().await.unwrap_or_default();
        let (header, source) = source(node, &[], ReadMode::Linearizable).await?;
        let bytes = expected_file_bytes(source.records_total(), source.payload_bytes());
        let backup = StoredBackup { bytes, ..StoredBackup::new(&header, now_ms, source.records_total()) };
        let restarts = restarts(node);
        let next = |mut source: BackupSource| async move {
            blocking(move || Ok(source.next_part(PART_BYTES)?.map(|part| (part.bytes.into(), source))))
                .await?
        };
        self.rotation
            .store(&before, backup, &header, &restarts, stream::try_unfold(source, next).boxed())
            .await
    }
}

fn restarts(node: &NodeShared) -> BTreeMap<String, u64> {
    let rows = store_view(node).ok().and_then(|view| read::all::<RestartedTable>(&view).ok());
    rows.into_iter().flatten().map(|row| (row.record.name, row.record.log_index)).lean_collect()
}

/// What names and ranks a backup of all shards.
fn home_header(node: &NodeShared) -> Result<BackupHeader, AdminError> {
    let view = store_view(node).map_err(|error| AdminError::not_ready(error.to_string()))?;
    Ok(BackupHeader {
        cluster_name: node.config.cluster_name.clone(),
        cluster_id: view.system().cluster.as_ref().map_or(0, |cluster| cluster.id),
        log_index: view.applied_index(),
        ..BackupHeader::default()
    })
}

async fn write_emptied_warning(
    context: &SingletonContext,
    job: &str,
    warning: Option<String>,
) -> Result<(), TaskError> {
    let shown = BackupRecord::emptied_warning(&*store_view(&context.node().inner)?, job);
    if shown == warning {
        return Ok(());
    }
    write(context, &BackupRecord::with_emptied_warning(job, warning)).await
}

async fn write(context: &SingletonContext, record: &BackupRecord) -> Result<(), TaskError> {
    let node = &context.node().inner;
    create_system_table(node, BackupRecord::table_def()).await?;
    let request = Request::guarded(Guard::Token(context.token().clone()), Op::System(SystemOp::put(record)));
    node.write(request, runtime::after(node.config.write_timeout())).await?;
    Ok(())
}
