//! The files under one prefix of a bucket.

use std::error::Error;
use std::time::Duration;

use futures::{StreamExt as _, TryStreamExt as _, stream};
use object_store::aws::AmazonS3;
use object_store::client::HttpError;
use object_store::path::Path;
use object_store::{MultipartUpload, ObjectStore as _, ObjectStoreExt as _, PutPayloadMut};

use super::environment;
use crate::admin::backup::BackupFailure;
use crate::admin::scheduled::shelf::{Done, Pieces, Shelf};
use crate::base::executor::Executor;
use crate::base::runtime;

/// S3 takes 10,000 parts, and some stores need them to be of one size. So a backup has at most 156 GiB.
const UPLOAD_PART_BYTES: usize = 16 << 20;
/// For one part of an upload with its retries, and for its completion. A backup holds its view meanwhile.
const PART_TIMEOUT: Duration = Duration::from_secs(120);
/// For any other request, and for one piece of a download.
const SHORT_TIMEOUT: Duration = Duration::from_secs(30);

pub(crate) struct Bucket {
    client: AmazonS3,
    name: String,
    prefix: Path,
}

impl Bucket {
    pub(crate) fn open(name: &str, prefix: &str, instance_credentials: bool) -> Result<Self, String> {
        let prefix = Path::parse(prefix)
            .map_err(|_| "the prefix in s3://BUCKET/PREFIX has an empty part, `.` or `..`")?;
        let client = environment::client(name, &environment::variables(), instance_credentials)?;
        Ok(Self { client, name: name.to_owned(), prefix })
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
        let why = match runtime::within(limit, request).await {
            Some(Ok(done)) => return Ok(done),
            Some(Err(error)) => cause(&error),
            None => format!("the store has not answered within {} s", limit.as_secs()),
        };
        Err(BackupFailure::Location(format!("cannot {verb} s3://{}/{}: {why}", self.name, self.prefix)))
    }
}

/// The library's text has the endpoint, and the store's answer may repeat a credential. So only the status and the code are shown.
fn cause(error: &object_store::Error) -> String {
    let mut causes = std::iter::successors(Some(error as &dyn Error), |error| (*error).source());
    if let Some(own) = causes.find_map(|cause| cause.downcast_ref::<HttpError>()?.source()) {
        return format!("{own}; check AWS_ENDPOINT_URL, and that the store runs");
    }
    let text = error.to_string();
    let word_after = |mark| text.split_once(mark)?.1.split(|it: char| !it.is_ascii_alphanumeric()).next();
    let status = word_after("status code: ").unwrap_or("with a redirect, or not as S3 does");
    let code = word_after("<Code>").map(|code| format!(" {code:.64}")).unwrap_or_default();
    format!(
        "the store answers {status}{code}; check the bucket, AWS_REGION, and the rights of the credentials"
    )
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

impl Shelf for Bucket {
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
            let body =
                self.step("read from", SHORT_TIMEOUT, self.client.get(&self.path(name))).await?.into_stream();
            let pieces = stream::try_unfold(body, move |mut body| async move {
                Ok(self.step("read from", SHORT_TIMEOUT, body.try_next()).await?.map(|piece| (piece, body)))
            });
            Ok(pieces.boxed())
        })
    }

    fn delete<'a>(&'a self, name: &'a str) -> Done<'a> {
        Box::pin(async move {
            self.step("delete from", SHORT_TIMEOUT, self.client.delete(&self.path(name))).await
        })
    }
}
