//! The client for a bucket, from the variables `AWS_*`.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::time::Duration;

use hyper::Uri;
use object_store::RetryConfig;
use object_store::aws::{AmazonS3, AmazonS3Builder};

use super::connector::Connector;

const RETRIES_MAX: usize = 5;
/// A part of an upload that has stalled is still sent again.
const RETRY_TIMEOUT: Duration = Duration::from_secs(130);

pub(super) type Variables = BTreeMap<String, String>;

/// A value that was read from a file often ends in a line break, and an empty one is not set.
pub(super) fn variables() -> Variables {
    let all = std::env::vars_os()
        .filter_map(|(name, value)| Some((name.into_string().ok()?, value.to_str()?.trim().to_owned())));
    all.filter(|(name, value)| name.starts_with("AWS_") && !value.is_empty()).collect()
}

/// Whether requests carry a signature, and so need credentials. The words for "true" are those of the library.
pub(super) fn signs_requests(variables: &Variables) -> bool {
    let is_true =
        |value: &String| ["1", "true", "on", "yes", "y"].contains(&value.to_ascii_lowercase().as_str());
    !variables.get("AWS_SKIP_SIGNATURE").is_some_and(is_true)
}

pub(super) fn client(
    bucket: &str,
    variables: &Variables,
    instance_credentials: bool,
) -> Result<AmazonS3, String> {
    let missing = ["AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY"]
        .into_iter()
        .find(|name| !variables.contains_key(*name));
    // The library would ask the metadata service of the machine.
    if let Some(name) = missing.filter(|_| !instance_credentials && signs_requests(variables)) {
        return Err(format!(
            "{name} is not set; set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or ask for the credentials of the machine with \
             the setting backup.instance_credentials or the flag --instance-credentials"
        ));
    }
    let allows_http = variables
        .get("AWS_ALLOW_HTTP")
        .is_some_and(|value| value == "1" || value.eq_ignore_ascii_case("true"));
    // Files are deleted one by one, and some stores lack the request that deletes several.
    let mut builder = AmazonS3Builder::new().with_disable_bulk_delete(true);
    for (name, value) in variables {
        let Ok(key) = name.to_ascii_lowercase().parse() else { continue };
        check(name, value, allows_http).map_err(|why| format!("{name} {why}"))?;
        builder = builder.with_config(key, value);
    }
    builder
        .with_bucket_name(bucket)
        .with_retry(RetryConfig {
            max_retries: RETRIES_MAX,
            retry_timeout: RETRY_TIMEOUT,
            ..RetryConfig::default()
        })
        .with_http_connector(Connector::new(variables.get("AWS_CA_BUNDLE"))?)
        .build()
        .map_err(|_| {
            "the variables AWS_* are incomplete, or one of them has a value that is not known".to_owned()
        })
}

/// The library panics at a value that it cannot put into a URL or a header.
fn check(name: &str, value: &str, allows_http: bool) -> Result<(), &'static str> {
    let is_word = value.chars().all(|it| it.is_ascii_alphanumeric() || "-_.".contains(it));
    if value.contains(char::is_control) || (name.ends_with("REGION") && !is_word) {
        return Err("has a character that it may not have");
    }
    if !name.starts_with("AWS_ENDPOINT") {
        return Ok(());
    }
    let malformed = "must be https://HOST or https://HOST:PORT, without a user and a query";
    let url: Uri = value.parse().map_err(|_| malformed)?;
    let host = url.host().filter(|host| !host.is_empty()).ok_or(malformed)?;
    let plain = url.port_u16().map_or_else(|| host.to_owned(), |port| format!("{host}:{port}"));
    let is_loopback =
        host == "localhost" || host.trim_matches(['[', ']']).parse().is_ok_and(|it: IpAddr| it.is_loopback());
    match url.scheme_str().filter(|_| url.authority().is_some_and(|it| *it == plain) && url.query().is_none())
    {
        Some("https") => Ok(()),
        Some("http") if is_loopback || allows_http => Ok(()),
        Some("http") => Err("would send the backups unencrypted; use https, or set AWS_ALLOW_HTTP=true"),
        _ => Err(malformed),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_refusal_names_the_variable_and_not_its_value() {
        let keys = [("AWS_ACCESS_KEY_ID", "hidden"), ("AWS_SECRET_ACCESS_KEY", "hidden")];
        let refusal = |given: &[(&str, &str)]| {
            let variables = given.iter().map(|(name, value)| (name.to_string(), value.to_string())).collect();
            client("bucket", &variables, false).err()
        };
        assert!(refusal(&keys[..1]).unwrap().starts_with("AWS_SECRET_ACCESS_KEY is not set"));
        assert_eq!(refusal(&[keys[0], keys[1], ("AWS_ENDPOINT_URL", "http://127.0.0.1:9/")]), None);
        for wrong in
            ["hidden.invalid", "http://hidden.invalid", "https://a:hidden@localhost", "https://hidden:x"]
        {
            let why = refusal(&[keys[0], keys[1], ("AWS_ENDPOINT_URL", wrong)]).unwrap();
            assert!(why.starts_with("AWS_ENDPOINT_URL") && !why.contains("hidden"), "{why}");
        }
    }
}
