//! A bucket against a server on loopback that gives prepared answers.

use std::time::Duration;

use bytes::Bytes;
use futures::{StreamExt as _, TryStreamExt as _, stream};
use tabularaft_engine::base::runtime;
use tokio::io::{AsyncBufReadExt as _, AsyncReadExt as _, AsyncWriteExt as _, BufReader};
use tokio::net::TcpListener;

use super::bucket::Bucket;
use super::cause::TlsFailure;
use super::connector::SILENCE_MAX;
use crate::admin::backup::BackupFailure;
use crate::admin::backup::scheduled::storage::BackupStorage as _;

const RETRY_TIME: Duration = Duration::from_secs(30);
const BEGUN: &str = "<InitiateMultipartUploadResult><UploadId>u</UploadId></InitiateMultipartUploadResult>";
const KEY_ID: &str = "the-key-id";
const KEY: &str = "the-secret";
/// In place of an answer: the connection stays open and silent.
const STALL: &str = "";

fn answer(status: u16, headers: &str, body: &str) -> String {
    format!(
        "HTTP/1.1 {status} X\r\nConnection: close\r\nContent-Length: {}\r\n{headers}\r\n{body}",
        body.len()
    )
}

fn error(status: u16, code: &str, message: &str) -> String {
    answer(status, "", &format!("<Error><Code>{code}</Code><Message>{message}</Message></Error>"))
}

/// Gives one answer on each connection, and notes the head of each request.
async fn serve(listener: TcpListener, answers: &[String], heads: &mut Vec<String>) {
    let mut stalled = Vec::new();
    for answer in answers {
        let mut connection = BufReader::new(listener.accept().await.unwrap().0);
        let mut head = String::new();
        while connection.read_line(&mut head).await.unwrap() > 2 {}
        let length = head.lines().find_map(|line| line.strip_prefix("content-length: "));
        let mut body = vec![0; length.map_or(0, |length| length.parse().unwrap())];
        connection.read_exact(&mut body).await.unwrap();
        heads.push(head);
        connection.write_all(answer.as_bytes()).await.unwrap();
        if answer == STALL {
            stalled.push(connection);
            // A clock that stayed paused would also skip the waits for real sockets.
            tokio::time::pause();
            tokio::time::advance(SILENCE_MAX).await;
            tokio::time::resume();
        }
    }
    drop(listener);
    std::future::pending().await
}

/// The result of the work, and the heads of its requests.
async fn against<T>(answers: &[String], work: impl AsyncFnOnce(&Bucket) -> T) -> (T, Vec<String>) {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let variables = [
        ("AWS_ACCESS_KEY_ID".to_owned(), KEY_ID.to_owned()),
        ("AWS_SECRET_ACCESS_KEY".to_owned(), KEY.to_owned()),
        ("AWS_ENDPOINT_URL".to_owned(), format!("http://{}", listener.local_addr().unwrap())),
    ];
    let bucket = Bucket::with_variables("b", "p", &variables.into(), false, RETRY_TIME).unwrap();
    let mut heads = Vec::new();
    let done = runtime::unless(serve(listener, answers, &mut heads), work(&bucket)).await;
    (done.unwrap(), heads)
}

#[tokio::test]
async fn a_download_continues_after_any_number_of_breaks() {
    let text = "0123456789";
    // Each answer ends after one byte.
    let answers: Vec<_> = (0..text.len())
        .map(|at| {
            let status = if at == 0 { 200 } else { 206 };
            let whole = answer(status, &format!("Content-Range: bytes {at}-9/10\r\n"), &text[at..]);
            whole[..whole.len() - (9 - at)].to_owned()
        })
        .collect();
    let (pieces, heads) =
        against(&answers, async |bucket| bucket.read("f").await?.try_collect::<Vec<_>>().await).await;
    assert_eq!(pieces.unwrap().concat(), text.as_bytes());
    assert!(heads[9].contains("range: bytes=9-"), "{heads:?}");
}

#[tokio::test]
async fn a_request_that_gets_no_answer_is_sent_again() {
    let answers = [STALL.to_owned(), answer(200, "", "<ListBucketResult></ListBucketResult>")];
    let (listed, heads) = against(&answers, async |bucket| bucket.list().await).await;
    assert_eq!((listed.unwrap().len(), heads.len()), (0, 2));

    let answers = [STALL.to_owned(), answer(204, "", "")];
    let (deleted, heads) = against(&answers, async |bucket| bucket.delete("f").await).await;
    deleted.unwrap();
    assert_eq!(heads.len(), 2);
}

#[tokio::test]
async fn a_file_is_deleted_without_a_bulk_request_and_may_be_gone_already() {
    let (deleted, heads) =
        against(&[error(404, "NoSuchKey", "")], async |bucket| bucket.delete("f").await).await;
    deleted.unwrap();
    assert!(heads[0].starts_with("DELETE /b/p/f "), "{heads:?}");
}

#[tokio::test]
async fn a_failure_has_its_cause_and_neither_a_credential_nor_the_endpoint() {
    let leak = format!("Key {KEY_ID} with {KEY} and 'ASIAOFTHEMACHINE00001' at 127.0.0.1 is bad");
    let foreign =
        "<ListBucketResult><CommonPrefixes><Prefix>p//</Prefix></CommonPrefixes></ListBucketResult>";
    for (answer, expected) in [
        (
            error(403, "SignatureDoesNotMatch", &leak),
            "403 SignatureDoesNotMatch (Key *** with *** and '***' at *** is bad)",
        ),
        (answer(301, "x-amz-bucket-region: eu-west-1\r\n", ""), "region eu-west-1"),
        (answer(307, "Location: http://127.0.0.1:1/\r\n", ""), "307; redirects are not followed"),
        (answer(200, "", foreign), "p//"),
        (error(403, "InvalidObjectState", "Archived"), "lifecycle rule"),
    ] {
        let (listed, _) = against(&[answer], async |bucket| bucket.list().await).await;
        let why = listed.unwrap_err().to_string();
        assert!(why.contains(expected), "{why}");
        assert!(![KEY_ID, KEY, "127.0.0.1"].iter().any(|secret| why.contains(secret)), "{why}");
    }
}

#[tokio::test]
async fn a_refused_upload_names_its_cause_also_inside_a_success() {
    let begun = answer(200, "", BEGUN);
    let locked = error(400, "InvalidRequest", "Content-MD5 is required with Object Lock parameters");
    let denied = error(200, "AccessDenied", "Access Denied");
    for (answers, expected) in [
        (vec![begun.clone(), locked], "AWS_CHECKSUM_ALGORITHM=sha256"),
        (vec![begun, answer(200, "ETag: x\r\n", ""), denied], "200 AccessDenied (Access Denied)"),
    ] {
        let pieces = stream::iter([Ok(Bytes::from_static(b"backup"))]).boxed();
        let (written, _) = against(&answers, async |bucket| bucket.write("f", pieces, 0).await).await;
        let why = written.unwrap_err().to_string();
        assert!(why.contains(expected), "{why}");
    }
}

#[test]
fn a_certificate_for_another_host_is_explained_without_the_host() {
    use tokio_rustls::rustls::{CertificateError, Error};

    let expected = "hidden.invalid".try_into().unwrap();
    let error = Error::from(CertificateError::NotValidForNameContext { expected, presented: Vec::new() });
    let why = TlsFailure::of(&error).to_string();
    assert!(why.contains("subjectAltName") && !why.contains("hidden"), "{why}");
}

#[tokio::test]
async fn missing_credentials_are_not_blamed_on_the_store() {
    for answers in [
        vec![answer(200, "", "token"), answer(404, "", "")],
        vec![error(403, "AccessDenied", "No role")],
        vec![],
    ] {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let url = format!("http://{}", listener.local_addr().unwrap());
        let variables =
            ["AWS_METADATA_ENDPOINT", "AWS_ENDPOINT_URL"].map(|name| (name.to_owned(), url.clone()));
        let bucket = Bucket::with_variables("b", "p", &variables.into(), true, Duration::ZERO).unwrap();

        let listed = runtime::unless(serve(listener, &answers, &mut Vec::new()), bucket.list()).await;
        let said = listed.unwrap().unwrap_err().to_string();
        assert!(
            said.contains("gets no credentials")
                && !said.contains("the store")
                && !said.contains("127.0.0.1"),
            "{said}"
        );
    }
}

#[tokio::test]
async fn only_a_signed_request_asks_for_credentials() {
    let empty_list = [answer(200, "", "<ListBucketResult></ListBucketResult>")];
    for (skip_signature, instance_credentials, first_request) in [
        ("true", true, "GET /b?"),
        ("On", true, "GET /b?"),
        ("1", false, "GET /b?"),
        ("no", true, "PUT /latest/"),
    ] {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let url = format!("http://{}", listener.local_addr().unwrap());
        let variables = [
            ("AWS_METADATA_ENDPOINT", &*url),
            ("AWS_ENDPOINT_URL", &*url),
            ("AWS_SKIP_SIGNATURE", skip_signature),
        ];
        let variables = variables.map(|(name, value)| (name.to_owned(), value.to_owned()));
        let bucket =
            Bucket::with_variables("b", "p", &variables.into(), instance_credentials, Duration::ZERO)
                .unwrap();

        let mut heads = Vec::new();
        let listed = runtime::unless(serve(listener, &empty_list, &mut heads), bucket.list()).await;
        assert!(heads[0].starts_with(first_request) && !heads[0].contains("authorization"), "{heads:?}");
        assert_eq!(listed.unwrap().is_ok(), skip_signature != "no", "{skip_signature}");
    }
}

#[tokio::test]
async fn an_upload_outlasts_more_refusals_than_the_library_takes_by_default() {
    let mut answers = vec![answer(200, "", BEGUN), error(400, "RequestTimeout", "The connection was idle.")];
    answers.extend(vec![error(503, "SlowDown", "Reduce the request rate."); 12]);
    answers.push(answer(
        200, "ETag: x
", "",
    ));
    answers.push(error(200, "InternalError", "Try again."));
    answers.push(answer(
        200,
        "",
        "<CompleteMultipartUploadResult><ETag>y</ETag></CompleteMultipartUploadResult>",
    ));

    let pieces = stream::iter([Ok(Bytes::from_static(b"backup"))]).boxed();
    let upload = async |bucket: &Bucket| {
        // Shortens the pauses between the attempts to a tenth.
        let hurry = async {
            loop {
                runtime::sleep(Duration::from_millis(10)).await;
                tokio::time::pause();
                tokio::time::advance(Duration::from_millis(90)).await;
                tokio::time::resume();
            }
        };
        runtime::unless(hurry, bucket.write("f", pieces, 0)).await.unwrap()
    };
    let (written, heads) = against(&answers, upload).await;
    written.unwrap();
    assert_eq!(heads.len(), answers.len());
}

#[tokio::test]
async fn the_abort_of_a_failed_upload_can_be_awaited() {
    let answers = [answer(200, "", BEGUN), answer(204, "", "")];
    let pieces = stream::iter([Err(BackupFailure::Location("the source has failed".to_owned()))]).boxed();
    let ((), heads) = against(&answers, async |bucket| {
        bucket.write("f", pieces, 0).await.unwrap_err();
        bucket.cleaned_up().await;
    })
    .await;
    assert!(heads[1].starts_with("DELETE /b/p/f?uploadId=u "), "{heads:?}");
}
