//! A folder or a bucket with scheduled backups.

use std::collections::{BTreeMap, HashMap};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures::{StreamExt as _, TryStreamExt as _, stream};
use litemap::LiteMap;
use tabularaft_engine::base::debug::impl_debug;
use tabularaft_engine::base::runtime;
use tabularaft_store::os::files::FileSystem;

use super::contents::BackupContents;
use super::folder::Folder;
use super::listing::{Listing, in_order};
use super::place::Place;
use super::retention::{HistoryEntry, Retention};
use super::shard_files::ShardFiles;
use super::storage::BackupStorage;
use super::stored::{Scope, StoredBackup};
use super::verification::read_header;
use crate::admin::backup::BackupFailure;

const MARKER_BYTES_MAX: usize = 64 << 20;
/// A refusal of one file, such as an archived one, comes sooner.
const OUTAGE_AFTER: Duration = Duration::from_secs(10);
/// Persistent: the subfolder with the backups of all shards. Scripts that take the newest file do not look into it.
const SHARDS_FOLDER: &str = "shards";

/// Where [scheduled backups](crate::Node::schedule_backups) are kept. Its methods need a tokio runtime with I/O and timers.
#[derive(Clone)]
pub struct BackupLocation {
    pub(super) text: String,
    pub(super) storage: Arc<dyn BackupStorage>,
    /// The backup whose name the text ends in.
    pub(super) named: Option<StoredBackup>,
    pub(super) scope: Scope,
    pub(super) instance_credentials: bool,
}

impl_debug!(BackupLocation, text);

/// What the markers of one cluster say.
#[derive(Default)]
pub(super) struct MarkerHistory {
    pub(super) entries: Vec<HistoryEntry>,
    pub(super) damaged_markers: Vec<String>,
    pub(super) gaps: Vec<HistoryGap>,
}

/// A marker that cannot be read, for example because it is archived. Its backup is no entry, so nothing deletes that backup.
pub(super) struct HistoryGap {
    /// The number of entries before it.
    pub(super) place: usize,
    pub(super) failure: BackupFailure,
}

impl BackupLocation {
    /// A folder, or with the Cargo feature `s3` also `s3://BUCKET/PREFIX`. It sends no request. The endpoint and the credentials
    /// come from the variables `AWS_*`; with `instance_credentials` the machine or the pod may provide the credentials.
    /// If the text ends in `/` and the name of a scheduled backup, only that backup is listed and chosen.
    ///
    /// # Errors
    /// [`BackupFailure::Setting`] for any other text, and if credentials are missing.
    pub fn open(location: &str, instance_credentials: bool) -> Result<Self, BackupFailure> {
        let split =
            location.rsplit_once('/').and_then(|(place, name)| Some((place, StoredBackup::named(name, 0)?)));
        let (place, named) = split.map_or((location, None), |(place, named)| (place, Some(named)));
        let storage: Arc<dyn BackupStorage> = match Place::parse(place)? {
            Place::Folder(path) => Arc::new(Folder(path)),
            #[cfg(feature = "s3")]
            Place::Bucket { name, prefix } => Arc::new(
                super::s3::Bucket::open(name, prefix, instance_credentials)
                    .map_err(BackupFailure::Setting)?,
            ),
            #[cfg(not(feature = "s3"))]
            Place::Bucket { .. } => {
                return Err(BackupFailure::Setting(
                    "backups to S3 need the Cargo feature `s3` of tabularaft".to_owned(),
                ));
            }
        };
        let scope = named.as_ref().map_or(Scope::Cluster, StoredBackup::scope);
        Ok(Self { text: location.to_owned(), storage, named, scope, instance_credentials })
    }

    /// The backups of all shards, which a home cluster with this location takes beside its own backups. [`list`](Self::list)
    /// shows them, and `ShardsBackup` of `tabularaft-shards` reads them.
    ///
    /// # Errors
    /// [`BackupFailure::Setting`] if the location names the backup of one cluster.
    pub fn of_shards(&self) -> Result<Self, BackupFailure> {
        if self.scope == Scope::Shards {
            return Ok(self.clone());
        }
        if self.named.is_some() {
            return Err(BackupFailure::Setting(format!(
                "{} is the backup of one cluster; name the location of the home cluster's scheduled backups",
                self.text
            )));
        }
        let subfolder = format!("{}/{SHARDS_FOLDER}", self.text.trim_end_matches('/'));
        let opened = Self::open(&subfolder, self.instance_credentials)?;
        // Messages name the location as commands take it.
        Ok(Self { text: self.text.clone(), scope: Scope::Shards, ..opened })
    }

    /// The files of a backup of all shards in this location.
    #[doc(hidden)]
    pub fn shard_files(&self, backup: &StoredBackup) -> ShardFiles {
        ShardFiles::scheduled(&self.storage, backup)
    }

    /// The backups of all clusters, the oldest first. Other files are left out. The order of one cluster's backups does not depend
    /// on their times.
    ///
    /// # Errors
    /// [`BackupFailure::Location`].
    ///
    /// # Cancel safety
    /// Safe: dropping the future changes nothing.
    pub async fn list(&self) -> Result<Vec<StoredBackup>, BackupFailure> {
        Ok(self.list_of(&self.listing().await?).await)
    }

    /// As [`list`](Self::list), and says why each backup is kept, by the settings with which its cluster took its last
    /// backup. This reads the marker of each backup.
    ///
    /// # Errors
    /// [`BackupFailure::Location`].
    ///
    /// # Cancel safety
    /// Safe: dropping the future changes nothing.
    pub async fn list_with_reasons(&self) -> Result<Vec<StoredBackup>, BackupFailure> {
        let listing = self.listing().await?;
        let mut backups = self.list_of(&listing).await;
        let clusters: LiteMap<_, _> = backups.iter().map(|it| ((&it.cluster, &it.cluster_id), it)).collect();
        let mut reasons = BTreeMap::new();
        for (_, sample) in clusters {
            reasons.extend(self.reasons_beside(&listing, sample).await.unwrap_or_default());
        }

        for backup in &mut backups {
            backup.kept_by = reasons.remove(&backup.name).unwrap_or_default();
        }
        Ok(backups)
    }

    async fn list_of(&self, listing: &Listing) -> Vec<StoredBackup> {
        let mut backups = listing.backups.clone();
        backups.retain(|backup| self.named.as_ref().is_none_or(|named| named.name == backup.name));
        for backup in &mut backups {
            // A backup that cannot be read is listed all the same, before the others of its cluster.
            let _ = self.read_rank(backup).await;
        }
        in_order(backups)
    }

    /// By the names of the backups of the sample's cluster. `None` if no marker has the settings.
    async fn reasons_beside(
        &self,
        listing: &Listing,
        sample: &StoredBackup,
    ) -> Option<Vec<(String, Vec<String>)>> {
        let (last, _) = *listing.markers_beside(sample).last()?;
        let MarkerHistory { entries: history, .. } = self.history(listing, last, &[]).await;
        let settings = history.iter().rev().find_map(|entry| entry.contents.retention)?;
        let kept = Retention::of(&history, settings).backups.into_iter();
        kept.map(|(place, reasons)| Some((history.get(place)?.backup.name.clone(), reasons))).collect()
    }

    /// Whether the location is a folder that does not exist.
    pub(crate) async fn is_missing_folder(&self) -> bool {
        let Ok(Place::Folder(path)) = Place::parse(&self.text) else { return false };
        matches!(runtime::blocking(move || path.try_exists()).await, Ok(Ok(false)))
    }

    /// The folder that has this file.
    pub(crate) fn beside(file: &Path) -> Self {
        let folder = file.parent().filter(|folder| *folder != Path::new("")).unwrap_or(Path::new("."));
        Self {
            text: folder.display().to_string(),
            storage: Arc::new(Folder(folder.to_owned())),
            named: None,
            scope: Scope::Cluster,
            instance_credentials: false,
        }
    }

    /// Copies a backup into a folder, for [`Node::restore`](crate::Node::restore), and returns the path of the copy.
    ///
    /// # Errors
    /// If it cannot be read or written.
    ///
    /// # Cancel safety
    /// No file is left if the future is dropped.
    pub async fn fetch(&self, backup: &StoredBackup, folder: &Path) -> Result<PathBuf, BackupFailure> {
        Folder(folder.to_owned())
            .write(&backup.name, self.storage.read(&backup.name).await?, backup.bytes)
            .await?;
        Ok(folder.join(&backup.name))
    }

    /// As [`fetch`](Self::fetch), into a data directory that has these `files`.
    pub(crate) async fn fetch_on(
        &self,
        backup: &StoredBackup,
        folder: &Path,
        files: Arc<dyn FileSystem>,
    ) -> Result<PathBuf, BackupFailure> {
        Folder(folder.to_owned())
            .write_on(&backup.name, self.storage.read(&backup.name).await?, files)
            .await?;
        Ok(folder.join(&backup.name))
    }

    pub(super) async fn listing(&self) -> Result<Listing, BackupFailure> {
        Ok(Listing::of(&self.storage.list().await?, self.scope))
    }

    /// Gives a backup without a marker its rank and its epoch.
    pub(super) async fn read_rank(&self, backup: &mut StoredBackup) -> Result<(), BackupFailure> {
        if backup.rank.is_none() {
            let header = read_header(&*self.storage, &backup.name).await?;
            backup.rank_by(&header);
        }
        Ok(())
    }

    /// The history of a backup's cluster, up to that backup. The markers in `known`, an earlier result, are not read again.
    pub(super) async fn history(
        &self,
        listing: &Listing,
        last: &StoredBackup,
        known: &[HistoryEntry],
    ) -> MarkerHistory {
        let known: HashMap<_, _> = known.iter().map(|entry| (entry.backup.marker_name(), entry)).collect();
        let mut history = MarkerHistory::default();
        // The failure of a store that was asked again and again. It would take as long for each further marker.
        let mut outage: Option<String> = None;
        for (backup, is_present) in listing.markers_beside(last) {
            if backup.order_key() > last.order_key() {
                break;
            }
            let marker_name = backup.marker_name();
            let began = runtime::now();
            let contents = match (known.get(&marker_name), &outage) {
                (Some(entry), _) => Ok(Some(Arc::clone(&entry.contents))),
                (None, Some(why)) => Err(why.clone()),
                (None, None) => self
                    .read_marker(&marker_name)
                    .await
                    .map(|it| it.map(Arc::new))
                    .map_err(|it| it.to_string()),
            };
            match contents {
                Ok(Some(contents)) => {
                    history.entries.push(HistoryEntry { backup: backup.clone(), is_present, contents });
                }
                Ok(None) => history.damaged_markers.push(marker_name),
                Err(failure) => {
                    let why = format!(
                        "the marker of {} cannot be read, so that backup stays: {failure}",
                        backup.name
                    );
                    outage = outage.or((runtime::now() - began > OUTAGE_AFTER).then_some(failure));
                    history.gaps.push(HistoryGap {
                        place: history.entries.len(),
                        failure: BackupFailure::Location(why),
                    });
                }
            }
        }
        history
    }

    /// `None` if the marker is damaged.
    async fn read_marker(&self, name: &str) -> Result<Option<BackupContents>, BackupFailure> {
        let mut text = Vec::new();
        let mut pieces = self.storage.read(name).await?;
        while text.len() <= MARKER_BYTES_MAX
            && let Some(piece) = pieces.try_next().await?
        {
            text.extend_from_slice(&piece);
        }
        Ok(serde_json::from_slice(&text).ok())
    }

    pub(super) async fn write_marker(
        &self,
        backup: &StoredBackup,
        contents: &BackupContents,
    ) -> Result<(), BackupFailure> {
        let text = serde_json::to_vec(contents).expect("JSON holds strings and numbers");
        self.storage.write(&backup.marker_name(), stream::iter([Ok(Bytes::from(text))]).boxed(), 0).await
    }
}
