//! Takes a backup of all shards, while records are written and slots move.
//!
//! A file is one view of a shard, with the shard's `Holding` at that log index. So the file has all records of the slots that
//! this `Holding` names. Each slot counts in the first file that has it. A slot that has moved to a shard that was read already is
//! in no file, and that shard is read again.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Display;
use std::fs::{self, File};
use std::io;
use std::path::{Path, PathBuf};
use std::time::Duration;

use futures::future::BoxFuture;
use tabularaft::admin::AdminClient;
use tabularaft::internal::raw::{SLOTS, Shape, blocking};
use tabularaft::internal::sharded_rules::table_facts;
use tabularaft::internal::store::os::directory_sync::sync_dir;
use tabularaft::internal::{Counters, FileShare, ShardFiles, ShardsManifest};
use tabularaft::table::Progress;
use tabularaft::{Node, Record as _};

use super::report::ShardsBackupReport;
use super::summary::FileSummary;
use crate::error::{ShardError, refused};
use crate::records::{Catalog, Holding, stored_name};
use crate::routing::Shard;
use crate::shards::Shards;
use crate::survey::Survey;

/// A rebalance moves each slot once, so it needs two rounds.
const ROUNDS_MAX: u32 = 8;
/// The job may begin while `shards create` still runs, which is no failure of the backups.
const CREATION_PAUSE: Duration = Duration::from_millis(250);
const CREATION_PAUSES_MAX: u32 = 20;

type OnProgress<'a> = &'a mut (dyn FnMut(&str, Progress) + Send);

/// Lets this node take the scheduled backups of all shards, whenever it has a schedule and its cluster is a home.
pub(crate) fn offer_to_schedule(node: &Node) {
    node.offer_shard_backups(take_scheduled);
}

fn take_scheduled(node: Node, files: &ShardFiles) -> BoxFuture<'_, Result<ShardsManifest, String>> {
    Box::pin(async move {
        let home = node.client();
        let mut opened = Shards::open(&home).await;
        for _ in 0..CREATION_PAUSES_MAX {
            if matches!(opened, Err(ShardError::Refused(_))) {
                tokio::time::sleep(CREATION_PAUSE).await;
                opened = Shards::open(&home).await;
            }
        }

        let shards = opened.map_err(|error| error.to_string())?;
        shards.take(files, &mut |_, _| {}).await.map_err(|error| error.to_string())
    })
}

/// # Backups
impl Shards {
    /// Backs up all sharded tables into a new folder, which gets its name when the backup is complete. Each shard is
    /// read at another moment, and each slot is from one moment. Slots may move meanwhile. `progress` gets the name of
    /// the shard being read.
    ///
    /// # Errors
    /// [`ShardError::Failed`] if a shard does not answer. [`ShardError::Refused`] if the folder exists, a slot has no holder
    /// or two, or a table has different fields in two shards.
    ///
    /// # Cancel safety
    /// Dropping the future cancels the backup; no incomplete folder is left.
    pub async fn backup(
        &self,
        folder: &Path,
        mut progress: impl FnMut(&str, Progress) + Send,
    ) -> Result<ShardsBackupReport, ShardError> {
        self.boxed_backup(folder, &mut progress).await
    }

    /// Boxed, so that callers do not compile the body again.
    fn boxed_backup<'a>(
        &'a self,
        folder: &'a Path,
        progress: OnProgress<'a>,
    ) -> BoxFuture<'a, Result<ShardsBackupReport, ShardError>> {
        Box::pin(async move {
            if folder.try_exists().map_err(|error| unwritable(folder, error))? {
                return refused(format!("{} exists; name a new folder", folder.display()));
            }
            if self.catalog().await?.record.tables.is_empty() {
                return refused("there is no sharded table to back up");
            }

            let unfinished = parent_of(folder)
                .and_then(tempfile::tempdir_in)
                .map_err(|error| unwritable(folder, error))?;
            let manifest = self.take(&ShardFiles::in_folder(unfinished.path()), progress).await?;
            let report = ShardsBackupReport {
                tables: manifest.tables.len(),
                records: manifest.records,
                ..ShardsBackupReport::default()
            };

            let folder = folder.to_owned();
            blocking(move || {
                complete(&manifest, unfinished.path(), &folder).map_err(|error| unwritable(&folder, error))
            })
            .await?;
            Ok(report)
        })
    }

    /// Stores the files, and returns their manifest.
    async fn take(&self, files: &ShardFiles, progress: OnProgress<'_>) -> Result<ShardsManifest, ShardError> {
        let (catalog, survey) = self.survey_whole().await?;
        let mut backup = UnfinishedBackup {
            files,
            manifest: ShardsManifest {
                format: ShardsManifest::FORMAT,
                tables: catalog.tables,
                ..ShardsManifest::default()
            },
            missing: (0..SLOTS).map(|slot| (slot, newest_epoch(&survey, slot))).collect(),
            shapes: BTreeMap::new(),
        };

        for _ in 0..ROUNDS_MAX {
            for shard in self.router.shards() {
                let known = shard.read().await?;
                if !backup.missing_slots_in(&known.holding).is_empty() {
                    backup.add(&shard, progress).await.map_err(|error| error.at(&shard.name))?;
                }
                if backup.missing.is_empty() {
                    // Last, so that the counters cover every id in the files.
                    self.add_counters(&mut backup.manifest).await?;
                    return Ok(backup.manifest);
                }
            }
            // The slots may have gone to a new shard.
            self.catalog().await?;
        }
        Err(ShardError::Busy(format!(
            "{} slots were on none of the shards when those were read; see `store-admin shards status`, and try again",
            backup.missing.len()
        )))
    }

    async fn add_counters(&self, manifest: &mut ShardsManifest) -> Result<(), ShardError> {
        let home = self.router.home.admin().await?;
        if let Some(counters) = Counters::fetch(&home).await? {
            manifest.counters = counters;
            manifest.counters_cluster = Some(cluster_id_of(&home).await?);
        }
        Ok(())
    }

    /// Fails unless every shard answers, and each slot outside a move has one holder.
    pub(super) async fn survey_whole(&self) -> Result<(Catalog, Survey), ShardError> {
        let catalog = self.catalog().await?.record;
        let survey = self.survey().await.all()?;

        // The shards were asked at different moments, so the survey may show a later move as a fault.
        if self.catalog().await?.record.epoch == catalog.epoch {
            let unheld = survey.unheld(&catalog).len();
            if unheld > 0 {
                return refused(format!(
                    "{unheld} slots have no shard; first fill them with `store-admin shards refill`, which changes no \
                     other slot, or let them begin empty with `shards assign`"
                ));
            }
            let doubled = survey.doubled(&catalog).len();
            if doubled > 0 {
                return refused(format!(
                    "{doubled} slots have two shards; run `store-admin shards reconcile`"
                ));
            }
        }
        catalog.check_reconciled()?;
        Ok((catalog, survey))
    }
}

pub(super) async fn cluster_id_of(node: &AdminClient) -> Result<String, ShardError> {
    Ok(format!("{:032x}", node.status().await?.position.cluster_id()))
}

fn newest_epoch(survey: &Survey, slot: u16) -> u64 {
    survey.answered.values().map(|route| route.known.holding.epoch(slot)).max().unwrap_or(0).max(1)
}

struct UnfinishedBackup<'a> {
    files: &'a ShardFiles,
    manifest: ShardsManifest,
    /// The slots that are in no file yet, each with its epoch when the backup began. A source still names a slot after the
    /// target has begun to serve it, in a lower epoch and without the newest writes.
    missing: BTreeMap<u16, u64>,
    /// The first shard that was read with each table, and the table's shape there.
    shapes: BTreeMap<String, (String, Shape)>,
}

impl UnfinishedBackup<'_> {
    fn missing_slots_in(&self, holding: &Holding) -> BTreeSet<u16> {
        let held = self.missing.iter().filter(|(slot, epoch)| holding.epoch(**slot) >= **epoch);
        held.map(|(slot, _)| *slot).collect()
    }

    async fn add(&mut self, shard: &Shard, progress: OnProgress<'_>) -> Result<(), ShardError> {
        let key = self.free_key(&shard.name);
        let summary = self.store(shard, &key, progress).await?;
        let is_listed_cluster = format!("{:032x}", summary.header.cluster_id) == shard.listed.cluster;
        let Some(holding) = summary.holding.as_ref().filter(|it| is_listed_cluster && it.name == shard.name)
        else {
            return refused(format!(
                "another cluster has answered for shard {}; run `store-admin shards reconcile`",
                shard.name
            ));
        };
        self.compare_shapes(&shard.name, &summary)?;

        let restarted_at = restarts(shard, &summary).await?;
        let slots = self.missing_slots_in(holding);
        self.missing.retain(|slot, _| !slots.contains(slot));
        let records = summary.records_in(&slots);
        self.manifest.records += records.values().sum::<u64>();
        self.manifest.shards.insert(key.clone(), summary.header.log_index.0);
        self.manifest.files.insert(
            key,
            FileShare { bytes: summary.bytes, records, slots: Vec::from_iter(slots), restarted_at },
        );
        Ok(())
    }

    /// No name of a shard has a dot.
    fn free_key(&self, shard: &str) -> String {
        let earlier = self.manifest.files.keys().filter(|key| key.split('.').next() == Some(shard));
        match earlier.count() {
            0 => shard.to_owned(),
            count => format!("{shard}.{}", count + 1),
        }
    }

    async fn store(
        &self,
        shard: &Shard,
        key: &str,
        progress: OnProgress<'_>,
    ) -> Result<FileSummary, ShardError> {
        let mut tables = vec![Holding::declaration().def.name.clone()];
        for table in self.manifest.tables.keys() {
            tables.push(stored_name(table)?);
        }

        let client = shard.admin().await?;
        let name = self.files.name_of(key);
        let mut summary = FileSummary::default();
        let stored = self.files.store(&name, &client, tables, |item, amount| {
            summary.add(item, &self.manifest.tables);
            progress(&shard.name, amount);
        });
        stored.await?;
        Ok(summary)
    }

    /// No table could take the records of both shards.
    fn compare_shapes(&mut self, shard: &str, summary: &FileSummary) -> Result<(), ShardError> {
        for part in summary.parts.values() {
            let (other, first) = self
                .shapes
                .entry(part.table.clone())
                .or_insert_with(|| (shard.to_owned(), part.shape.clone()));
            if !part.shape.layout.encodes_as(&first.layout) {
                return refused(format!(
                    "table {} has different fields in the shards {other} and {shard}; finish its change on all shards, \
                     or back up each shard with `store-admin backup --this-cluster-only`",
                    part.table
                ));
            }
        }
        Ok(())
    }
}

/// The log index at which each part had last restarted empty before its file was taken.
async fn restarts(shard: &Shard, summary: &FileSummary) -> Result<BTreeMap<String, u64>, ShardError> {
    let names = summary.parts.values().map(|part| part.shape.def.name.clone()).collect();
    let facts = table_facts(&shard.admin().await?, names).await?;
    let restarts = summary
        .parts
        .values()
        .filter_map(|part| Some((part.table.clone(), facts.get(&part.shape.def.name)?.restarted_at?)));
    Ok(restarts.filter(|(_, log_index)| *log_index <= summary.header.log_index.0).collect())
}

/// Writes the manifest, and renames the folder. The rename comes after the syncs, so a folder with that name is
/// complete also after a power loss.
fn complete(manifest: &ShardsManifest, unfinished: &Path, folder: &Path) -> io::Result<()> {
    let path = unfinished.join(ShardFiles::MANIFEST);
    fs::write(&path, serde_json::to_vec(manifest)?)?;
    // Windows syncs only a file that is open for writing.
    File::options().write(true).open(path)?.sync_all()?;
    sync_dir(unfinished)?;

    fs::rename(unfinished, folder)?;
    sync_dir(&parent_of(folder)?)
}

fn parent_of(folder: &Path) -> io::Result<PathBuf> {
    Ok(std::path::absolute(folder)?.with_file_name(""))
}

fn unwritable(folder: &Path, error: impl Display) -> ShardError {
    ShardError::Refused(format!("cannot write {}: {error}", folder.display()))
}
