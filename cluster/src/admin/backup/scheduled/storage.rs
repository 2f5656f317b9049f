//! What a folder and a bucket have in common.

use bytes::Bytes;
use futures::future::BoxFuture;
use futures::stream::BoxStream;

use crate::admin::backup::BackupFailure;

pub(super) type Pieces<'a> = BoxStream<'a, Result<Bytes, BackupFailure>>;
pub(super) type Done<'a, T = ()> = BoxFuture<'a, Result<T, BackupFailure>>;

/// What a backup of this many records, with this many bytes in them, may take.
pub(super) const fn expected_file_bytes(records: u64, payload_bytes: u64) -> u64 {
    /// A record's version, owner and length.
    const BYTES_BESIDE_RECORD: u64 = 16;
    payload_bytes.saturating_add(records.saturating_mul(BYTES_BESIDE_RECORD))
}

/// Files by their names.
pub(super) trait BackupStorage: Send + Sync {
    /// Each name, with the size of its file.
    fn list(&self) -> Done<'_, Vec<(String, u64)>>;

    /// The name appears only when all pieces are stored durably. `expected_bytes` need only be a rough guess.
    fn write<'a>(&'a self, name: &'a str, pieces: Pieces<'a>, expected_bytes: u64) -> Done<'a>;

    /// Waits until nothing is left of the writes that were dropped.
    fn cleaned_up(&self) -> BoxFuture<'_, ()> {
        Box::pin(async {})
    }

    fn read<'a>(&'a self, name: &'a str) -> Done<'a, Pieces<'a>>;

    /// A file that is gone already is no failure.
    fn delete<'a>(&'a self, name: &'a str) -> Done<'a>;
}
