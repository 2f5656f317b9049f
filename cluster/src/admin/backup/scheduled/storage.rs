//! What a folder and a bucket have in common.

use bytes::Bytes;
use futures::future::BoxFuture;
use futures::stream::BoxStream;

use crate::admin::backup::BackupFailure;

pub(super) type Pieces<'a> = BoxStream<'a, Result<Bytes, BackupFailure>>;
pub(super) type Done<'a, T = ()> = BoxFuture<'a, Result<T, BackupFailure>>;

/// Files by their names.
pub(super) trait BackupStorage: Send + Sync {
    /// Each name, with the size of its file.
    fn list(&self) -> Done<'_, Vec<(String, u64)>>;

    /// The name appears only when all pieces are stored durably.
    fn write<'a>(&'a self, name: &'a str, pieces: Pieces<'a>) -> Done<'a>;

    fn read<'a>(&'a self, name: &'a str) -> Done<'a, Pieces<'a>>;

    /// A file that is gone already is no failure.
    fn delete<'a>(&'a self, name: &'a str) -> Done<'a>;
}
