//! Stores a cluster's next backup in a location, and deletes the backups that are no longer kept.

use parking_lot::Mutex;
use tabularaft_store::BackupHeader;

use super::listing::Listing;
use super::location::BackupLocation;
use super::retention::{HistoryEntry, Retention};
use super::schedule::BackupSchedule;
use super::storage::Pieces;
use super::stored::StoredBackup;
use super::verification::{VerifiedBackup, is_damage, verify};
use crate::admin::backup::BackupFailure;

/// One file that cannot be read or deleted does not keep the others. A location that refuses everything is not asked for long.
const FAILURES_MAX: usize = 3;

pub(super) struct Rotation {
    pub(super) location: BackupLocation,
    /// As last read. Markers never change.
    history: Mutex<Vec<HistoryEntry>>,
}

impl Rotation {
    pub(super) fn new(location: BackupLocation) -> Self {
        Self { location, history: Mutex::default() }
    }

    /// Stores a backup, reads it back, and marks it. `before` is a listing from before the backup's view was taken.
    pub(super) async fn store(
        &self,
        before: &Listing,
        mut new: StoredBackup,
        header: &BackupHeader,
        pieces: Pieces<'_>,
    ) -> Result<StoredBackup, BackupFailure> {
        let storage = &*self.location.storage;
        // First, since what members have left when they died may have filled the volume.
        for (name, begun) in &before.unfinished {
            if begun.is_of_same_cluster(&new) {
                // A file that stays is no reason to take no backup.
                let _ = storage.delete(name).await;
            }
        }

        storage.write(&new.name, pieces).await?;
        let read = match self.read_back(&new, header).await {
            Ok(read) => read,
            Err(failure) => {
                // If this fails too, the upload stays without a marker, and a later `prune` deals with it.
                let _ = storage.delete(&new.name).await;
                return Err(failure);
            }
        };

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
    pub(super) async fn prune(
        &self,
        new: &StoredBackup,
        schedule: &BackupSchedule,
    ) -> Result<Option<String>, BackupFailure> {
        let mut listing = self.location.listing().await?;
        // Before the retention, so that it sees the backups of release 0.1.2.
        let unverifiable = self.verify_unmarked(&mut listing, new).await;

        let known = std::mem::take(&mut *self.history.lock());
        let history = self.location.history(&listing, new, &known).await?;
        let retention = Retention::of(&history, schedule);

        let mut failures = Vec::new();
        for (place, entry) in history.iter().enumerate() {
            if failures.len() < FAILURES_MAX {
                failures.extend(self.delete_unless_kept(entry, place, &retention).await.err());
            }
        }
        *self.history.lock() = history;
        failures.into_iter().chain(unverifiable).next().map_or(Ok(retention.warning), Err)
    }

    /// Marks each whole backup of this cluster that has no marker, and deletes each damaged one. A backup that cannot be read
    /// stays, and does not count.
    async fn verify_unmarked(&self, listing: &mut Listing, new: &StoredBackup) -> Vec<BackupFailure> {
        let mut failures = Vec::new();
        for backup in &mut listing.backups {
            if !backup.verified && backup.is_of_same_cluster(new) && failures.len() < FAILURES_MAX {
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
            Err(failure) if is_damage(&failure) => {
                tracing::warn!(%failure, "a damaged scheduled backup is deleted");
                self.location.storage.delete(&backup.name).await
            }
            Err(failure) => {
                Err(BackupFailure::Location(format!("{} cannot be verified: {failure}", backup.name)))
            }
        }
    }

    async fn delete_unless_kept(
        &self,
        entry: &HistoryEntry,
        place: usize,
        retention: &Retention,
    ) -> Result<(), BackupFailure> {
        // The backup goes first: left without its marker, it would be read and marked again.
        if entry.is_present && !retention.backups.contains(&place) {
            self.location.storage.delete(&entry.backup.name).await?;
        }
        if !retention.markers.contains(&place) {
            self.location.storage.delete(&entry.backup.marker_name()).await?;
        }
        Ok(())
    }
}
