//! Stores a cluster's next backup in a location, and deletes the backups that are no longer kept.

use std::collections::{BTreeMap, HashMap};
use std::time::{Duration, Instant};

use bytes::Bytes;
use futures::{StreamExt as _, stream};
use parking_lot::Mutex;
use tabularaft_engine::base::runtime;
use tabularaft_engine::base::text::joined;
use tabularaft_store::{BackupError, BackupHeader};

use super::contents::RetentionSettings;
use super::listing::Listing;
use super::location::BackupLocation;
use super::location::MarkerHistory;
use super::retention::{HistoryEntry, Retention};
use super::shards_manifest::ShardsManifest;
use super::storage::Pieces;
use super::stored::{Scope, StoredBackup, stem_of};
use super::verification::{VerifiedBackup, is_damage, verify};
use crate::admin::backup::BackupFailure;

/// One file that cannot be read or deleted does not keep the others. A location that refuses everything is not asked for long.
const FILE_FAILURES_MAX: usize = 3;
const EXTRA_NAMED_MAX: usize = 10;
/// A file that ends early, or a shard's file without a manifest, may be on its way in. It is deleted once it has not grown for this long.
const COPY_PAUSE_MAX: Duration = Duration::from_secs(3_600);

pub(super) struct Rotation {
    pub(super) location: BackupLocation,
    settings: RetentionSettings,
    /// As last read. Markers never change.
    history: Mutex<Vec<HistoryEntry>>,
    /// The files that may be on their way in, each with its size and since when it has had that size.
    short_files: Mutex<HashMap<String, (u64, Instant)>>,
}

impl Rotation {
    pub(super) fn new(location: BackupLocation, settings: RetentionSettings) -> Self {
        Self { location, settings, history: Mutex::default(), short_files: Mutex::default() }
    }

    /// Stores a backup, reads it back, and marks it. `before` is a listing from before the backup's view was taken.
    /// `new` has the expected size. `restarts` has the log index at which each table had last restarted empty.
    pub(super) async fn store(
        &self,
        before: &Listing,
        new: StoredBackup,
        header: &BackupHeader,
        restarts: &BTreeMap<String, u64>,
        pieces: Pieces<'_>,
    ) -> Result<StoredBackup, BackupFailure> {
        // First, since what members have left when they died may have filled the volume.
        self.delete_unfinished(before, &new).await;
        self.write_and_mark(before, new, header, restarts, pieces).await
    }

    /// As [`store`](Self::store), for a backup of all shards whose other files are stored.
    pub(super) async fn store_manifest(
        &self,
        before: &Listing,
        new: StoredBackup,
        manifest: &ShardsManifest,
    ) -> Result<StoredBackup, BackupFailure> {
        let text = serde_json::to_vec(manifest).expect("JSON holds strings and numbers");
        let pieces = stream::iter([Ok(Bytes::from(text))]).boxed();
        self.write_and_mark(before, new, &manifest.header(), &BTreeMap::new(), pieces).await
    }

    /// Deletes the files of this backup's cluster that belong to no whole backup.
    pub(super) async fn delete_unfinished(&self, listing: &Listing, backup: &StoredBackup) {
        self.delete_remains(listing, backup, &[stem_of(&backup.name)]).await;
    }

    /// A shard's file without a manifest may belong to a backup that an operator is copying back. So it goes at once only if its
    /// stem is one of `own_stems`, the backups that this member has just begun or pruned.
    async fn delete_remains(&self, listing: &Listing, backup: &StoredBackup, own_stems: &[&str]) {
        for (name, begun) in &listing.unfinished {
            let is_own = name.ends_with(".part") || own_stems.contains(&stem_of(&begun.name));
            if begun.is_of_same_cluster(backup) && (is_own || !self.may_still_grow(name, begun.bytes)) {
                // A file that stays is no reason to take no backup.
                let _ = self.location.storage.delete(name).await;
            }
        }
    }

    async fn write_and_mark(
        &self,
        before: &Listing,
        mut new: StoredBackup,
        header: &BackupHeader,
        restarts: &BTreeMap<String, u64>,
        pieces: Pieces<'_>,
    ) -> Result<StoredBackup, BackupFailure> {
        let storage = &*self.location.storage;
        storage.write(&new.name, pieces, new.bytes).await?;
        let mut read = match self.read_back(&new, header).await {
            Ok(read) => read,
            Err(failure) => {
                // If this fails too, the upload stays without a marker, and a later `prune` deals with it.
                let _ = storage.delete(&new.name).await;
                return Err(failure);
            }
        };

        read.contents.retention = Some(self.settings);
        for (table, contents) in &mut read.contents.tables {
            contents.restarted_at = restarts.get(table).copied();
        }

        new.rank_by(header);
        let highest_rank = before.markers_beside(&new).last().and_then(|(last, _)| last.rank);
        new.rank = new.rank.max(highest_rank.map(|rank| rank.saturating_add(1)));
        self.mark(new, &read).await
    }

    async fn read_back(
        &self,
        new: &StoredBackup,
        written: &BackupHeader,
    ) -> Result<VerifiedBackup, BackupFailure> {
        let read = verify(&*self.location.storage, &new.name).await?;
        if read.header != *written {
            return Err(BackupFailure::Location(format!(
                "{} has returned another backup than {}",
                self.location.text, new.name
            )));
        }
        Ok(read)
    }

    async fn mark(&self, backup: StoredBackup, read: &VerifiedBackup) -> Result<StoredBackup, BackupFailure> {
        let backup = StoredBackup { verified: true, bytes: read.bytes, ..backup };
        self.location.write_marker(&backup, &read.contents).await?;
        Ok(backup)
    }

    /// Deletes those backups of the new backup's cluster that the schedule does not keep. Returns a warning for the status.
    /// `former_ids` are the ids that the cluster had before its recoveries, the oldest first.
    pub(super) async fn prune(
        &self,
        new: &StoredBackup,
        former_ids: &[u128],
    ) -> Result<Option<String>, BackupFailure> {
        let mut listing = self.location.listing().await?;
        let cached = std::mem::take(&mut *self.history.lock());
        let known = self.location.history(&listing, new, &cached).await;
        if !known.damaged_markers.is_empty() {
            for name in &known.damaged_markers {
                self.location.storage.delete(name).await?;
            }
            listing = self.location.listing().await?;
        }

        // Before the retention, so that it sees the backups whose markers are missing or damaged.
        let unverifiable = self.verify_unmarked(&mut listing, new).await;
        let history = self.location.history(&listing, new, &known.entries).await;
        let failures = self.delete_unkept(&history, new).await?;

        // After the deletions: the backups of former ids count for the warning, and are never deleted.
        let mut whole = self.former_history(&listing, former_ids, &cached).await;
        whole.extend(history.entries);
        let warning = Retention::of(&whole, self.settings).warning(&whole, &self.location.text);
        *self.history.lock() = whole;
        let unread = history.gaps.into_iter().map(|gap| gap.failure);
        failures.into_iter().chain(unverifiable).chain(unread).next().map_or(Ok(warning), Err)
    }

    /// After a failed attempt to store `failed`: applies settings that were lowered to make room, and names the backups that
    /// stay beyond `keep`. An S3 store has no common answer for a full bucket, so every failure of the location counts.
    pub(super) async fn explain_failure(&self, failed: &StoredBackup) -> Option<String> {
        let listing = self.location.listing().await.ok()?;
        let (last, _) = *listing.markers_beside(failed).last()?;
        let history = self.location.history(&listing, last, &[]).await;
        let has_other_settings = history.entries.last()?.contents.retention != Some(self.settings);
        if history.damaged_markers.is_empty() && has_other_settings {
            self.delete_unkept(&history, last).await.ok()?;
        }

        let extra = Retention::of(&history.entries, self.settings).extra_backups(&history.entries);
        (!extra.is_empty()).then(|| {
        format!(
            "if the location lacks room: {} backups stay beyond keep = {}, among them those of {}; lower keep_emptied, \
             keep_daily or keep_weekly, or delete these backups; `store-admin backup-list` says why each backup is kept",
            extra.len(),
            self.settings.keep,
            joined(extra.iter().take(EXTRA_NAMED_MAX), ", ")
        )
    })
    }

    /// Returns the failures of single files.
    async fn delete_unkept(
        &self,
        history: &MarkerHistory,
        last: &StoredBackup,
    ) -> Result<Vec<BackupFailure>, BackupFailure> {
        let MarkerHistory { entries: history, gaps, .. } = history;
        let mut retention = Retention::of(history, self.settings);
        gaps.iter().for_each(|gap| retention.keep_beside_gap(gap.place));
        let mut failures = Vec::new();
        for (place, entry) in history.iter().enumerate() {
            if failures.len() < FILE_FAILURES_MAX {
                failures.extend(self.delete_unless_kept(entry, place, &retention).await.err());
            }
        }

        if last.scope() == Scope::Shards {
            // The files of the shards follow their manifests.
            let present = history.iter().filter(|entry| entry.is_present);
            let stems: Vec<_> = present.map(|entry| stem_of(&entry.backup.name)).collect();
            self.delete_remains(&self.location.listing().await?, last, &stems).await;
        }
        Ok(failures)
    }

    /// The histories of these cluster ids, one after the other.
    async fn former_history(
        &self,
        listing: &Listing,
        former_ids: &[u128],
        known: &[HistoryEntry],
    ) -> Vec<HistoryEntry> {
        let mut history = Vec::new();
        for id in former_ids {
            let id = format!("{id:032x}");
            let verified = listing.backups.iter().filter(|it| it.verified && it.cluster_id == id);
            if let Some(last) = verified.max_by_key(|it| it.order_key()) {
                history.extend(self.location.history(listing, last, known).await.entries);
            }
        }
        history
    }

    /// Marks each whole backup of this cluster that has no marker, and deletes each damaged one. A backup that cannot be read
    /// stays, and does not count.
    async fn verify_unmarked(&self, listing: &mut Listing, new: &StoredBackup) -> Vec<BackupFailure> {
        self.short_files.lock().retain(|name, _| {
            listing.backups.iter().any(|it| !it.verified && it.name == *name)
                || listing.unfinished.iter().any(|(file, _)| file == name)
        });

        let mut failures = Vec::new();
        for backup in &mut listing.backups {
            if !backup.verified && backup.is_of_same_cluster(new) && failures.len() < FILE_FAILURES_MAX {
                failures.extend(self.mark_or_delete(backup).await.err());
            }
        }
        failures
    }

    async fn mark_or_delete(&self, backup: &mut StoredBackup) -> Result<(), BackupFailure> {
        match verify(&*self.location.storage, &backup.name).await {
            Ok(read) => {
                backup.rank_by(&read.header);
                *backup = self.mark(backup.clone(), &read).await?;
                Ok(())
            }
            Err(BackupFailure::File(BackupError::Truncated { .. } | BackupError::Foreign { .. }))
                if self.may_still_grow(&backup.name, backup.bytes) =>
            {
                Ok(())
            }
            Err(failure) if is_damage(&failure) => {
                tracing::warn!(%failure, "a damaged scheduled backup is deleted");
                self.location.storage.delete(&backup.name).await
            }
            Err(failure) => {
                Err(BackupFailure::Location(format!("{} cannot be verified: {failure}", backup.name)))
            }
        }
    }

    fn may_still_grow(&self, name: &str, size: u64) -> bool {
        let now = runtime::now();
        let mut short_files = self.short_files.lock();
        let (bytes, since) = short_files.entry(name.to_owned()).or_insert((size, now));
        if std::mem::replace(bytes, size) != size {
            *since = now;
        }
        now - *since < COPY_PAUSE_MAX
    }

    async fn delete_unless_kept(
        &self,
        entry: &HistoryEntry,
        place: usize,
        retention: &Retention<'_>,
    ) -> Result<(), BackupFailure> {
        // The backup goes first: left without its marker, it would be read and marked again.
        if entry.is_present && !retention.backups.contains_key(&place) {
            self.location.storage.delete(&entry.backup.name).await?;
        }
        if !retention.markers.contains(&place) {
            self.location.storage.delete(&entry.backup.marker_name()).await?;
        }
        Ok(())
    }
}
