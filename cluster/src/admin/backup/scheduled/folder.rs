//! Backups in a folder.

use std::fs::{self, File};
use std::io::{self, Read as _, Write as _};
use std::path::PathBuf;
use std::sync::Arc;

use futures::{StreamExt as _, TryStreamExt as _, stream};
use tabularaft_store::BackupFile;
use tabularaft_store::os::files::{FileSystem, OsFiles};

use super::storage::{BackupStorage, Done, Pieces};
use crate::admin::backup::BackupFailure;
use crate::admin::backup::feed::blocking;
use crate::admin::handlers::backups::PART_BYTES;

pub(super) struct Folder(pub(super) PathBuf);

impl Folder {
    /// Runs blocking work on the folder.
    async fn with<T: Send + 'static>(
        &self,
        verb: &str,
        work: impl FnOnce(PathBuf) -> io::Result<T> + Send + 'static,
    ) -> Result<T, BackupFailure> {
        let folder = self.0.clone();
        let failed = |error| {
            BackupFailure::Location(format!("cannot {verb} the folder {}: {error}", self.0.display()))
        };
        blocking(move || work(folder)).await?.map_err(failed)
    }

    /// Writes to a folder of a data directory, with the `files` that keep that directory's owner.
    pub(super) async fn write_on(
        &self,
        name: &str,
        pieces: Pieces<'_>,
        files: Arc<dyn FileSystem>,
    ) -> Result<(), BackupFailure> {
        let creator = Arc::clone(&files);
        self.with("create", move |folder| creator.ensure_dir(&folder)).await?;
        self.write_file(name, pieces, files).await
    }

    async fn write_file(
        &self,
        name: &str,
        mut pieces: Pieces<'_>,
        files: Arc<dyn FileSystem>,
    ) -> Result<(), BackupFailure> {
        let path = self.0.join(name);
        let mut file = blocking(move || BackupFile::create_on(&path, files)).await??;

        while let Some(piece) = pieces.try_next().await? {
            file = self.with("write to", move |_| file.write_all(&piece).map(|()| file)).await?;
        }
        Ok(blocking(move || file.finish()).await??)
    }
}

impl BackupStorage for Folder {
    fn list(&self) -> Done<'_, Vec<(String, u64)>> {
        Box::pin(self.with("list", |folder| {
            let mut files = Vec::new();
            for entry in fs::read_dir(folder)? {
                let entry = entry?;
                let Ok(name) = entry.file_name().into_string() else { continue };
                match entry.path().metadata() {
                    Ok(metadata) if metadata.is_file() => files.push((name, metadata.len())),
                    // Left out, a backup would count as deleted. Another cluster may really delete a file meanwhile.
                    Err(error)
                        if error.kind() != io::ErrorKind::NotFound
                            && (name.contains(".backup") || name.contains(".shards")) =>
                    {
                        return Err(io::Error::new(error.kind(), format!("{name}: {error}")));
                    }
                    _ => {}
                }
            }
            Ok(files)
        }))
    }

    fn write<'a>(&'a self, name: &'a str, pieces: Pieces<'a>, _: u64) -> Done<'a> {
        Box::pin(async move {
            self.with("create", fs::create_dir_all).await?;
            self.write_file(name, pieces, Arc::new(OsFiles)).await
        })
    }

    fn read<'a>(&'a self, name: &'a str) -> Done<'a, Pieces<'a>> {
        let path = self.0.join(name);
        let next = move |file: File| {
            self.with("read from", move |_| {
                let mut piece = Vec::with_capacity(PART_BYTES);
                let bytes = (&file).take(PART_BYTES as u64).read_to_end(&mut piece)?;
                Ok((bytes > 0).then(|| (piece.into(), file)))
            })
        };
        Box::pin(async move {
            Ok(stream::try_unfold(self.with("read from", |_| File::open(path)).await?, next).boxed())
        })
    }

    fn delete<'a>(&'a self, name: &'a str) -> Done<'a> {
        let path = self.0.join(name);
        Box::pin(self.with("delete from", |_| match fs::remove_file(path) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
            removed => removed,
        }))
    }
}
