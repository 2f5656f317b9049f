//! The files under one prefix of a bucket.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures::future::BoxFuture;
use futures::stream::BoxStream;
use futures::{StreamExt as _, TryStreamExt as _, stream};
use object_store::aws::AmazonS3;
use object_store::multipart::MultipartStore as _;
use object_store::path::Path;
use object_store::{GetOptions, GetRange, MultipartId, ObjectStore as _, ObjectStoreExt as _, PutPayloadMut};
use tabularaft_engine::base::executor::Executor;
use tabularaft_engine::base::runtime;
use tokio::sync::watch;

use super::cause::Secrets;
use super::connector::{COMPLETION_TIMEOUT, SILENCE_MAX, answer_timeout};
use super::environment::{self, PAUSE_MAX, Variables};
use crate::admin::backup::BackupFailure;
use crate::admin::backup::scheduled::storage::{BackupStorage, Done, Pieces};

/// How long a failed request is repeated. A wrong endpoint is reported after this time.
const RETRY_TIME: Duration = Duration::from_secs(30);
/// The same for a part of an upload, and for its completion. A part that has stalled is still sent again.
const UPLOAD_RETRY_TIME: Duration = Duration::from_secs(130);
const PART_BYTES_MIN: u64 = 16 << 20;
/// S3 takes 10,000 parts. Half of them are left for what a file has beyond its expected size.
const EXPECTED_PARTS_MAX: u64 = 5_000;
/// A download fails after this many attempts in a row that bring no byte.
const DOWNLOAD_ATTEMPTS_MAX: u32 = 4;
const DOWNLOAD_PAUSE: Duration = Duration::from_secs(1);
const SHORT_TIMEOUT: Duration = step_timeout(RETRY_TIME, SILENCE_MAX);

/// Ends a step whose answer stalls. It outlasts the last attempt, whose failure says more than a timeout.
const fn step_timeout(retry_time: Duration, attempt: Duration) -> Duration {
    retry_time.saturating_add(PAUSE_MAX).saturating_add(attempt)
}

/// Some stores need all parts but the last to be of one size.
fn part_bytes(expected_bytes: u64) -> usize {
    expected_bytes.div_ceil(EXPECTED_PARTS_MAX).max(PART_BYTES_MIN) as usize
}

pub(crate) struct Bucket {
    client: AmazonS3,
    /// Repeats its requests for [`UPLOAD_RETRY_TIME`].
    uploader: AmazonS3,
    /// Each running abort of an upload holds a receiver.
    aborts: watch::Sender<()>,
    name: String,
    prefix: Path,
    secrets: Secrets,
    signs_requests: bool,
}

impl Bucket {
    pub(crate) fn open(name: &str, prefix: &str, instance_credentials: bool) -> Result<Self, String> {
        Self::with_variables(name, prefix, &environment::variables(), instance_credentials, RETRY_TIME)
    }

    pub(super) fn with_variables(
        name: &str,
        prefix: &str,
        variables: &Variables,
        instance_credentials: bool,
        retry_time: Duration,
    ) -> Result<Self, String> {
        let prefix = Path::parse(prefix)
            .map_err(|_| "the prefix in s3://BUCKET/PREFIX has an empty part, `.` or `..`")?;
        let builder = environment::builder(name, variables, instance_credentials)?;
        let client = environment::client(builder.clone(), retry_time)?;
        let with_same_credentials = builder.with_credentials(Arc::clone(client.credentials()));
        Ok(Self {
            uploader: environment::client(with_same_credentials, UPLOAD_RETRY_TIME)?,
            client,
            aborts: watch::Sender::new(()),
            name: name.to_owned(),
            prefix,
            secrets: Secrets::of(variables),
            signs_requests: environment::signs_requests(variables),
        })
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

/// Dropping it before its completion asks the store to delete the parts, which the store would keep and bill.
struct Upload<'b> {
    bucket: &'b Bucket,
    path: Path,
    id: MultipartId,
    is_complete: bool,
}

impl Upload<'_> {
    async fn send_all(mut self, mut pieces: Pieces<'_>, part_bytes: usize) -> Result<(), BackupFailure> {
        let Self { bucket, path, id, .. } = &self;
        let part_timeout = step_timeout(UPLOAD_RETRY_TIME, answer_timeout(part_bytes));
        let send = |place, part: PutPayloadMut| {
            bucket.step("write to", part_timeout, bucket.uploader.put_part(path, id, place, part.freeze()))
        };

        let (mut sent, mut part) = (Vec::new(), PutPayloadMut::new());
        while let Some(mut piece) = pieces.try_next().await? {
            while part.content_length() + piece.len() > part_bytes {
                part.push(piece.split_to(part_bytes - part.content_length()));
                sent.push(send(sent.len(), std::mem::take(&mut part)).await?);
            }
            part.push(piece);
        }
        sent.push(send(sent.len(), part).await?);

        let limit = step_timeout(UPLOAD_RETRY_TIME, COMPLETION_TIMEOUT);
        bucket.step("write to", limit, bucket.uploader.complete_multipart(path, id, sent)).await?;
        self.is_complete = true;
        Ok(())
    }
}

impl Drop for Upload<'_> {
    fn drop(&mut self) {
        if self.is_complete {
            return;
        }
        let (client, path, id) = (self.bucket.client.clone(), self.path.clone(), self.id.clone());
        let running = self.bucket.aborts.subscribe();
        Executor::default().spawn(async move {
            runtime::within(SHORT_TIMEOUT, client.abort_multipart(&path, &id)).await;
            drop(running);
        });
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

    fn write<'a>(&'a self, name: &'a str, pieces: Pieces<'a>, expected_bytes: u64) -> Done<'a> {
        Box::pin(async move {
            let path = self.path(name);
            let id = self.step("write to", SHORT_TIMEOUT, self.client.create_multipart(&path)).await?;
            let upload = Upload { bucket: self, path, id, is_complete: false };
            upload.send_all(pieces, part_bytes(expected_bytes)).await
        })
    }

    fn cleaned_up(&self) -> BoxFuture<'_, ()> {
        Box::pin(self.aborts.closed())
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_file_of_twice_its_expected_size_fits_into_the_parts_of_an_upload() {
        assert_eq!(part_bytes(0), 16 << 20);
        for expected in [1 << 20, 100 << 30, 200 << 30, 5 << 40] {
            assert!(part_bytes(expected) as u64 * 10_000 >= 2 * expected, "{expected}");
        }
    }
}
