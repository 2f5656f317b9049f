//! Backups in a bucket of S3. No error and no log line has the endpoint or a credential.

mod bucket;
mod connector;
mod environment;

pub(super) use bucket::Bucket;
