//! Says why a request to the store has failed, and what to do. The library's texts have the endpoint, and the store's answer
//! may repeat a credential, so everything that comes from them is blanked first.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::error::Error;

use http::Uri;
use object_store::client::HttpError;
use tabularaft_schema::__private::LeanSort;

const MESSAGE_CHARS_MAX: usize = 300;
/// An access key id has 20 characters, and the other credentials have more.
const CREDENTIAL_CHARS_MIN: usize = 20;
const BLANK: &str = "***";
const PASSING_CODES: [&str; 4] = ["RequestTimeout", "InternalError", "SlowDown", "ServiceUnavailable"];

/// An answer that is no success. The connector makes one where the library would lose the cause.
#[derive(Debug, thiserror::Error)]
#[error("the store answers {status}")]
pub(super) struct Refusal {
    pub(super) status: u16,
    /// Where the bucket is, by a header.
    pub(super) region: Option<String>,
    pub(super) body: String,
}

impl Refusal {
    /// Whether S3 documents the answer as a reason to repeat the request.
    pub(super) fn may_pass(&self) -> bool {
        element(&self.body, "Code").is_some_and(|code| PASSING_CODES.contains(&code))
    }
}

/// A failure of TLS, with the way out and without the host.
#[derive(Debug, thiserror::Error)]
#[error("TLS has failed: {0}")]
pub(super) struct TlsFailure(String);

impl TlsFailure {
    pub(super) fn of(error: &dyn Error) -> Self {
        let text = error.to_string();
        let why = if text.contains("CaUsedAsEndEntity") {
            "the store's certificate is itself marked as a CA, as self-signed certificates often are; sign a certificate with \
             a separate CA, or make it with `basicConstraints=CA:FALSE`"
        } else if text.contains("UnsupportedCertVersion") {
            "the store's certificate is of X.509 version 1; issue it again with extensions (`openssl x509 -req -extfile`)"
        } else if text.contains("UnknownIssuer") {
            "the authority of the store's certificate is not known; name a file with its certificate in AWS_CA_BUNDLE"
        } else if text.contains("NotValidForName") || text.contains("not valid for name") {
            "the store's certificate is not for the host of AWS_ENDPOINT_URL; its subjectAltName must have that host"
        } else if text.contains("corrupt message") {
            "the endpoint does not speak TLS; check the scheme and the port of AWS_ENDPOINT_URL"
        } else {
            &text
        };
        Self(why.to_owned())
    }
}

/// The texts that no error may show.
pub(super) struct Secrets(Vec<String>);

impl Secrets {
    pub(super) fn of(variables: &BTreeMap<String, String>) -> Self {
        let mut secrets = Vec::new();
        for (name, value) in variables {
            if ["KEY", "SECRET", "TOKEN"].iter().any(|word| name.contains(word)) {
                secrets.push(value.clone());
            } else if name.contains("ENDPOINT") {
                secrets.extend(value.parse::<Uri>().ok().and_then(|url| Some(url.host()?.to_owned())));
            }
        }
        // One secret may be a part of another.
        secrets.lean_sort_by_key(|secret| Reverse(secret.len()));
        Self(secrets)
    }

    pub(super) fn cause(&self, error: &object_store::Error) -> String {
        let causes: Vec<_> =
            std::iter::successors(Some(error as &dyn Error), |error| (*error).source()).collect();
        if let Some(own) = causes.iter().find_map(|cause| cause.downcast_ref::<HttpError>()?.source()) {
            return match own.downcast_ref::<Refusal>() {
                Some(refusal) => self.explained(refusal),
                None if own.is::<TlsFailure>() => own.to_string(),
                None => format!("{own}; check AWS_ENDPOINT_URL and any HTTPS_PROXY, and that the store runs"),
            };
        }

        if let object_store::Error::InvalidPath { source } = error {
            return format!(
                "a foreign key under the prefix stops the listing: {}; rename that key, or give a backup as \
                 s3://BUCKET/PREFIX/FILE",
                self.without_known(&source.to_string())
            );
        }

        let text = error.to_string();
        match status_in(&text) {
            Some(status) => self.explained(&Refusal { status, region: None, body: text }),
            None => {
                let innermost = causes.last().map(ToString::to_string).unwrap_or_default();
                format!("the store does not answer as S3 does: {}", self.blanked(&innermost))
            }
        }
    }

    /// Why the metadata service or the token service has given no credentials.
    pub(super) fn cause_of_no_credentials(&self, error: &object_store::Error) -> String {
        let causes: Vec<_> =
            std::iter::successors(Some(error as &dyn Error), |error| (*error).source()).collect();
        let refusal = causes.iter().find_map(|cause| cause.downcast_ref::<Refusal>());
        let text = refusal.map_or_else(|| error.to_string(), |refusal| refusal.body.clone());

        match refusal.map(|refusal| refusal.status).or_else(|| status_in(&text)) {
            Some(status) => {
                let message =
                    element(&text, "Message").map(|message| format!(" ({})", self.blanked(message)));
                format!("the credential service answers {status}{}", message.unwrap_or_default())
            }
            // The connector calls each server the store.
            None => self
                .blanked(&causes.last().map(ToString::to_string).unwrap_or_default())
                .replace("the store", "the credential service"),
        }
    }

    fn explained(&self, refusal: &Refusal) -> String {
        let code = element(&refusal.body, "Code").unwrap_or_default();
        let message = element(&refusal.body, "Message").unwrap_or_default();
        let mut text = refusal.to_string();
        if !code.is_empty() {
            // Codes are long words too, but have only letters.
            let is_word =
                code.chars().all(|it| it.is_ascii_alphabetic()) && code.contains(char::is_lowercase);
            text += &format!(" {:.64}", if is_word { self.without_known(code) } else { self.blanked(code) });
        }
        if !message.is_empty() {
            text += &format!(" ({})", self.blanked(message));
        }

        match refusal.region.as_deref().or_else(|| element(&refusal.body, "Region")) {
            Some(region) => {
                format!("{text}; the bucket is in the region {}, so set AWS_REGION", self.blanked(region))
            }
            None => format!("{text}; {}", way_out(refusal.status, code, message)),
        }
    }

    fn without_known(&self, text: &str) -> String {
        self.0.iter().fold(text.to_owned(), |text, secret| text.replace(secret, BLANK))
    }

    /// Also without URLs and long words: the credentials of the machine are in no variable.
    fn blanked(&self, text: &str) -> String {
        let mut shown = String::new();
        for word in self.without_known(text).split_whitespace() {
            shown.push(' ');
            if word.contains("://") {
                shown.push_str(BLANK);
                continue;
            }
            for piece in word.split_inclusive(is_separator) {
                let run = piece.trim_end_matches(is_separator);
                let is_header_name = run.starts_with("x-amz-") && !run.contains(['=', '/', '+']);
                if run.len() >= CREDENTIAL_CHARS_MIN && !is_header_name {
                    shown.push_str(&piece.replace(run, BLANK));
                } else {
                    shown.push_str(piece);
                }
            }
        }
        shown.trim_start().chars().filter(|it| !it.is_control()).take(MESSAGE_CHARS_MAX).collect()
    }
}

/// The HTTP status in an error text of the library.
fn status_in(text: &str) -> Option<u16> {
    text.split_once("status code: ")?.1.get(..3)?.parse().ok()
}

/// Whether no credential has this character, even if it is encoded for a URL.
fn is_separator(character: char) -> bool {
    !character.is_ascii_alphanumeric() && !"+/=%_-".contains(character)
}

/// The text of the first XML element with this name.
fn element<'b>(body: &'b str, name: &str) -> Option<&'b str> {
    let (_, rest) = body.split_once(&format!("<{name}>"))?;
    rest.split('<').next()
}

fn way_out(status: u16, code: &str, message: &str) -> &'static str {
    let message = message.to_ascii_lowercase();
    match code {
        "InvalidAccessKeyId" | "SignatureDoesNotMatch" => "check AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY",
        "ExpiredToken" | "InvalidToken" => "renew AWS_SESSION_TOKEN",
        "RequestTimeTooSkewed" => "correct the clock of this machine",
        "NoSuchBucket" => "check the name of the bucket, and AWS_VIRTUAL_HOSTED_STYLE_REQUEST",
        "InvalidObjectState" => {
            "the file is archived; restore it in the bucket, and exclude the prefix from the lifecycle rule that archives"
        }
        _ if PASSING_CODES.contains(&code) => "check the state of the store, and the network to it",
        "NoSuchKey" => "`store-admin backup-list` lists the backups that are there",
        _ if status == 400
            && ["object lock", "checksum", "content-md5"].iter().any(|it| message.contains(it)) =>
        {
            "a bucket with Object Lock needs AWS_CHECKSUM_ALGORITHM=sha256"
        }
        _ if message.contains("virtual host") => "set AWS_VIRTUAL_HOSTED_STYLE_REQUEST=true",
        _ if (300..400).contains(&status) => {
            "redirects are not followed, so set AWS_REGION and AWS_ENDPOINT_URL to those of the bucket"
        }
        _ if code == "AccessDenied" || matches!(status, 401 | 403) => {
            "the credentials must allow listing, reading, writing and deleting under the prefix"
        }
        _ if status == 429 || status >= 500 => "check the state of the store",
        _ => "check the bucket, AWS_REGION and AWS_ENDPOINT_URL",
    }
}
