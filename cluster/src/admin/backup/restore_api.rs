//! Restores and imports as programs call them.

use std::path::Path;
use std::sync::Arc;

use futures::future::BoxFuture;
use tabularaft_schema::TableName;
use tabularaft_store::BackupReader;
use tokio::sync::mpsc;

use super::counters::Counters;
use super::error::BackupFailure;
use super::feed::{self, Pull, WAITING_MAX, blocking};
use super::options::{RestoreOptions, RestoreSettings};
use super::progress::OnProgress;
use super::report::{RestoreOutcome, RestoreReport};
use super::restore::{Overview, RestoreTask, restore};
use super::shard_parts::ShardHolding;
use crate::admin::AdminClient;
use crate::admin::protocol::control_request::SKIP_IDS_UNCHOSEN;
use crate::admin::protocol::{OperationStatus, ReadMode};
use crate::node::handle::Node;
use crate::node::shared::NodeShared;

/// # Restores
impl Node {
    /// Restores tables of a backup into this node's cluster, which may have other nodes and node names than
    /// the cluster of the backup. The whole file is checked before anything is done; the tables appear
    /// atomically and complete, or not at all.
    ///
    /// Every node holds a restored table as its definition says, unless it had a mode of its own for the table that is
    /// replaced. Owned tables and tables with local content are
    /// created empty where they are missing.
    ///
    /// Running programs migrate and index a table before it gets its name. Sequences and versions only rise, and no
    /// expiry rule returns that the cluster's table has lost.
    ///
    /// # Cancel safety
    ///
    /// A restore whose future is dropped leaves hidden tables behind, which the next restore of the same tables
    /// removes.
    ///
    /// # Errors
    ///
    /// See [`BackupFailure`].
    pub async fn restore(
        &self,
        file: impl AsRef<Path>,
        options: &RestoreOptions,
    ) -> Result<RestoreReport, BackupFailure> {
        self.restore_with(file, &options.clone().into()).await.map(RestoreOutcome::into_report)
    }

    /// As [`Node::restore`], with further settings. It returns the warnings, which [`Node::restore`] only logs.
    ///
    /// # Errors
    ///
    /// See [`BackupFailure`].
    ///
    /// # Cancel safety
    ///
    /// As [`Node::restore`].
    pub async fn restore_with(
        &self,
        file: impl AsRef<Path>,
        settings: &RestoreSettings,
    ) -> Result<RestoreOutcome, BackupFailure> {
        restore_file(&self.inner, file.as_ref(), settings).await
    }

    /// Marks tables whose records refer to each other, such as sessions and their queues. While this node runs, a restore into
    /// its cluster replaces all of these tables or none, and merges into none. A restore under other names stays possible.
    pub fn restore_only_together(&self, tables: &[TableName]) {
        self.inner.admin.restore_groups.lock().insert(tables.iter().cloned().collect());
    }

    /// Copies a table from another cluster; `source` is connected to one of its nodes. Otherwise as
    /// [`Node::restore`].
    ///
    /// # Errors
    ///
    /// See [`BackupFailure`].
    ///
    /// # Cancel safety
    ///
    /// As [`Node::restore`].
    pub async fn import(
        &self,
        source: &AdminClient,
        table: &TableName,
        options: &RestoreOptions,
    ) -> Result<RestoreReport, BackupFailure> {
        let settings = options.clone().into();
        let task = RestoreTask {
            client: &AdminClient::local(&self.inner),
            local: Some(&self.inner),
            settings: &settings,
        };
        import(task, source, table, &mut |_| {}).await.map(RestoreOutcome::into_report)
    }
}

impl AdminClient {
    /// Restores tables of a local backup file into the node's cluster; see [`Node::restore`].
    ///
    /// # Errors
    /// See [`BackupFailure`].
    ///
    /// # Cancel safety
    ///
    /// As [`Node::restore`].
    pub async fn restore(
        &self,
        file: &Path,
        options: &RestoreOptions,
        progress: impl FnMut(&OperationStatus) + Send,
    ) -> Result<RestoreReport, BackupFailure> {
        self.restore_with(file, &options.clone().into(), progress).await.map(RestoreOutcome::into_report)
    }

    /// As [`AdminClient::restore`], with further settings; see [`Node::restore_with`].
    ///
    /// # Errors
    /// See [`BackupFailure`].
    ///
    /// # Cancel safety
    ///
    /// As [`Node::restore`].
    pub async fn restore_with(
        &self,
        file: &Path,
        settings: &RestoreSettings,
        mut progress: impl FnMut(&OperationStatus) + Send,
    ) -> Result<RestoreOutcome, BackupFailure> {
        from_file(RestoreTask { client: self, local: None, settings }, file, &mut progress).await
    }

    /// Checks the file and reports what a restore would do, without doing it.
    ///
    /// # Errors
    /// As the restore.
    ///
    /// # Cancel safety
    ///
    /// Safe: dropping the future changes nothing.
    pub async fn restore_dry_run(
        &self,
        file: &Path,
        options: &RestoreOptions,
    ) -> Result<RestoreReport, BackupFailure> {
        let settings = RestoreSettings { dry_run: true, ..options.clone().into() };
        self.restore_with(file, &settings, |_| {}).await.map(RestoreOutcome::into_report)
    }

    /// Copies a table of the cluster of `source` into the node's cluster; see [`Node::import`].
    ///
    /// # Errors
    /// See [`BackupFailure`].
    ///
    /// # Cancel safety
    ///
    /// As [`Node::restore`].
    pub async fn import(
        &self,
        source: &AdminClient,
        table: &TableName,
        options: &RestoreOptions,
        progress: impl FnMut(&OperationStatus) + Send,
    ) -> Result<RestoreReport, BackupFailure> {
        let settings = options.clone().into();
        self.import_with(source, table, &settings, progress).await.map(RestoreOutcome::into_report)
    }

    /// As [`AdminClient::import`], with further settings; see [`Node::restore_with`].
    ///
    /// # Errors
    /// See [`BackupFailure`].
    ///
    /// # Cancel safety
    ///
    /// As [`Node::restore`].
    pub async fn import_with(
        &self,
        source: &AdminClient,
        table: &TableName,
        settings: &RestoreSettings,
        mut progress: impl FnMut(&OperationStatus) + Send,
    ) -> Result<RestoreOutcome, BackupFailure> {
        import(RestoreTask { client: self, local: None, settings }, source, table, &mut progress).await
    }
}

/// As [`Node::restore_with`], also for a node that does not serve yet.
pub(crate) fn restore_file<'a>(
    node: &'a Arc<NodeShared>,
    file: &'a Path,
    settings: &'a RestoreSettings,
) -> BoxFuture<'a, Result<RestoreOutcome, BackupFailure>> {
    Box::pin(async move {
        let task = RestoreTask { client: &AdminClient::local(node), local: Some(node), settings };
        from_file(task, file, &mut |_| {}).await
    })
}

/// The unsafe order is to load records while the file is being read: damage at its end is then found only after
/// much work. So the whole file is checked first.
fn from_file<'a>(
    task: RestoreTask<'a>,
    path: &'a Path,
    on_progress: OnProgress<'a>,
) -> BoxFuture<'a, Result<RestoreOutcome, BackupFailure>> {
    Box::pin(async move {
        let checked = path.to_owned();
        let overview = blocking(move || check_file(&checked)).await??;

        // A merge cannot be undone, so a record that the table would refuse for its size must be found before the first write.
        if task.settings.options.on_existing.merges() && !task.settings.dry_run {
            let settings = RestoreSettings { dry_run: true, ..task.settings.clone() };
            read_file(RestoreTask { settings: &settings, ..task }, path, &overview, &mut |_| {}).await?;
        }
        read_file(task, path, &overview, on_progress).await
    })
}

fn check_file(path: &Path) -> Result<Overview, BackupFailure> {
    let mut reader = BackupReader::open(path)?;
    let counters = Counters::read(&mut reader)?;
    let records = reader.verify()?.records;
    let holding = ShardHolding::read(&mut BackupReader::open(path)?)?;
    Ok(Overview { records, counters, holding })
}

async fn read_file(
    task: RestoreTask<'_>,
    path: &Path,
    overview: &Overview,
    on_progress: OnProgress<'_>,
) -> Result<RestoreOutcome, BackupFailure> {
    let (items, taken) = mpsc::channel(WAITING_MAX);
    let feeding = feed::from_file(path.to_owned(), items);
    futures::join!(feeding, Box::pin(restore(task, taken, overview, on_progress))).1
}

fn import<'a>(
    task: RestoreTask<'a>,
    source: &'a AdminClient,
    table: &'a TableName,
    on_progress: OnProgress<'a>,
) -> BoxFuture<'a, Result<RestoreOutcome, BackupFailure>> {
    Box::pin(async move {
        let pull = Pull::begin(source, vec![table.clone()], ReadMode::Linearizable).await?;

        // The counters are read after the table's view is taken, so that they cover every id in the table.
        let overview = match Counters::fetch(source).await {
            Ok(counters) => Overview { counters, records: pull.records_total, holding: None },
            Err(failure) => {
                pull.end().await;
                return Err(failure);
            }
        };

        // The stream also has the counters. They are current, so no id has to be skipped.
        let mut settings = task.settings.clone();
        settings.options.tables = vec![table.clone()];
        if settings.skip_ids == SKIP_IDS_UNCHOSEN {
            settings.skip_ids = 0;
        }
        let task = RestoreTask { settings: &settings, ..task };

        let (items, taken) = mpsc::channel(WAITING_MAX);
        let feeding = feed::from_node(pull, format!("what {} sent", source.address()), items);
        futures::join!(feeding, Box::pin(restore(task, taken, &overview, on_progress))).1
    })
}
