//! A folder or a bucket with scheduled backups.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use futures::TryStreamExt as _;
use tabularaft_store::{BackupDecoder, BackupError, BackupHeader, BackupItem};

use super::folder::Folder;
use super::shelf::{Pieces, Shelf};
use super::stored::{StoredBackup, plain, time_text};
use crate::admin::backup::BackupFailure;
use crate::admin::backup::feed::blocking;
use crate::base::debug::impl_debug;
use crate::base::text::joined;

/// Where [scheduled backups](crate::Node::schedule_backups) are kept. Its methods need a tokio runtime with I/O and timers.
#[derive(Clone)]
pub struct BackupLocation {
    text: String,
    shelf: Arc<dyn Shelf>,
}

impl_debug!(BackupLocation, text);

#[cfg_attr(not(feature = "s3"), expect(dead_code, reason = "only that feature opens a bucket"))]
pub(super) enum Place<'t> {
    Folder(PathBuf),
    Bucket { name: &'t str, prefix: &'t str },
}

impl<'t> Place<'t> {
    /// The error does not repeat the text, since a URL may hold a credential.
    pub(super) fn parse(text: &'t str) -> Result<Self, BackupFailure> {
        let is_name = |name: &str| {
            !name.is_empty() && name.chars().all(|it| it.is_ascii_alphanumeric() || ".-_".contains(it))
        };
        if text.starts_with('~') {
            return Err(BackupFailure::Setting(
                "`~` is not expanded in the location of backups; write the whole path".to_owned(),
            ));
        }
        match text.strip_prefix("s3://").map(|rest| rest.split_once('/').unwrap_or((rest, ""))) {
            Some((name, prefix)) if is_name(name) && !prefix.contains('?') => Ok(Self::Bucket { name, prefix }),
            None if !text.is_empty() && !text.contains("://") && !text.starts_with("s3:") => Ok(Self::Folder(text.into())),
            _ => Err(BackupFailure::Setting(
                "the location of backups is a folder, or s3://BUCKET/PREFIX with the endpoint and the credentials in the variables AWS_*".to_owned(),
            )),
        }
    }
}

impl BackupLocation {
    /// A folder, or with the Cargo feature `s3` also `s3://BUCKET/PREFIX`. It sends no request. The endpoint and the credentials
    /// come from the variables `AWS_*`; with `instance_credentials` the machine or the pod may provide the credentials.
    ///
    /// # Errors
    /// [`BackupFailure::Setting`] for any other text, and if credentials are missing.
    #[cfg_attr(not(feature = "s3"), expect(unused_variables, reason = "only a bucket has credentials"))]
    pub fn open(location: &str, instance_credentials: bool) -> Result<Self, BackupFailure> {
        let shelf: Arc<dyn Shelf> = match Place::parse(location)? {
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
        Ok(Self { text: location.to_owned(), shelf })
    }

    /// The backups of all clusters, the oldest first. Other files are left out.
    ///
    /// # Errors
    /// [`BackupFailure::Location`].
    ///
    /// # Cancel safety
    /// Safe: dropping the future changes nothing.
    pub async fn list(&self) -> Result<Vec<StoredBackup>, BackupFailure> {
        let files = self.shelf.list().await?;
        let mut all: Vec<_> =
            files.iter().filter_map(|(name, bytes)| StoredBackup::named(name, *bytes)).collect();
        all.sort_by_key(|backup| backup.created_unix_ms);
        Ok(all)
    }

    /// The newest backup, or the newest that was begun at or before a time. `cluster` is a name, or the beginning of an id.
    ///
    /// # Errors
    /// [`BackupFailure::Setting`] if there is none, or if the backups are of several clusters.
    ///
    /// # Cancel safety
    /// Safe: dropping the future changes nothing.
    pub async fn newest(
        &self,
        cluster: Option<&str>,
        until_unix_ms: Option<u64>,
    ) -> Result<StoredBackup, BackupFailure> {
        let mut all = self.list().await?;
        all.retain(|it| {
            cluster.is_none_or(|wanted| it.cluster == plain(wanted) || it.cluster_id.starts_with(wanted))
        });
        let newest: BTreeMap<_, _> = all.iter().map(|it| (&it.cluster_id, it)).collect();
        if newest.len() > 1 {
            let describe = |it: &StoredBackup| {
                format!(
                    "{} ({}, {} records at {})",
                    it.cluster_id,
                    it.cluster,
                    it.records,
                    time_text(it.created_unix_ms)
                )
            };
            let clusters = joined(newest.into_values().map(describe), ", ");
            return Err(BackupFailure::Setting(format!(
                "{} has backups of several clusters; name one with --cluster: {clusters}",
                self.text
            )));
        }
        // Ram tables are empty after a stop of all nodes.
        let ends_empty = until_unix_ms.is_none() && all.last().is_some_and(|it| it.records == 0);
        if let Some(full) = all.iter().rfind(|it| it.records > 0).filter(|_| ends_empty) {
            return Err(BackupFailure::Setting(format!(
                "the newest backup in {} has no records, and that of {} has {}; choose one with --at",
                self.text,
                time_text(full.created_unix_ms),
                full.records
            )));
        }
        all.into_iter().rfind(|it| until_unix_ms.is_none_or(|until| it.created_unix_ms <= until)).ok_or_else(
            || {
                let of = cluster.map(|cluster| format!(" of the cluster {cluster}")).unwrap_or_default();
                let until =
                    until_unix_ms.map(|until| format!(" up to {}", time_text(until))).unwrap_or_default();
                BackupFailure::Setting(format!(
                    "{} has no scheduled backup{of}{until}; `store-admin backup-list` lists what it has, and any other backup is given by its file",
                    self.text
                ))
            },
        )
    }

    /// Copies a backup into a folder, for [`Node::restore`](crate::Node::restore), and returns the path of the copy.
    ///
    /// # Errors
    /// If it cannot be read or written.
    ///
    /// # Cancel safety
    /// No file is left if the future is dropped.
    pub async fn fetch(&self, backup: &StoredBackup, folder: &Path) -> Result<PathBuf, BackupFailure> {
        Folder(folder.to_owned()).write(&backup.name, self.shelf.read(&backup.name).await?).await?;
        Ok(folder.join(&backup.name))
    }

    /// Stores a backup, and reads it back. One that comes back damaged is deleted.
    pub(super) async fn store(
        &self,
        new: &StoredBackup,
        header: &BackupHeader,
        pieces: Pieces<'_>,
    ) -> Result<(), BackupFailure> {
        self.shelf.write(&new.name, pieces).await?;
        let verified = self.verify(new, header).await;
        if let Err(BackupFailure::File(_)) = verified {
            self.shelf.delete(&new.name).await?;
        }
        verified
    }

    async fn verify(&self, backup: &StoredBackup, written: &BackupHeader) -> Result<(), BackupFailure> {
        let mut decoder = BackupDecoder::new(backup.name.as_str());
        let mut header = None;
        let mut pieces = self.shelf.read(&backup.name).await?;
        while let Some(piece) = pieces.try_next().await? {
            let decode = move || {
                decoder.push(&piece);
                while let Some(item) = decoder.next_item()? {
                    if let BackupItem::Header(found) = item {
                        header = Some(found);
                    }
                }
                Ok::<_, BackupError>((decoder, header))
            };
            (decoder, header) = blocking(decode).await??;
        }
        decoder.finish()?;
        match header.as_ref() == Some(written) {
            true => Ok(()),
            false => Err(BackupFailure::Location(format!(
                "{} has returned another backup than {}",
                self.text, backup.name
            ))),
        }
    }

    pub(super) async fn prune(&self, verified: &StoredBackup, keep: usize) -> Result<(), BackupFailure> {
        let all = self.list().await?;
        for old in verified.replaces(&all, keep) {
            self.shelf.delete(&old.name).await?;
        }
        Ok(())
    }
}
