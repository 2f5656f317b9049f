//! Backups in a bucket of S3. No error and no log line has the endpoint or a credential.

mod bucket;
#[cfg(test)]
mod bucket_tests;
mod cause;
mod connector;
mod environment;

pub(super) use bucket::Bucket;
