//! The files of one backup of all shards, in a folder or a bucket. `tabularaft-shards` decides what goes into them.

use std::collections::VecDeque;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use bytes::Bytes;
use futures::{StreamExt as _, TryStreamExt as _, stream};
use tabularaft_engine::base::debug::impl_debug;
use tabularaft_engine::base::progress::Progress;
use tabularaft_schema::TableName;
use tabularaft_store::{BackupDecoder, BackupError, BackupItem};

use super::folder::Folder;
use super::shards_manifest::MANIFEST_BYTES_MAX;
use super::shards_manifest::ShardsManifest;
use super::storage::expected_file_bytes;
use super::storage::{BackupStorage, Pieces};
use super::stored::{StoredBackup, shard_file_name};
use crate::admin::AdminClient;
use crate::admin::backup::BackupFailure;
use crate::admin::backup::feed::{Pull, blocking};
use crate::admin::protocol::ReadMode;

/// A manifest, and an ordinary backup file for each shard.
pub struct ShardFiles {
    storage: Arc<dyn BackupStorage>,
    /// `None` in a folder that has only this backup.
    scheduled: Option<StoredBackup>,
    has_failed_write: AtomicBool,
}
impl_debug!(ShardFiles, scheduled);

impl ShardFiles {
    /// The name of the manifest in a folder that has only this backup.
    pub const MANIFEST: &str = "shards.json";

    /// The files in a folder that has only this backup.
    pub fn in_folder(folder: &Path) -> Self {
        Self { storage: Arc::new(Folder(folder.to_owned())), scheduled: None, has_failed_write: false.into() }
    }

    pub(super) fn scheduled(storage: &Arc<dyn BackupStorage>, backup: &StoredBackup) -> Self {
        Self { storage: Arc::clone(storage), scheduled: Some(backup.clone()), has_failed_write: false.into() }
    }

    /// The name of the file that the manifest knows by this key.
    pub fn name_of(&self, key: &str) -> String {
        match &self.scheduled {
            Some(backup) => shard_file_name(&backup.name, key),
            None => format!("{key}.backup"),
        }
    }

    /// Reads the manifest.
    ///
    /// # Cancel safety
    /// Safe: dropping the future changes nothing.
    pub async fn manifest(&self) -> Result<ShardsManifest, BackupFailure> {
        let name = self.scheduled.as_ref().map_or(Self::MANIFEST, |backup| backup.name.as_str());
        Ok(read_manifest(&*self.storage, name).await?.0)
    }

    /// Stores a linearizable backup of these tables, and shows each of its items to `inspect` on the way.
    ///
    /// # Cancel safety
    /// No file is left if the future is dropped.
    pub async fn store(
        &self,
        name: &str,
        shard: &AdminClient,
        tables: Vec<TableName>,
        inspect: impl FnMut(BackupItem, Progress) + Send,
    ) -> Result<(), BackupFailure> {
        let mut listed = shard.tables().await?;
        listed.retain(|table| tables.contains(&table.name));
        let payload_bytes = listed.iter().filter_map(|table| table.bytes).sum();

        let mut pull = Pull::begin(shard, tables, ReadMode::Linearizable).await?;
        let expected_bytes = expected_file_bytes(pull.records_total, payload_bytes);
        let download = Download {
            progress: Progress::of_records(0, pull.records_total),
            pull: &mut pull,
            decoder: Some(BackupDecoder::new(name)),
            inspect,
        };
        let pieces: Pieces<'_> = stream::try_unfold(download, Download::next_piece).boxed();
        let stored = self.storage.write(name, pieces, expected_bytes).await;
        pull.end().await;
        if matches!(stored, Err(BackupFailure::File(_) | BackupFailure::Location(_))) {
            self.has_failed_write.store(true, Ordering::Relaxed);
        }
        stored
    }

    /// Whether the location, and not a shard, has kept a file from being stored.
    pub(super) fn has_failed_write(&self) -> bool {
        self.has_failed_write.load(Ordering::Relaxed)
    }

    /// Begins to read a file.
    ///
    /// # Cancel safety
    /// Safe: dropping the future changes nothing.
    pub async fn open<'a>(&'a self, name: &'a str) -> Result<ShardFileReader<'a>, BackupFailure> {
        let pieces = self.storage.read(name).await.map_err(|failure| unreadable(name, &failure))?;
        Ok(ShardFileReader { pieces, decoder: Some(BackupDecoder::new(name)), items: VecDeque::new() })
    }
}

/// A backup on its way from a shard to a file.
struct Download<'a, 'c, F> {
    pull: &'a mut Pull<'c>,
    /// `None` after the last piece.
    decoder: Option<BackupDecoder>,
    progress: Progress,
    inspect: F,
}

impl<F: FnMut(BackupItem, Progress)> Download<'_, '_, F> {
    async fn next_piece(mut self) -> Result<Option<(Bytes, Self)>, BackupFailure> {
        let Some(decoder) = self.decoder.take() else { return Ok(None) };
        let part = self.pull.next().await?;
        self.progress.records = part.records;
        self.progress.bytes += part.bytes.len() as u64;

        let (decoder, items) = decode(decoder, part.bytes.clone()).await?;
        for item in items {
            (self.inspect)(item, self.progress);
        }
        if part.last {
            decoder.finish()?;
        } else {
            self.decoder = Some(decoder);
        }
        Ok(Some((part.bytes, self)))
    }
}

/// Reads the file of one shard. It needs memory for one piece, and no room on a disk.
pub struct ShardFileReader<'a> {
    pieces: Pieces<'a>,
    /// `None` after the end.
    decoder: Option<BackupDecoder>,
    items: VecDeque<BackupItem>,
}

impl_debug!(ShardFileReader<'a>);

impl ShardFileReader<'_> {
    /// `None` once the whole file has been read and verified.
    ///
    /// # Cancel safety
    /// Not safe: drop the reader with the future, and after an error.
    pub async fn next_item(&mut self) -> Result<Option<BackupItem>, BackupFailure> {
        while self.items.is_empty()
            && let Some(decoder) = self.decoder.take()
        {
            match self.pieces.try_next().await? {
                Some(piece) => {
                    let (decoder, items) = decode(decoder, piece).await?;
                    self.decoder = Some(decoder);
                    self.items = items.into();
                }
                None => decoder.finish()?,
            }
        }
        Ok(self.items.pop_front())
    }
}

async fn decode(
    mut decoder: BackupDecoder,
    piece: Bytes,
) -> Result<(BackupDecoder, Vec<BackupItem>), BackupFailure> {
    let decoded = blocking(move || {
        decoder.push(&piece);
        let mut items = Vec::new();
        while let Some(item) = decoder.next_item()? {
            items.push(item);
        }
        Ok::<_, BackupError>((decoder, items))
    });
    Ok(decoded.await??)
}

/// The manifest, and the size of its file.
pub(super) async fn read_manifest(
    storage: &dyn BackupStorage,
    name: &str,
) -> Result<(ShardsManifest, u64), BackupFailure> {
    let mut text = Vec::new();
    let mut pieces = storage.read(name).await.map_err(|failure| unreadable(name, &failure))?;
    while text.len() <= MANIFEST_BYTES_MAX
        && let Some(piece) = pieces.try_next().await?
    {
        text.extend_from_slice(&piece);
    }
    Ok((ShardsManifest::parse(name, &text)?, text.len() as u64))
}

fn unreadable(name: &str, failure: &BackupFailure) -> BackupFailure {
    BackupFailure::Location(format!("cannot open {name}: {failure}"))
}
