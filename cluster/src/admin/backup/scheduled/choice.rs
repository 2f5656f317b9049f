//! Chooses the backup that a restore reads.

use litemap::LiteMap;
use tabularaft_engine::base::text::joined;
use tabularaft_schema::__private::LeanSort;

use super::emptied::EmptiedTable;
use super::listing::Listing;
use super::location::BackupLocation;
use super::location::MarkerHistory;
use super::stored::{Scope, StoredBackup, plain, time_text};
use super::verification::{is_damage, verify};
use crate::admin::backup::BackupFailure;

const EMPTIED_WARNINGS_MAX: usize = 5;

/// What [`BackupLocation::choose`] has found.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct ChosenBackup {
    /// The backup to restore.
    pub backup: StoredBackup,
    /// The highest epoch among the location's backups of clusters with the same name.
    pub highest_epoch: u16,
    /// For the operator: backups that were passed over, and tables of which an earlier backup has far more records.
    pub warnings: Vec<String>,
}

/// The backups of one cluster, and those that had to be passed over.
struct Candidates<'l> {
    location: &'l BackupLocation,
    /// The preferred backup last.
    readable: Vec<StoredBackup>,
    passed_over: Vec<(String, BackupFailure)>,
}

impl BackupLocation {
    /// The backup of [`choose`](Self::choose). The warnings go to the log.
    ///
    /// # Errors
    /// As [`choose`](Self::choose).
    ///
    /// # Cancel safety
    /// Safe: dropping the future changes nothing.
    pub async fn newest(
        &self,
        cluster: Option<&str>,
        until_unix_ms: Option<u64>,
    ) -> Result<StoredBackup, BackupFailure> {
        let chosen = self.choose(cluster, until_unix_ms).await?;
        for warning in &chosen.warnings {
            tracing::warn!(warning, "a scheduled backup is chosen with a warning");
        }
        Ok(chosen.backup)
    }

    /// The verified backup that was taken last, or the one with the latest time up to `until_unix_ms`. `cluster` is a name, or the
    /// beginning of an id. A backup without a marker is read and verified before it is chosen.
    ///
    /// # Errors
    /// [`BackupFailure::Setting`] if there is no backup, if the backups are of several clusters, or if the last backup has no
    /// records and an earlier backup has some. Another failure if no backup can be verified.
    ///
    /// # Cancel safety
    /// Safe: dropping the future changes nothing.
    pub async fn choose(
        &self,
        cluster: Option<&str>,
        until_unix_ms: Option<u64>,
    ) -> Result<ChosenBackup, BackupFailure> {
        if let Some(named) = &self.named {
            return self.choose_named(named.clone()).await;
        }
        let listing = self.listing().await?;
        let missing = || self.no_backup(cluster, until_unix_ms);
        let sample = self.any_of_one_cluster(&listing, cluster)?.ok_or_else(missing)?;

        let mut candidates = Candidates { location: self, readable: Vec::new(), passed_over: Vec::new() };
        let highest_epoch = candidates.gather(&listing, sample, until_unix_ms).await;
        let backup = candidates.take_verified().await?.ok_or_else(missing)?;

        let mut warnings = candidates.warnings();
        if until_unix_ms.is_none() {
            candidates.check_has_records(&backup)?;
            warnings.extend(self.emptied_warnings(&listing, &backup).await);
        }
        Ok(ChosenBackup { backup, highest_epoch, warnings })
    }

    /// A backup that is given by its name is also the way around a listing that fails.
    async fn choose_named(&self, mut backup: StoredBackup) -> Result<ChosenBackup, BackupFailure> {
        self.read_rank(&mut backup).await?;
        let mut chosen = ChosenBackup { highest_epoch: backup.epoch, backup, warnings: Vec::new() };
        match self.listing().await {
            Ok(listing) => {
                let mut candidates =
                    Candidates { location: self, readable: Vec::new(), passed_over: Vec::new() };
                let highest_epoch = candidates.gather(&listing, &chosen.backup, None).await;
                chosen.highest_epoch = chosen.highest_epoch.max(highest_epoch);
            }
            Err(failure) => {
                chosen.warnings.push(format!("the epochs of later backups are not known: {failure}"))
            }
        }
        Ok(chosen)
    }

    fn any_of_one_cluster<'a>(
        &self,
        listing: &'a Listing,
        cluster: Option<&str>,
    ) -> Result<Option<&'a StoredBackup>, BackupFailure> {
        let wanted = listing.backups.iter().filter(|it| {
            cluster.is_none_or(|wanted| it.cluster == plain(wanted) || it.cluster_id.starts_with(wanted))
        });
        let mut newest = LiteMap::new_vec();
        for backup in wanted {
            let known = newest.entry(&backup.cluster_id).or_insert(backup);
            if backup.order_key() > known.order_key() {
                *known = backup;
            }
        }
        if newest.len() <= 1 {
            return Ok(newest.values().next().cloned());
        }

        let clusters = newest.values().map(|it| {
            let time = time_text(it.created_unix_ms);
            format!("{} ({}, {} records at {time})", it.cluster_id, it.cluster, it.records)
        });
        Err(BackupFailure::Setting(format!(
            "{} has backups of several clusters; name one with --cluster: {}",
            self.text,
            joined(clusters, ", ")
        )))
    }

    fn no_backup(&self, cluster: Option<&str>, until_unix_ms: Option<u64>) -> BackupFailure {
        let of = cluster.map(|cluster| format!(" of the cluster {cluster}")).unwrap_or_default();
        let until = until_unix_ms.map(|until| format!(" up to {}", time_text(until))).unwrap_or_default();
        let text = &self.text;
        BackupFailure::Setting(match self.scope {
            Scope::Cluster => format!(
                "{text} has no scheduled backup{of}{until}; `store-admin backup-list` lists what it has, and any other backup is given by its file"
            ),
            Scope::Shards => format!(
                "{text} has no scheduled backup of all shards{of}{until}; `store-admin backup-list {text} --shards` lists what it has"
            ),
        })
    }

    async fn emptied_warnings(&self, listing: &Listing, chosen: &StoredBackup) -> Vec<String> {
        if !chosen.verified {
            return Vec::new();
        }
        let MarkerHistory { entries: history, gaps, .. } = self.history(listing, chosen, &[]).await;
        let unknown = gaps
            .last()
            .map(|gap| format!("it is not known whether a table has become empty: {}", gap.failure));

        let mut emptied = EmptiedTable::all_in(&history);
        emptied.retain(|it| it.warning(&history, &self.text).is_some());
        let latest = EmptiedTable::once_each(emptied);
        let warnings = latest.iter().filter_map(|it| it.warning(&history, &self.text));
        warnings.take(EMPTIED_WARNINGS_MAX).chain(unknown).collect()
    }
}

impl Candidates<'_> {
    /// Takes the backups of the sample's cluster. Returns the highest epoch of all clusters with that name.
    async fn gather(&mut self, listing: &Listing, sample: &StoredBackup, until_unix_ms: Option<u64>) -> u16 {
        let mut highest_epoch = 0;
        for listed in &listing.backups {
            if listed.cluster != sample.cluster {
                continue;
            }
            let mut backup = listed.clone();
            let ranked = self.location.read_rank(&mut backup).await;
            highest_epoch = highest_epoch.max(backup.epoch);

            let is_in_time = until_unix_ms.is_none_or(|until| backup.created_unix_ms <= until);
            if is_in_time && backup.is_of_same_cluster(sample) {
                match ranked {
                    Ok(()) => self.readable.push(backup),
                    Err(failure) => self.passed_over.push((backup.name, failure)),
                }
            }
        }

        // The listing is ordered by time, and a given time selects by time.
        if until_unix_ms.is_none() {
            self.readable.lean_sort_by_key(StoredBackup::order_key);
        }
        highest_epoch
    }

    /// `None` if there was no candidate at all.
    async fn take_verified(&mut self) -> Result<Option<StoredBackup>, BackupFailure> {
        let has_markers = self.readable.iter().any(|backup| backup.verified);
        loop {
            // Without any marker, a backup that cannot be read right now may well be the last good backup.
            let unreadable = self.passed_over.iter().position(|(_, failure)| !is_damage(failure));
            if let Some(place) = unreadable.filter(|_| !has_markers) {
                return Err(self.passed_over.swap_remove(place).1);
            }
            let Some(backup) = self.readable.pop() else {
                return self.passed_over.pop().map_or(Ok(None), |(_, failure)| Err(failure));
            };
            if backup.verified {
                return Ok(Some(backup));
            }
            match verify(&*self.location.storage, &backup.name).await {
                Ok(_) => return Ok(Some(backup)),
                Err(failure) => self.passed_over.push((backup.name, failure)),
            }
        }
    }

    fn warnings(&self) -> Vec<String> {
        let passed_over = self.passed_over.iter();
        passed_over
            .map(|(name, failure)| format!("{name} is not verified, and was passed over: {failure}"))
            .collect()
    }

    /// Ram tables are empty after a stop of all nodes.
    fn check_has_records(&self, chosen: &StoredBackup) -> Result<(), BackupFailure> {
        match self.readable.iter().rfind(|earlier| earlier.records > 0) {
            Some(full) if chosen.records == 0 => Err(BackupFailure::Setting(format!(
                "the newest backup in {} has no records, and that of {} has {}; choose one with --at",
                self.location.text,
                time_text(full.created_unix_ms),
                full.records
            ))),
            _ => Ok(()),
        }
    }
}
