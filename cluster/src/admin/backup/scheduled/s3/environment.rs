//! The client for a bucket, from the variables `AWS_*`.

use std::collections::BTreeMap;

use std::time::Duration;

use http::Uri;
use object_store::aws::{AmazonS3, AmazonS3Builder};
use object_store::{BackoffConfig, RetryConfig};

use super::connector::{Connector, is_loopback};

/// The longest pause between two attempts at a request.
pub(super) const PAUSE_MAX: Duration = Duration::from_secs(4);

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

/// A client that repeats a failed request until this time has passed. Only the time ends the retries.
pub(super) fn client(builder: AmazonS3Builder, retry_time: Duration) -> Result<AmazonS3, String> {
    let backoff = BackoffConfig { max_backoff: PAUSE_MAX, ..BackoffConfig::default() };
    let retries = RetryConfig { backoff, max_retries: usize::MAX, retry_timeout: retry_time };
    builder.with_retry(retries).build().map_err(|_| {
        "the variables AWS_* are incomplete, or one of them has a value that is not known".to_owned()
    })
}

pub(super) fn builder(
    bucket: &str,
    variables: &Variables,
    instance_credentials: bool,
) -> Result<AmazonS3Builder, String> {
    if signs_requests(variables) {
        check_credentials(variables, instance_credentials)?;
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
    Ok(builder.with_bucket_name(bucket).with_http_connector(Connector::new(variables.get("AWS_CA_BUNDLE"))?))
}

/// Where the variables give no credentials, the library asks the metadata service for the role of the machine.
fn check_credentials(variables: &Variables, instance_credentials: bool) -> Result<(), String> {
    let has = |name: &str| variables.contains_key(name);
    let Some(missing) = ["AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY"].into_iter().find(|name| !has(name))
    else {
        return Ok(());
    };
    if !instance_credentials {
        return Err(format!(
            "{missing} is not set; set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or ask for the credentials of the machine with \
             the setting backup.instance_credentials or the flag --instance-credentials"
        ));
    }

    let has_known_service = (has("AWS_WEB_IDENTITY_TOKEN_FILE") && has("AWS_ROLE_ARN"))
        || has("AWS_CONTAINER_CREDENTIALS_RELATIVE_URI")
        || has("AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE");
    if has("AWS_CONTAINER_CREDENTIALS_FULL_URI") && !has_known_service {
        return Err(
            "AWS_CONTAINER_CREDENTIALS_FULL_URI works only with a token in a file; name that file in \
                    AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE, in place of AWS_CONTAINER_AUTHORIZATION_TOKEN"
                .to_owned(),
        );
    }
    Ok(())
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
    match url.scheme_str().filter(|_| url.authority().is_some_and(|it| *it == plain) && url.query().is_none())
    {
        Some("https") => Ok(()),
        Some("http") if is_loopback(&url) || allows_http => Ok(()),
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
            builder("bucket", &variables, false).err()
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

    #[test]
    fn a_container_whose_token_is_in_no_file_does_not_get_the_role_of_the_machine() {
        let mut variables = Variables::from([
            ("AWS_CONTAINER_CREDENTIALS_FULL_URI".to_owned(), "http://127.0.0.1:9/".to_owned()),
            ("AWS_CONTAINER_AUTHORIZATION_TOKEN".to_owned(), "hidden".to_owned()),
        ]);
        assert!(check_credentials(&variables, true).unwrap_err().contains("AUTHORIZATION_TOKEN_FILE"));

        variables.insert("AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE".to_owned(), "token".to_owned());
        check_credentials(&variables, true).unwrap();
    }
}
