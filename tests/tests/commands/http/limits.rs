//! Callers that must be refused or bounded, while writes continue.

use std::process::Command;

use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};
use tabularaft::admin::TokenRole;
use tabularaft_http::{Server, Settings};
use tabularaft_processes::has_program;
use tabularaft_tests::binary::store_admin;
use tabularaft_tests::{PATIENCE, wait_for_blocking};

use super::support::{Events, Http, WORDS, one_node, put_word, succeeds, token};

#[tokio::test(flavor = "multi_thread")]
async fn another_site_a_proxy_and_wrong_tokens_get_only_the_health_checks() {
    let (node, writer) = one_node().await;
    let open = Http::at(&writer.url());
    for host in ["evil.example:7180", "127.0.0.1.evil.example"] {
        open.with("host", host).get("/metrics").refused(401);
        assert_eq!(open.with("host", host).get("/readyz").status, 200);
    }
    for origin in ["https://evil.example", "null", "http://127.0.0.1:1"] {
        assert!(put_word(&writer.with("origin", origin), "a", "w").refused(403).contains("origin"));
    }
    put_word(&writer.with("origin", &writer.url()), "a", "<script>alert(1)</script>").ok();
    let read = writer.with("host", "localhost:80").get(WORDS);
    assert!(
        read.head.contains("nosniff")
            && read.head.contains("default-src 'self'")
            && read.head.contains("application/json")
    );
    open.with("x-forwarded-for", "192.0.2.1").get("/metrics").refused(401);

    let statuses: Vec<_> = (0..12).map(|_| open.token("trt1.write.wrong").get(WORDS).status).collect();
    assert_eq!(statuses, [[401; 10].as_slice(), &[429; 2]].concat());
    put_word(&writer, "a", "a valid token still works").ok();

    let closed: [fn(&mut Settings); 2] = [|it| it.behind_proxy = true, |it| it.require_token = true];
    for change in closed {
        let http = Http::serving(&node, change).await.with("host", "store.example");
        for path in ["/metrics", WORDS, "/console/overview.json", "/console/history.json"] {
            http.get(path).refused(401);
        }
        assert_eq!(["/livez", "/readyz", "/console/"].map(|path| http.get(path).status), [200; 3]);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_body_or_a_query_past_its_limit_is_refused_before_it_is_read() {
    let (node, writer) = one_node().await;
    let announced = writer.with("content-length", "16777217").send("PUT", &format!("{WORDS}/a"), "");
    assert!(announced.refused(413).contains("16777216"));
    writer
        .token(&token(&node, TokenRole::Read).await)
        .with("content-length", "65537")
        .send("POST", "/api/v1/admin", "")
        .refused(413);
    assert!(writer.get(&format!("{WORDS}?prefix={}", "x".repeat(17_000))).refused(414).contains("16384"));
    assert!(put_word(&writer, "a", &"x".repeat(1 << 20)).refused(409).contains("1048576"));
    put_word(&writer, "a", &"x".repeat(1_000_000)).ok();
}

#[tokio::test(flavor = "multi_thread")]
async fn a_client_of_another_protocol_version_learns_both_versions_and_the_steps() {
    let (_node, writer) = one_node().await;
    let said = writer.send("POST", "/api/v1/admin", b"\x01\x06status\x00").refused(409);
    for words in ["node speaks version 2", "client speaks version 1", "stop all nodes"] {
        assert!(said.contains(words), "{said}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_thousand_streams_and_scrapers_that_never_read_delay_no_write() {
    let maximum = getrlimit(Resource::Nofile).maximum;
    setrlimit(Resource::Nofile, Rlimit { current: maximum, maximum }).unwrap();
    let (_node, http) = one_node().await;
    let begun: Vec<_> =
        (0..1_000).map(|_| http.begin("GET", "/api/v1/tables/disc_word/watch", b"")).collect();
    let (streams, refused): (Vec<_>, Vec<_>) =
        begun.into_iter().map(Events::of).partition(|it| it.status == 200);
    assert_eq!((streams.len(), refused.iter().filter(|it| it.status == 429).count()), (256, 744));
    let _scrapers: Vec<_> = (0..50).map(|_| http.begin("GET", "/metrics", b"")).collect();
    for number in 0..5 {
        put_word(&http, "a", &number.to_string()).ok();
    }
    assert_eq!(http.get("/readyz").status, 200);
    // The pools of clients must not take the last connections.
    let pooled: Vec<_> = (0..300)
        .map(|_| Events::of(http.with("connection", "keep-alive").begin("GET", "/livez", b"")))
        .collect();
    assert!(!pooled.last().unwrap().head.contains("keep-alive") && pooled[0].head.contains("keep-alive"));
    drop((streams, pooled));
    wait_for_blocking("a closed stream frees its slot", PATIENCE, || {
        http.watch("/api/v1/tables/disc_word/watch").status == 200
    });
}

#[tokio::test(flavor = "multi_thread")]
async fn beyond_loopback_it_needs_tls_whose_files_are_checked() {
    let dir = tempfile::tempdir().unwrap();
    let refusal = async |listen: &str, certificate: Option<&str>| {
        let mut settings = Settings::default();
        settings.listen = listen.parse().unwrap();
        settings.certificate_file = certificate.map(|name| dir.path().join(name));
        settings.key_file = certificate.map(|_| dir.path().join("key.pem"));
        Server::bind(settings).await.unwrap_err().to_string()
    };
    assert!(refusal("0.0.0.0:0", None).await.contains("unencrypted"));
    assert!(refusal("127.0.0.1:0", Some("absent.pem")).await.contains("absent.pem: No such file"));
    if !has_program("openssl") {
        return;
    }
    let openssl = |line: &str| succeeds(Command::new("openssl").args(line.split(' ')).current_dir(&dir));
    openssl(
        "req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -keyout key.pem -out valid.pem -subj /CN=localhost \
         -addext subjectAltName=IP:127.0.0.1 -addext basicConstraints=CA:FALSE",
    );
    openssl("x509 -in valid.pem -signkey key.pem -days 0 -out expired.pem");
    tokio::time::sleep(std::time::Duration::from_secs(1)).await;
    assert!(refusal("127.0.0.1:0", Some("expired.pem")).await.contains("renew it"));

    let (node, _) = one_node().await;
    let files = [Some(dir.path().join("valid.pem")), Some(dir.path().join("key.pem"))];
    let http = Http::serving(&node, |settings| [settings.certificate_file, settings.key_file] = files).await;
    let mut list = Command::new(store_admin());
    list.env("STORE_TOKEN", token(&node, TokenRole::Read).await);
    list.args(["table", "list", "--node", &format!("https://{}", http.address)]);
    assert!(String::from_utf8(list.output().unwrap().stderr).unwrap().contains("SSL_CERT_FILE"));
    assert!(succeeds(list.env("SSL_CERT_FILE", dir.path().join("valid.pem"))).contains("disc_word"));
    if has_program("curl") {
        let mut scrape = Command::new("curl");
        scrape.args([
            "--noproxy",
            "*",
            "--cacert",
            "valid.pem",
            &format!("https://{}/metrics", http.address),
        ]);
        assert!(
            succeeds(scrape.current_dir(&dir))
                .contains("tabularaft_http_certificate_expiry_timestamp_seconds ")
        );
    }
}
