//! The text that names a folder or a bucket.

use std::path::PathBuf;

use crate::admin::backup::BackupFailure;

#[cfg_attr(not(feature = "s3"), expect(dead_code, reason = "only that feature opens a bucket"))]
pub(super) enum Place<'t> {
    Folder(PathBuf),
    Bucket { name: &'t str, prefix: &'t str },
}

impl<'t> Place<'t> {
    /// The error does not repeat the text, since a URL may hold a credential.
    pub(super) fn parse(text: &'t str) -> Result<Self, BackupFailure> {
        let is_name = |name: &str| {
            !name.is_empty() && name.chars().all(|it| it.is_ascii_alphanumeric() || ".-_".contains(it))
        };
        if text.starts_with('~') {
            return Err(BackupFailure::Setting(
                "`~` is not expanded in the location of backups; write the whole path".to_owned(),
            ));
        }
        match text.strip_prefix("s3://").map(|rest| rest.split_once('/').unwrap_or((rest, ""))) {
            Some((name, prefix)) if is_name(name) && !prefix.contains('?') => Ok(Self::Bucket { name, prefix }),
            None if !text.is_empty() && !text.contains("://") && !text.starts_with("s3:") => Ok(Self::Folder(text.into())),
            _ => Err(BackupFailure::Setting(
                "the location of backups is a folder, or s3://BUCKET/PREFIX with the endpoint and the credentials in the variables AWS_*".to_owned(),
            )),
        }
    }
}
