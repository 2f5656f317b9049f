//! What a location has of all clusters with one name: scheduled backups, and other files whose names end in `.backup`.

use super::listing::Listing;
use super::location::BackupLocation;
use super::stored::{Scope, StoredBackup, plain};
use super::verification::{is_damage, read_header};
use crate::admin::backup::BackupFailure;

/// The highest epoch that could be read; 0 without a backup.
#[derive(Default)]
pub(crate) struct HighestEpoch {
    pub(crate) epoch: u16,
    /// Why there may be a higher epoch.
    pub(crate) warning: Option<String>,
}

impl BackupLocation {
    /// The name of some backup of a cluster with this name, verified or not. A missing folder is a failure, since its volume
    /// may not be mounted.
    pub(crate) async fn any_backup_of(&self, cluster_name: &str) -> Result<Option<String>, BackupFailure> {
        let cluster = plain(cluster_name);
        let files = self.storage.list().await?;
        if let Some(backup) =
            Listing::of(&files, Scope::Cluster).backups.into_iter().rfind(|it| it.cluster == cluster)
        {
            return Ok(Some(backup.name));
        }

        for name in manual_backups(&files) {
            if self.epoch_in(name, &cluster).await?.is_some() {
                return Ok(Some(name.to_owned()));
            }
        }
        Ok(None)
    }

    /// A failure is only a warning, so that it does not prevent a restore of a backup that can be read.
    pub(crate) async fn highest_epoch_of(&self, cluster_name: &str) -> HighestEpoch {
        let mut found = HighestEpoch::default();
        if let Err(failure) = self.raise_to_highest(&plain(cluster_name), &mut found.epoch).await {
            found.warning = Some(format!(
                "the epochs of other backups are not all known: {failure}; if the lost cluster was recovered or restored \
                 after this backup, its versions may come again"
            ));
        }
        found
    }

    /// A file that cannot be read is a failure, but the other files still count.
    async fn raise_to_highest(&self, cluster: &str, highest: &mut u16) -> Result<(), BackupFailure> {
        let files = self.storage.list().await?;
        let listing = Listing::of(&files, Scope::Cluster);
        let mut unread = manual_backups(&files);
        for backup in listing.backups.iter().chain(&listing.deleted).filter(|it| it.cluster == cluster) {
            *highest = backup.epoch.max(*highest);
            if !backup.verified {
                unread.push(&backup.name);
            }
        }

        let mut outcome = Ok(());
        for name in unread {
            match self.epoch_in(name, cluster).await {
                Ok(epoch) => *highest = epoch.unwrap_or(0).max(*highest),
                Err(failure) => outcome = Err(failure),
            }
        }
        outcome
    }

    /// `None` if the file is of another cluster, or is no backup.
    async fn epoch_in(&self, name: &str, cluster: &str) -> Result<Option<u16>, BackupFailure> {
        match read_header(&*self.storage, name).await {
            Ok(header) => Ok((plain(&header.cluster_name) == cluster).then_some(header.recoveries)),
            Err(failure) if is_damage(&failure) => Ok(None),
            Err(failure) => Err(BackupFailure::Location(format!("{name} cannot be read: {failure}"))),
        }
    }
}

fn manual_backups(files: &[(String, u64)]) -> Vec<&str> {
    let names = files.iter().map(|(name, _)| name.as_str());
    names.filter(|name| name.ends_with(".backup") && StoredBackup::named(name, 0).is_none()).collect()
}
