//! The files under one prefix of a bucket.

use std::time::Duration;

use bytes::Bytes;
use futures::stream::BoxStream;
use futures::{StreamExt as _, TryStreamExt as _, stream};
use object_store::aws::AmazonS3;
use object_store::path::Path;
use object_store::{
    GetOptions, GetRange, MultipartUpload, ObjectStore as _, ObjectStoreExt as _, PutPayloadMut,
};
use tabularaft_engine::base::executor::Executor;
use tabularaft_engine::base::runtime;

use super::cause::Secrets;
use super::connector::SILENCE_MAX;
use super::environment::{self, Variables};
use crate::admin::backup::BackupFailure;
use crate::admin::backup::scheduled::storage::{BackupStorage, Done, Pieces};

/// S3 takes 10,000 parts, and some stores need them to be of one size. So a backup has at most 156 GiB.
const UPLOAD_PART_BYTES: usize = 16 << 20;
/// For one part of an upload, and for its completion: time for two attempts. A backup holds its view meanwhile.
const PART_TIMEOUT: Duration = Duration::from_secs(250);
/// The same for any other request.
const SHORT_TIMEOUT: Duration = Duration::from_secs(45);
/// A download fails after this many attempts in a row that bring no byte.
const DOWNLOAD_ATTEMPTS_MAX: u32 = 4;
const DOWNLOAD_PAUSE: Duration = Duration::from_secs(1);

pub(crate) struct Bucket {
    client: AmazonS3,
    name: String,
    prefix: Path,
    secrets: Secrets,
    signs_requests: bool,
}

impl Bucket {
    pub(crate) fn open(name: &str, prefix: &str, instance_credentials: bool) -> Result<Self, String> {
        Self::with_variables(name, prefix, &environment::variables(), instance_credentials)
    }

    pub(super) fn with_variables(
        name: &str,
        prefix: &str,
        variables: &Variables,
        instance_credentials: bool,
    ) -> Result<Self, String> {
        let prefix = Path::parse(prefix)
            .map_err(|_| "the prefix in s3://BUCKET/PREFIX has an empty part, `.` or `..`")?;
        let client = environment::client(name, variables, instance_credentials)?;
        let signs_requests = environment::signs_requests(variables);
        Ok(Self { client, name: name.to_owned(), prefix, secrets: Secrets::of(variables), signs_requests })
    }

    fn path(&self, name: &str) -> Path {
        self.prefix.clone().join(name)
    }

    async fn step<T>(
        &self,
        verb: &str,
        limit: Duration,
        request: impl Future<Output = object_store::Result<T>>,
    ) -> Result<T, BackupFailure> {
        if self.signs_requests {
            self.get_credentials().await.map_err(|why| self.failure(verb, &why))?;
        }
        self.answer_to(verb, limit, request).await
    }

    async fn answer_to<T>(
        &self,
        verb: &str,
        limit: Duration,
        request: impl Future<Output = object_store::Result<T>>,
    ) -> Result<T, BackupFailure> {
        let why = match runtime::within(limit, request).await {
            Some(Ok(done)) => return Ok(done),
            Some(Err(error)) => self.secrets.cause(&error),
            None => format!("the store has not answered within {} s", limit.as_secs()),
        };
        Err(self.failure(verb, &why))
    }

    /// The library keeps the credentials until they near their expiry, so the request that follows asks only the store.
    async fn get_credentials(&self) -> Result<(), String> {
        let why = match runtime::within(SHORT_TIMEOUT, self.client.credentials().get_credential()).await {
            Some(Ok(_)) => return Ok(()),
            Some(Err(error)) => self.secrets.cause_of_no_credentials(&error),
            None => format!("the credential service has not answered within {} s", SHORT_TIMEOUT.as_secs()),
        };
        Err(format!(
            "this machine gets no credentials: {why}; give the machine or its pod a role, or set AWS_ACCESS_KEY_ID and \
             AWS_SECRET_ACCESS_KEY"
        ))
    }

    fn failure(&self, verb: &str, why: &str) -> BackupFailure {
        BackupFailure::Location(format!("cannot {verb} s3://{}/{}: {why}", self.name, self.prefix))
    }

    /// The library resumes a download only a few times, and only early on. So this asks for the rest after each break.
    async fn next_piece(&self, mut download: Download) -> Result<Option<(Bytes, Download)>, BackupFailure> {
        let mut failures = 0;
        while download.read_bytes < download.file_bytes {
            match self.read_on(&mut download).await {
                Ok(piece) => {
                    download.read_bytes += piece.len() as u64;
                    return Ok(Some((piece, download)));
                }
                Err(failure) if failures + 1 == DOWNLOAD_ATTEMPTS_MAX => return Err(failure),
                Err(_) => runtime::sleep(DOWNLOAD_PAUSE * failures).await,
            }
            failures += 1;
        }
        Ok(None)
    }

    async fn read_on(&self, download: &mut Download) -> Result<Bytes, BackupFailure> {
        let mut body = match download.body.take() {
            Some(body) => body,
            None => {
                let rest = GetOptions::default().with_range(Some(GetRange::Offset(download.read_bytes)));
                self.step("read from", SHORT_TIMEOUT, self.client.get_opts(&download.path, rest))
                    .await?
                    .into_stream()
            }
        };
        let piece = self.answer_to("read from", SILENCE_MAX, body.try_next()).await?;
        let piece = piece.ok_or_else(|| self.failure("read from", "the store has ended a download early"))?;
        download.body = Some(body);
        Ok(piece)
    }
}

/// A file that is being read.
struct Download {
    path: Path,
    /// `None` after the connection has broken or stalled.
    body: Option<BoxStream<'static, object_store::Result<Bytes>>>,
    read_bytes: u64,
    file_bytes: u64,
}

/// Dropping it asks the store to delete the parts.
struct Unfinished(Option<Box<dyn MultipartUpload>>);

impl Drop for Unfinished {
    fn drop(&mut self) {
        if let Some(mut upload) = self.0.take() {
            Executor::default().spawn(async move { runtime::within(PART_TIMEOUT, upload.abort()).await });
        }
    }
}

impl BackupStorage for Bucket {
    fn list(&self) -> Done<'_, Vec<(String, u64)>> {
        Box::pin(async move {
            let listed =
                self.step("list", SHORT_TIMEOUT, self.client.list_with_delimiter(Some(&self.prefix))).await?;
            Ok(listed
                .objects
                .iter()
                .filter_map(|it| Some((it.location.filename()?.to_owned(), it.size)))
                .collect())
        })
    }

    fn write<'a>(&'a self, name: &'a str, mut pieces: Pieces<'a>) -> Done<'a> {
        Box::pin(async move {
            let mut unfinished = Unfinished(None);
            let upload = unfinished.0.insert(
                self.step("write to", SHORT_TIMEOUT, self.client.put_multipart(&self.path(name))).await?,
            );
            let mut part = PutPayloadMut::new();
            while let Some(mut piece) = pieces.try_next().await? {
                while part.content_length() + piece.len() > UPLOAD_PART_BYTES {
                    part.push(piece.split_to(UPLOAD_PART_BYTES - part.content_length()));
                    self.step("write to", PART_TIMEOUT, upload.put_part(std::mem::take(&mut part).freeze()))
                        .await?;
                }
                part.push(piece);
            }
            self.step("write to", PART_TIMEOUT, upload.put_part(part.freeze())).await?;
            self.step("write to", PART_TIMEOUT, upload.complete()).await?;
            unfinished.0 = None;
            Ok(())
        })
    }

    fn read<'a>(&'a self, name: &'a str) -> Done<'a, Pieces<'a>> {
        Box::pin(async move {
            let path = self.path(name);
            let begun = self.step("read from", SHORT_TIMEOUT, self.client.get(&path)).await?;
            let file_bytes = begun.meta.size;
            let download = Download { path, body: Some(begun.into_stream()), read_bytes: 0, file_bytes };
            Ok(stream::try_unfold(download, move |download| self.next_piece(download)).boxed())
        })
    }

    fn delete<'a>(&'a self, name: &'a str) -> Done<'a> {
        let delete = async move {
            match self.client.delete(&self.path(name)).await {
                Err(object_store::Error::NotFound { .. }) => Ok(()),
                deleted => deleted,
            }
        };
        Box::pin(self.step("delete from", SHORT_TIMEOUT, delete))
    }
}
