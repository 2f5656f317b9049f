//! Reads a stored backup: its header alone, or all of it.

use futures::TryStreamExt as _;
use tabularaft_schema::__private::LeanCollect;
use tabularaft_store::{BackupDecoder, BackupError, BackupHeader, BackupItem, BackupTable};

use super::contents::{BackupContents, TableContents};
use super::shard_files::read_manifest;
use super::storage::BackupStorage;
use super::stored::{Scope, shard_file_name};
use crate::admin::backup::BackupFailure;
use crate::admin::backup::feed::blocking;

/// A backup whose checksums are all correct.
pub(super) struct VerifiedBackup {
    pub(super) header: BackupHeader,
    pub(super) contents: BackupContents,
    pub(super) bytes: u64,
}

pub(super) async fn read_header(
    storage: &dyn BackupStorage,
    name: &str,
) -> Result<BackupHeader, BackupFailure> {
    if Scope::of_file(name) == Scope::Shards {
        return Ok(read_manifest(storage, name).await?.0.header());
    }

    let mut decoder = BackupDecoder::new(name);
    let mut pieces = storage.read(name).await?;
    while let Some(piece) = pieces.try_next().await? {
        decoder.push(&piece);
        if let Some(BackupItem::Header(header)) = decoder.next_item()? {
            return Ok(header);
        }
    }
    decoder.finish()?;
    Err(BackupError::Foreign { file: name.to_owned() }.into())
}

pub(super) async fn verify(storage: &dyn BackupStorage, name: &str) -> Result<VerifiedBackup, BackupFailure> {
    match Scope::of_file(name) {
        Scope::Cluster => verify_file(storage, name).await,
        Scope::Shards => verify_shards(storage, name).await,
    }
}

/// The manifest, and each file that it lists.
async fn verify_shards(storage: &dyn BackupStorage, name: &str) -> Result<VerifiedBackup, BackupFailure> {
    let (manifest, mut bytes) = read_manifest(storage, name).await?;
    let present = storage.list().await?;
    for (key, share) in &manifest.files {
        let file = shard_file_name(name, key);
        // A missing file is a fault of the backup, and a failed read is one of the location.
        if present.iter().all(|(name, _)| *name != file) {
            return Err(BackupError::Truncated { file, offset: 0 }.into());
        }

        let read = verify_file(storage, &file).await?;
        if read.bytes != share.bytes || manifest.shards.get(key) != Some(&read.header.log_index.0) {
            let why = format!("it is of another backup than {name}");
            return Err(BackupError::Damaged { file, offset: 0, why }.into());
        }
        bytes += read.bytes;
    }
    Ok(VerifiedBackup { header: manifest.header(), contents: manifest.contents(), bytes })
}

async fn verify_file(storage: &dyn BackupStorage, name: &str) -> Result<VerifiedBackup, BackupFailure> {
    let mut verifier = Verifier {
        decoder: BackupDecoder::new(name),
        header: BackupHeader::default(),
        tables: Vec::new(),
        bytes: 0,
    };
    let mut pieces = storage.read(name).await?;
    while let Some(piece) = pieces.try_next().await? {
        verifier = blocking(move || verifier.push(&piece).map(|()| verifier)).await??;
    }
    Ok(verifier.finish()?)
}

/// Whether the file itself is bad. It is not if the location has failed, or if only a newer release can read the file.
pub(super) fn is_damage(failure: &BackupFailure) -> bool {
    matches!(
        failure,
        BackupFailure::File(
            BackupError::Damaged { .. } | BackupError::Truncated { .. } | BackupError::Foreign { .. }
        )
    )
}

struct Verifier {
    decoder: BackupDecoder,
    header: BackupHeader,
    tables: Vec<(BackupTable, TableContents)>,
    bytes: u64,
}

impl Verifier {
    fn push(&mut self, piece: &[u8]) -> Result<(), BackupError> {
        self.decoder.push(piece);
        self.bytes += piece.len() as u64;
        while let Some(item) = self.decoder.next_item()? {
            match item {
                BackupItem::Header(header) => self.header = header,
                BackupItem::Table(table) => self.tables.push((table, TableContents::default())),
                BackupItem::Records { table, records } => {
                    if let Some((_, contents)) = self.tables.get_mut(table) {
                        records.iter().for_each(|record| contents.add_record(record.version));
                    }
                }
                _ => {}
            }
        }
        Ok(())
    }

    fn finish(self) -> Result<VerifiedBackup, BackupError> {
        self.decoder.finish()?;
        let restorable =
            self.tables.iter().filter(|(table, _)| table.has_records && !table.def.options.owned);
        let tables =
            restorable.map(|(table, contents)| (table.def.name.to_string(), *contents)).lean_collect();
        Ok(VerifiedBackup {
            header: self.header,
            contents: BackupContents { tables, ..BackupContents::default() },
            bytes: self.bytes,
        })
    }
}
