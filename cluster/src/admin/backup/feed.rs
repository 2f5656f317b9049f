//! Where the parts of a backup come from: a node, or a file.

use std::fs::File;
use std::path::PathBuf;

use bytes::Bytes;
use tabularaft_engine::base::runtime;
use tabularaft_schema::TableName;
use tabularaft_store::{BackupDecoder, BackupError, BackupItem};
use tokio::sync::mpsc;

use super::error::BackupFailure;
use crate::admin::AdminClient;
use crate::admin::protocol::{AdminReply, AdminRequest, ReadMode};

/// The most items that wait in the channel.
pub(super) const WAITING_MAX: usize = 4;

/// Items of a backup, in order.
pub(super) type Items = mpsc::Receiver<Result<BackupItem, BackupFailure>>;
type ItemSender = mpsc::Sender<Result<BackupItem, BackupFailure>>;

/// A backup that is read from a node.
pub(super) struct Pull<'a> {
    client: &'a AdminClient,
    backup: u64,
    next: u64,
    /// How many records there are in all.
    pub(super) records_total: u64,
}

/// A part of it.
pub(super) struct Pulled {
    pub(super) bytes: Bytes,
    /// Records so far.
    pub(super) records: u64,
    pub(super) last: bool,
}

impl<'a> Pull<'a> {
    pub(super) async fn begin(
        client: &'a AdminClient,
        tables: Vec<TableName>,
        read: ReadMode,
    ) -> Result<Self, BackupFailure> {
        match client.ask(&AdminRequest::BackupBegin { tables, read }).await? {
            AdminReply::BackupBegun { backup, records_total } => {
                Ok(Self { client, backup, next: 0, records_total })
            }
            _ => Err(client.unexpected().into()),
        }
    }

    pub(super) async fn next(&mut self) -> Result<Pulled, BackupFailure> {
        let request = AdminRequest::BackupRead { backup: self.backup, part: self.next };
        match self.client.ask(&request).await? {
            AdminReply::BackupPart { bytes, records, last } => {
                self.next += 1;
                Ok(Pulled { bytes, records, last })
            }
            _ => Err(self.client.unexpected().into()),
        }
    }

    /// Asks the node to release the view. If the request is lost, the node releases it after a timeout.
    pub(super) async fn end(self) {
        let _ = self.client.ask(&AdminRequest::BackupEnd { backup: self.backup }).await;
    }
}

/// Reads a table from a node, item by item, until the receiver is dropped.
pub(super) async fn from_node(mut pull: Pull<'_>, name: String, items: ItemSender) {
    let ended = send_pulled(&mut pull, BackupDecoder::new(name), &items).await;
    pull.end().await;
    if let Err(failure) = ended {
        // The receiver may have been dropped already.
        let _ = items.send(Err(failure)).await;
    }
}

async fn send_pulled(
    pull: &mut Pull<'_>,
    mut decoder: BackupDecoder,
    items: &ItemSender,
) -> Result<(), BackupFailure> {
    loop {
        let pulled = pull.next().await?;
        decoder.push(&pulled.bytes);
        while let Some(item) = decoder.next_item()? {
            let Ok(()) = items.send(Ok(item)).await else { return Ok(()) };
        }
        if pulled.last {
            return Ok(decoder.finish()?);
        }
    }
}

/// Reads a file item by item, until the receiver is dropped.
pub(super) async fn from_file(path: PathBuf, items: ItemSender) {
    if let Err(failure) = send_file(path, &items).await {
        let _ = items.send(Err(failure)).await;
    }
}

async fn send_file(path: PathBuf, items: &ItemSender) -> Result<(), BackupFailure> {
    let name = path.display().to_string();
    let mut decoder = BackupDecoder::new(name.as_str());
    let opened = blocking(move || File::open(path)).await?;
    let mut file = opened.map_err(|source| BackupError::Io { doing: "reading", file: name, source })?;
    loop {
        let item;
        (item, decoder, file) = blocking(move || (decoder.read_item(&mut file), decoder, file)).await?;
        let Some(item) = item? else { return Ok(()) };
        let Ok(()) = items.send(Ok(item)).await else { return Ok(()) };
    }
}

pub(crate) async fn blocking<T: Send + 'static>(
    work: impl FnOnce() -> T + Send + 'static,
) -> Result<T, BackupFailure> {
    runtime::blocking(work).await.map_err(|_| BackupFailure::Panicked)
}
