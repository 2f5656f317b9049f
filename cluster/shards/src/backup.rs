//! A backup of the sharded tables: a folder with one backup file for each shard, and a manifest.

use std::collections::BTreeMap;
use std::fmt::Display;
use std::fs::{self, File};
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use serde::{Deserialize, Serialize};
use tabularaft::admin::AdminClient;
use tabularaft::admin::protocol::{OperationStatus, ReadMode};
use tabularaft::remote::raw::{self, Selection, Shape, UntypedTable as _, Writes, blocking};
use tabularaft::store::IndexBounds;
use tabularaft::{BackupOptions, BackupReader, Progress, RemoteError, Secret, TableName, text_file};

use crate::error::{ShardError, Steps, refused};
use crate::parts::Parts;
use crate::records::{PART_SUFFIX, stored_name};
use crate::shards::Shards;
use crate::status::ShardStatus;

const MANIFEST: &str = "shards.json";
const MANIFEST_BYTES_MAX: u64 = 16 << 20;
const FORMAT: u32 = 1;

/// Persistent: add fields, never change one.
#[derive(Serialize, Deserialize)]
struct Manifest {
    format: u32,
    /// How many fields the partition key of each table has.
    tables: BTreeMap<String, u32>,
    /// The log index of each shard's file, so that no file of another backup is taken for it.
    shards: BTreeMap<String, u64>,
    /// The records in all files.
    records: u64,
}

/// What [`Shards::backup`] or [`Shards::restore`] has copied.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct ShardsBackupReport {
    /// The number of sharded tables.
    pub tables: usize,
    /// The number of records in all of these tables.
    pub records: u64,
    /// Where a restored table differs from the table in the backup.
    pub warnings: Vec<String>,
}

/// # Backup and restore
impl Shards {
    /// Backs up all sharded tables into a new folder, which gets its name when the backup is complete. Each shard is
    /// read at another moment. `secret` is that of the shards, and `progress` gets the name of the shard being read.
    ///
    /// # Errors
    /// [`ShardError::Busy`] if slots are moved meanwhile, and [`ShardError::Refused`] if the folder exists or
    /// [`verify`](Self::verify) finds a fault.
    ///
    /// # Cancel safety
    /// Dropping the future cancels the backup; no incomplete folder is left.
    pub async fn backup(
        &self,
        folder: &Path,
        secret: Option<Secret>,
        mut progress: impl FnMut(&str, Progress) + Send,
    ) -> Result<ShardsBackupReport, ShardError> {
        if folder.try_exists().map_err(|error| unwritable(folder, error))? {
            return refused(format!("{} exists; name a new folder", folder.display()));
        }
        let before = self.status().await?;
        // Each record must be in exactly one file.
        if let Some(fault) = self.verify().await?.first() {
            return refused(format!(
                "{fault}; correct that, or back up each shard with `store-admin backup`"
            ));
        }
        if before.tables.is_empty() {
            return refused("there is no sharded table to back up");
        }

        let unfinished =
            parent_of(folder).and_then(tempfile::tempdir_in).map_err(|error| unwritable(folder, error))?;
        let tables = before.tables.keys().map(|name| stored_name(name)).collect::<Result<_, _>>()?;
        let options = BackupOptions { tables, read: ReadMode::Linearizable };
        let mut manifest =
            Manifest { format: FORMAT, tables: before.tables, shards: BTreeMap::new(), records: 0 };
        for shard in before.shards.iter().filter(|shard| shard.slots != Some(0)) {
            let client = self.admin_client(shard, secret.clone()).await?;
            let file = file_of(unfinished.path(), &shard.name);
            let tell = |status: &OperationStatus| progress(&shard.name, status.progress);
            let taken = client.backup(&file, &options, tell).await;
            let taken = taken.map_err(|failure| ShardError::from(failure).at(&shard.name))?;
            manifest.shards.insert(shard.name.clone(), taken.log_index);
            manifest.records += taken.records;
        }

        if !before.moves.is_empty() || self.epoch().await? != before.epoch {
            return Err(ShardError::Busy(
                "slots were moved meanwhile, so no backup is left; run it again".to_owned(),
            ));
        }
        let report = ShardsBackupReport {
            tables: manifest.tables.len(),
            records: manifest.records,
            warnings: Vec::new(),
        };
        let folder = folder.to_owned();
        blocking(move || {
            manifest.complete(unfinished.path(), &folder).map_err(|error| unwritable(&folder, error))
        })
        .await?;
        Ok(report)
    }

    /// Writes the records of a [`backup`](Self::backup) into these shards, which may differ from those of the backup.
    /// Missing tables are created. A table that has records is refused, unless `merges` is true: then the backup's
    /// records overwrite those with the same keys.
    ///
    /// # Errors
    /// A restore is not atomic. If the error [may have happened](ShardError::may_have_happened), a call with `merges`
    /// completes the restore.
    ///
    /// # Cancel safety
    /// If the future is dropped, a part may be done; a call with `merges` completes it.
    pub async fn restore(
        &self,
        folder: &Path,
        merges: bool,
        mut progress: impl FnMut(Progress) + Send,
    ) -> Result<ShardsBackupReport, ShardError> {
        let checked = folder.to_owned();
        let manifest = blocking(move || Manifest::read_and_check(&checked)).await?;
        if !merges {
            self.check_empty(&manifest).await?;
        }

        let mut restore = Restore {
            shards: self,
            manifest: &manifest,
            steps: Steps::default(),
            report: ShardsBackupReport { tables: manifest.tables.len(), ..ShardsBackupReport::default() },
        };
        for shard in manifest.shards.keys() {
            let loaded = restore.load_file(folder, shard, &mut progress).await;
            restore.steps.check(loaded)?;
        }
        Ok(restore.report)
    }

    /// A connection for administrative requests to the first seed of the shard that answers.
    ///
    /// # Cancel safety
    /// Safe: dropping the future changes nothing.
    #[doc(hidden)]
    pub async fn admin_client(
        &self,
        shard: &ShardStatus,
        secret: Option<Secret>,
    ) -> Result<AdminClient, ShardError> {
        for seed in &shard.seeds {
            let timeout = raw::timeout(&self.router.home);
            if let Ok(client) = AdminClient::connect(seed, secret.clone(), timeout).await {
                return Ok(client);
            }
        }
        let why =
            format!("no seed of shard {} answers; `store-admin shards set-seeds` names others", shard.name);
        Err(RemoteError::Unavailable(why).into())
    }

    async fn check_empty(&self, manifest: &Manifest) -> Result<(), ShardError> {
        for name in self.status().await?.tables.into_keys() {
            if !manifest.tables.contains_key(&name) {
                continue;
            }
            let mut parts = self.parts(&name, None).await?;
            parts.is_linearizable = true;
            let mut first = Selection::of_keys(parts.shape(), IndexBounds::ALL);
            first.limit = 1;
            if parts.count(first).await? > 0 {
                return refused(format!(
                    "the sharded table {name} has records; --merge adds those of the backup"
                ));
            }
        }
        Ok(())
    }
}

/// A restore that is under way.
struct Restore<'a> {
    shards: &'a Shards,
    manifest: &'a Manifest,
    steps: Steps,
    report: ShardsBackupReport,
}

impl Restore<'_> {
    /// Writes the records that one shard had at the backup.
    async fn load_file(
        &mut self,
        folder: &Path,
        shard: &str,
        progress: &mut (dyn FnMut(Progress) + Send),
    ) -> Result<(), ShardError> {
        let file = file_of(folder, shard);
        let mut reader = blocking(move || BackupReader::open(&file)).await?;
        let mut tables = Vec::new();
        for shape in self.writable_shapes(&reader, shard) {
            tables.push((self.define(&shape).await?, shape));
            self.steps.note_one();
        }

        loop {
            let batch;
            (batch, reader) = blocking(move || (reader.next_records(), reader)).await;
            let Some((place, records)) = batch? else { return Ok(()) };
            let (parts, shape) = tables.get(place).expect("the reader lists each table");
            let records = records.into_iter().map(|stored| stored.record.into()).collect();
            self.report.records += parts.write(Writes::Put(shape.clone(), records)).await?;
            progress(Progress {
                records: self.report.records,
                records_total: self.manifest.records,
                ..Progress::default()
            });
        }
    }

    fn writable_shapes(&mut self, reader: &BackupReader, shard: &str) -> Vec<Shape> {
        let mut shapes = Vec::new();
        for (table, layout) in reader.tables().iter().zip(reader.layouts()) {
            let mut def = (*table.def).clone();
            if std::mem::take(&mut def.options.read_only) {
                self.report.warnings.push(format!(
                    "table {} was read-only in shard {shard}, and is restored as writable",
                    def.name
                ));
            }
            shapes.push(Shape { def: Arc::new(def), layout: Arc::clone(layout) });
        }
        shapes
    }

    async fn define(&self, shape: &Shape) -> Result<Parts, ShardError> {
        let name = shape.def.name.strip_suffix(PART_SUFFIX);
        let Some((name, fields)) = name.and_then(|name| self.manifest.tables.get_key_value(name)) else {
            return refused(format!("{MANIFEST} does not list table {}", shape.def.name));
        };
        let table: TableName = name.parse().or_else(refused)?;
        let partition_key: Vec<_> = shape.def.key.iter().take(*fields as usize).map(String::as_str).collect();
        self.shards.define(&table, shape.clone(), &partition_key, true).await?;
        self.shards.parts(name, None).await.map_err(ShardError::after_earlier_steps)
    }
}

impl Manifest {
    /// Writes the manifest, and renames the folder. The rename comes after the syncs, so a folder with that name is
    /// complete also after a power loss.
    fn complete(&self, unfinished: &Path, folder: &Path) -> io::Result<()> {
        let file = File::create(unfinished.join(MANIFEST))?;
        serde_json::to_writer_pretty(&file, self)?;
        file.sync_all()?;
        File::open(unfinished)?.sync_all()?;
        fs::rename(unfinished, folder)?;
        File::open(parent_of(folder)?)?.sync_all()
    }

    /// Checks all files, before anything is written.
    fn read_and_check(folder: &Path) -> Result<Self, ShardError> {
        let path = folder.join(MANIFEST);
        let text = text_file::read_path(&path, MANIFEST_BYTES_MAX)
            .or_else(|error| refused(format!("cannot read {}: {error}", path.display())))?;
        let manifest: Self = serde_json::from_str(&text)
            .or_else(|error| refused(format!("{MANIFEST} in {}: {error}", folder.display())))?;
        if manifest.format != FORMAT {
            return refused(format!(
                "the backup has format {}; use the release that has written it",
                manifest.format
            ));
        }

        let mut records = 0;
        for (shard, log_index) in &manifest.shards {
            let mut reader = BackupReader::open(&file_of(folder, shard))?;
            records += reader.verify()?.records;
            if reader.header().log_index.0 != *log_index {
                return refused(format!("{shard}.backup is of another backup than {MANIFEST}"));
            }
        }
        if records != manifest.records {
            return refused(format!(
                "the files that {MANIFEST} lists have {records} of {} records; use an unchanged backup",
                manifest.records
            ));
        }
        Ok(manifest)
    }
}

fn file_of(folder: &Path, shard: &str) -> PathBuf {
    folder.join(format!("{shard}.backup"))
}

fn parent_of(folder: &Path) -> io::Result<PathBuf> {
    Ok(std::path::absolute(folder)?.with_file_name(""))
}

fn unwritable(folder: &Path, error: impl Display) -> ShardError {
    ShardError::Refused(format!("cannot write {}: {error}", folder.display()))
}
