//! Backup, restore and import as programs call them.

use std::io::Write;
use std::path::{Path, PathBuf};

use futures::future::BoxFuture;
use tabularaft_store::{BackupFile, BackupReader};
use tokio::sync::mpsc;

use super::endpoint::Endpoint;
use super::error::BackupFailure;
use super::feed::{self, Pull, WAITING_MAX, blocking};
use super::options::{BackupOptions, RestoreOptions};
use super::report::{BackupReport, RestoreReport};
use super::restore::{self, OnProgress};
use super::take;
use crate::admin::AdminClient;
use crate::admin::protocol::{OperationStatus, ReadMode};
use crate::node::handle::Node;
use tabularaft_schema::TableName;

/// # Backup and restore
impl Node {
    /// Writes a backup of this node's tables at one log index, while reads and writes continue. The file
    /// appears under its name only when it is complete.
    ///
    /// ```
    /// # tokio::runtime::Runtime::new().unwrap().block_on(async {
    /// use tabularaft::{BackupOptions, Node, RestoreOptions};
    /// # #[derive(tabularaft::Record, serde::Serialize, serde::Deserialize)]
    /// # #[record(table = "word", kind = "set", copy = "ram")]
    /// # struct Word { #[key] text: String }
    /// # let dir = tempfile::tempdir()?;
    /// # let file = dir.path().join("monday.backup");
    /// # let node = Node::builder("n1@localhost").diskless().listen("127.0.0.1:0").start().await?;
    /// # node.create_table::<Word>().await?;
    /// node.table::<Word>()?.insert(&Word { text: "hello".into() }).await?;
    /// let report = node.backup(&file, &BackupOptions::default()).await?;
    /// assert_eq!(report.records, 1);
    ///
    /// let other = Node::builder("x9@localhost").diskless().listen("127.0.0.1:0").start().await?;
    /// other.restore(&file, &RestoreOptions::default()).await?;
    /// assert!(other.table::<Word>()?.contains("hello")?);
    /// # other.shutdown().await; node.shutdown().await;
    /// # Ok::<(), Box<dyn std::error::Error>>(()) }).unwrap();
    /// ```
    ///
    /// # Durability
    ///
    /// The file is on disk when this returns.
    ///
    /// # Errors
    ///
    /// See [`BackupFailure`]; no file is left then.
    ///
    /// # Cancel safety
    ///
    /// Dropping the future cancels the backup; no file is left.
    pub async fn backup(
        &self,
        file: impl AsRef<Path>,
        options: &BackupOptions,
    ) -> Result<BackupReport, BackupFailure> {
        to_file(Endpoint::Local(&self.inner), file.as_ref(), options, &mut |_| {}).await
    }

    /// As [`Node::backup`], to any writer, which is returned with the report. It is written to on a separate
    /// thread, and may block.
    ///
    /// # Errors
    ///
    /// See [`BackupFailure`].
    ///
    /// # Cancel safety
    ///
    /// Dropping the future cancels the backup; `out` is dropped.
    pub async fn backup_to<W: Write + Send + 'static>(
        &self,
        out: W,
        options: &BackupOptions,
    ) -> Result<(W, BackupReport), BackupFailure> {
        take::take(Endpoint::Local(&self.inner), "the backup".to_owned(), out, options, &mut |_| {}).await
    }

    /// Restores tables of a backup into this node's cluster, which may have other nodes and node names than
    /// the cluster of the backup. The whole file is checked before anything is done; the tables appear
    /// atomically and complete, or not at all.
    ///
    /// Every node holds a restored table as its definition says, unless it had a mode of its own for the table that is
    /// replaced. Owned tables and tables with local content are
    /// created empty where they are missing.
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
        from_file(Endpoint::Local(&self.inner), file.as_ref(), options, false, &mut |_| {}).await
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
        import(Endpoint::Local(&self.inner), source, table, options, &mut |_| {}).await
    }
}

impl AdminClient {
    /// Writes a backup of the node's tables to a local file; see [`Node::backup`].
    ///
    /// # Errors
    /// See [`BackupFailure`]; no file is left then.
    ///
    /// # Cancel safety
    ///
    /// Dropping the future cancels the backup; no file is left.
    pub async fn backup(
        &self,
        file: &Path,
        options: &BackupOptions,
        mut progress: impl FnMut(&OperationStatus) + Send,
    ) -> Result<BackupReport, BackupFailure> {
        to_file(Endpoint::Remote(self), file, options, &mut progress).await
    }

    /// As [`AdminClient::backup`], to any writer; see [`Node::backup_to`].
    ///
    /// # Errors
    /// See [`BackupFailure`].
    ///
    /// # Cancel safety
    ///
    /// Dropping the future cancels the backup; `out` is dropped.
    pub async fn backup_to<W: Write + Send + 'static>(
        &self,
        out: W,
        options: &BackupOptions,
        mut progress: impl FnMut(&OperationStatus) + Send,
    ) -> Result<(W, BackupReport), BackupFailure> {
        take::take(Endpoint::Remote(self), "the backup".to_owned(), out, options, &mut progress).await
    }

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
        mut progress: impl FnMut(&OperationStatus) + Send,
    ) -> Result<RestoreReport, BackupFailure> {
        from_file(Endpoint::Remote(self), file, options, false, &mut progress).await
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
        from_file(Endpoint::Remote(self), file, options, true, &mut |_| {}).await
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
        mut progress: impl FnMut(&OperationStatus) + Send,
    ) -> Result<RestoreReport, BackupFailure> {
        import(Endpoint::Remote(self), source, table, options, &mut progress).await
    }
}

impl BackupReport {
    /// Reads a whole backup file and reports what it holds; no cluster is needed. Blocks.
    ///
    /// # Errors
    /// [`BackupFailure::File`] names the file and the byte at which it is damaged or ends.
    pub fn of_file(file: &Path) -> Result<Self, BackupFailure> {
        let mut reader = BackupReader::open(file)?;
        let end = reader.verify()?;
        Ok(Self::new(reader.header(), reader.tables(), reader.summaries(), end))
    }
}

async fn to_file(
    endpoint: Endpoint<'_>,
    path: &Path,
    options: &BackupOptions,
    on_progress: OnProgress<'_>,
) -> Result<BackupReport, BackupFailure> {
    let created = path.to_owned();
    let file = blocking(move || BackupFile::create(&created)).await??;
    let (file, report) = take::take(endpoint, path.display().to_string(), file, options, on_progress).await?;
    blocking(move || file.finish()).await??;
    Ok(report)
}

/// The unsafe order is to load records while the file is being read: damage at its end is then found only after
/// much work. So the whole file is checked first.
fn from_file<'a>(
    endpoint: Endpoint<'a>,
    path: &'a Path,
    options: &'a RestoreOptions,
    dry_run: bool,
    on_progress: OnProgress<'a>,
) -> BoxFuture<'a, Result<RestoreReport, BackupFailure>> {
    Box::pin(async move {
        let checked: PathBuf = path.to_owned();
        let report = blocking(move || BackupReport::of_file(&checked)).await??;
        let (items, taken) = mpsc::channel(WAITING_MAX);
        let feeding = feed::from_file(path.to_owned(), items);
        let restoring = restore::restore(endpoint, taken, options, dry_run, report.records, on_progress);
        futures::join!(feeding, restoring).1
    })
}

fn import<'a>(
    endpoint: Endpoint<'a>,
    source: &'a AdminClient,
    table: &'a TableName,
    options: &'a RestoreOptions,
    on_progress: OnProgress<'a>,
) -> BoxFuture<'a, Result<RestoreReport, BackupFailure>> {
    Box::pin(async move {
        let pull = Pull::begin(Endpoint::Remote(source), vec![table.clone()], ReadMode::Linearizable).await?;
        let (records_total, name) = (pull.records_total, format!("what {} sent", source.address()));
        let (items, taken) = mpsc::channel(WAITING_MAX);
        let feeding = feed::from_node(pull, name, items);
        let restoring = restore::restore(endpoint, taken, options, false, records_total, on_progress);
        futures::join!(feeding, restoring).1
    })
}
