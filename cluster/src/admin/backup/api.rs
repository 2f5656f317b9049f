//! Backups as programs call them.

use std::io::Write;
use std::path::Path;

use tabularaft_store::{BackupFile, BackupReader};

use super::error::BackupFailure;
use super::feed::blocking;
use super::options::BackupOptions;
use super::progress::OnProgress;
use super::report::BackupReport;
use super::take;
use crate::admin::AdminClient;
use crate::admin::protocol::OperationStatus;
use crate::node::handle::Node;

/// # Backups
impl Node {
    /// Writes a backup of this node's tables at one log index, while reads and writes continue. The file
    /// appears under its name only when it is complete. Of a sharded table it has only this cluster's part; `Shards::backup`
    /// of `tabularaft-shards` covers all shards.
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
        to_file(&AdminClient::local(&self.inner), file.as_ref(), options, &mut |_| {}).await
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
        take::take(&AdminClient::local(&self.inner), "the backup".to_owned(), out, options, &mut |_| {}).await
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
        to_file(self, file, options, &mut progress).await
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
        take::take(self, "the backup".to_owned(), out, options, &mut progress).await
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
    client: &AdminClient,
    path: &Path,
    options: &BackupOptions,
    on_progress: OnProgress<'_>,
) -> Result<BackupReport, BackupFailure> {
    let created = path.to_owned();
    let file = blocking(move || BackupFile::create(&created)).await??;
    let (file, report) = take::take(client, path.display().to_string(), file, options, on_progress).await?;
    blocking(move || file.finish()).await??;
    Ok(report)
}
