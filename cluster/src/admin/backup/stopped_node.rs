//! A backup from the directory of a node that does not run. It changes no file there, and contacts no node.

use std::io::{self, Write};
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use tabularaft_engine::base::debug::impl_debug;
use tabularaft_engine::base::text::joined;
use tabularaft_engine::error::StartError;
use tabularaft_engine::raft;
use tabularaft_schema::{NodeName, TableName};
use tabularaft_store::log::{LogError, LogOptions, RaftLog};
use tabularaft_store::os::files::Opening;
use tabularaft_store::{
    BackupFile, BackupSource, DataDir, DataDirError, Identity, Position, Store, StoreError, StoreOptions,
};

use super::counters::with_counters;
use super::take::Writing;
use super::{BackupFailure, BackupReport};
use crate::admin::handlers::backups::{PART_BYTES, header_of};
use crate::admin::protocol::ReadMode;
use crate::membership::recover::RecoverError;

/// A checkpoint would only fill the memory, so none becomes due.
const CHECKPOINT_BYTES: usize = 1 << 30;
const CHECKPOINT_INTERVAL: Duration = Duration::from_secs(365 * 24 * 60 * 60);

/// The tables in a data directory, or in a retired or discarded folder. All methods block.
pub struct StoppedNode {
    name: NodeName,
    store: Arc<Store>,
    warnings: Vec<String>,
    /// Keeps a node from starting there.
    _dir: DataDir,
}

impl_debug!(StoppedNode, name);

impl StoppedNode {
    /// Reads the checkpoint, and applies the whole log if the log is usable.
    pub fn open(path: &Path) -> Result<Self, RecoverError> {
        let dir = DataDir::inspect(path)?;
        let identity =
            Identity::load_held(&dir)?.ok_or_else(|| RecoverError::NoNode { path: path.to_owned() })?;
        let mut warnings = Vec::new();

        let log = open_log(&dir, &identity, &mut warnings)?;
        let store = open_store(&dir, &identity.node, &log).map_err(StartError::Store)?;

        // A killed node has not stored its newest commit index, so acknowledged writes may lie behind that index.
        let committed = log.committed().max(store.view().applied());
        if let Some(last) = log.bounds().last.filter(|last| Some(*last) > committed) {
            log.set_committed(last);
            warnings.push(format!(
                "the writes after log index {} are included, although the cluster may never have acknowledged them",
                committed.map_or(0, |at| at.index)
            ));
        }
        raft::replay(&store, &log).map_err(RecoverError::Log)?;

        let last = store.view().applied().ok_or_else(|| RecoverError::Log(io::Error::other("it is missing or damaged, and the node has written no checkpoint; use another node or a backup")))?;
        warnings.push(format!(
            "the backup lacks every write that the cluster has made after log index {} of term {}",
            last.index, last.term
        ));
        Ok(Self { name: identity.node, store, warnings, _dir: dir })
    }

    /// What a backup of the `named` tables, or of all tables, may lack.
    pub fn warnings(&self, named: &[TableName]) -> Vec<String> {
        let view = self.store.view();
        let (_, lacking) = self.partition(named);
        let local = view
            .schema()
            .tables()
            .filter(|table| table.def.options.local_content)
            .map(|table| &table.def.name);
        let local = joined(local.filter(|name| named.is_empty() || named.contains(name)), ", ");

        let mut warnings = self.warnings.clone();
        if !lacking.is_empty() {
            warnings.push(format!(
                "the backup lacks the definitions and the records of these tables, which are not on this disk: {}",
                joined(lacking, ", ")
            ));
        }
        if !local.is_empty() {
            warnings
                .push(format!("the backup lacks the records of these tables with local content: {local}"));
        }
        warnings
    }

    /// Writes the `named` tables, or all tables that are on the disk, to a file.
    pub fn backup(&self, path: &Path, named: &[TableName]) -> Result<BackupReport, BackupFailure> {
        let (file, report) = self.backup_to(BackupFile::create(path)?, named)?;
        file.finish()?;
        Ok(report)
    }

    /// The same, to any writer.
    pub fn backup_to<W: Write>(
        &self,
        out: W,
        named: &[TableName],
    ) -> Result<(W, BackupReport), BackupFailure> {
        let (stored, lacking) = self.partition(named);
        if !lacking.is_empty() && (stored.is_empty() || !named.is_empty()) {
            return Err(BackupFailure::Setting(format!(
                "these tables are not on this disk: {}; back them up at a running node, or from another directory",
                joined(lacking, ", ")
            )));
        }

        let view = self.store.view();
        let cluster_name = view.system().cluster.as_ref().map_or("", |cluster| &cluster.name);
        let header = header_of(&view, cluster_name, &self.name);
        let tables = if named.is_empty() { stored } else { with_counters(&view, named, ReadMode::Local) };
        let mut source = BackupSource::new(view, &header, &tables)?;

        let mut writing = Writing::new("the backup".to_owned(), out);
        while let Some(part) = source.next_part(PART_BYTES)? {
            writing = writing.part(&part.bytes)?;
        }
        Ok(writing.finish()?)
    }

    /// The wanted tables that the directory has, and those that the directory lacks.
    fn partition(&self, named: &[TableName]) -> (Vec<TableName>, Vec<TableName>) {
        let view = self.store.view();
        let wanted = view.schema().tables().map(|table| &table.def).filter(|def| match named {
            [] => !def.is_system() && !def.name.is_being_restored(),
            _ => named.contains(&def.name),
        });
        wanted
            .map(|def| def.name.clone())
            .partition(|name| view.table_named(name).is_some_and(|copy| copy.is_ready()))
    }
}

/// An empty log stands in for a log that is missing or damaged.
fn open_log(dir: &DataDir, identity: &Identity, warnings: &mut Vec<String>) -> Result<RaftLog, StartError> {
    let options = LogOptions { files: Arc::clone(dir.files()), ..LogOptions::default() };

    // The check comes first, because opening the log creates what is missing.
    if let Err(DataDirError::Missing { path } | DataDirError::MissingLogEnd { path }) =
        dir.check_complete(identity)
    {
        warnings.push(format!(
            "{} is missing, so the backup may lack writes that this node has acknowledged",
            path.display()
        ));
    }
    match RaftLog::open(&dir.log_dir(), options.clone()) {
        Ok((log, _)) => Ok(log),
        Err(LogError::Corrupt { .. } | LogError::MissingSegment { .. }) => {
            warnings.push(
                "the log is damaged or incomplete, so the backup has only the last checkpoint".to_owned(),
            );
            Ok(RaftLog::in_memory(options))
        }
        Err(error) => Err(error.into()),
    }
}

fn open_store(dir: &DataDir, name: &NodeName, log: &RaftLog) -> Result<Arc<Store>, StoreError> {
    match Store::open(store_options(dir, name, log)) {
        Err(StoreError::MissingLocalTables { file }) => {
            give_up_local_tables(dir, &file).map_err(StoreError::from_io)?;
            Store::open(store_options(dir, name, log))
        }
        opened => opened,
    }
}

fn store_options(dir: &DataDir, name: &NodeName, log: &RaftLog) -> StoreOptions {
    StoreOptions {
        files: Arc::clone(dir.files()),
        checkpoint_bytes: CHECKPOINT_BYTES,
        checkpoint_interval: CHECKPOINT_INTERVAL,
        history_bytes: 0,
        replayed_upto: log.bounds().last.map(Position::log_index),
        purged_upto: log.bounds().purged.map(Position::log_index),
        ..StoreOptions::new(name.clone()).with_dir(dir.path())
    }
}

/// No backup has their records. The marker exists only in memory.
fn give_up_local_tables(dir: &DataDir, file: &Path) -> io::Result<()> {
    dir.files().create_dir_all(file.parent().unwrap_or(dir.path()))?;
    dir.files().open(&file.with_extension("redb.lost"), Opening::Kept).map(drop)
}
