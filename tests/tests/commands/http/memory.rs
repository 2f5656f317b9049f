//! The memory of a node process under the largest requests.

use std::io::Read as _;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

use bytes::Bytes;
use tabularaft::admin::protocol::{JsonCall, TableRef};
use tabularaft::admin::{AdminClient, AdminErrorKind};
use tabularaft::services::{Method, Service};
use tabularaft_processes::NodeProcess;
use tabularaft_tests::{PATIENCE, wait_for_blocking};

use super::support::{Http, admin, one_node, under_load};

const RECORDS: &str = "/api/v1/tables/series/records?key=1";

/// Small numbers take the most memory for each byte of JSON.
fn record(numbers: usize) -> String {
    format!(r#"{{"id":1,"values":[{}0]}}"#, "0,".repeat(numbers))
}

#[test]
#[ignore = "`cargo xtask trials` runs it"]
fn a_node_stays_live_and_under_512_mib_with_the_largest_bodies_and_pages_and_unread_watches() {
    let node = NodeProcess::launch("n1@localhost", &["--http", "0"]);
    node.done("table create series --kind set --copy disc --field id:u32 --field values:list<u16> --key id");
    let token = node.done("token create writer --role write");
    let http = Http::at(node.first_line().rsplit_once("http=").unwrap().1).token(token.trim());
    let watches: Vec<_> = (0..256).map(|_| http.watch("/api/v1/tables/series/watch")).collect();
    assert!(watches.iter().all(|watch| watch.status == 200));
    for _ in 0..3 {
        http.send("PUT", RECORDS, record(1_000_000)).ok();
    }

    let largest = record(8_300_000);
    let answered = [AtomicU64::new(0), AtomicU64::new(0)];
    let ask = |client: usize| {
        let (sent, expected) = match client % 2 {
            0 => (http.try_begin("PUT", RECORDS, largest.as_bytes()), b" 409"),
            _ => (http.try_begin("GET", "/api/v1/tables/series/records?limit=10000", b""), b" 200"),
        };
        let mut answer = Vec::new();
        if sent.and_then(|mut stream| stream.read_to_end(&mut answer)).is_ok()
            && answer.get(8..12) == Some(expected)
        {
            answered[client % 2].fetch_add(1, Ordering::Relaxed);
        }
    };
    under_load(128, ask, || {
        let mut slowest = Duration::ZERO;
        wait_for_blocking("both kinds of clients are answered", 6 * PATIENCE, || {
            let began = Instant::now();
            assert_eq!(http.get("/livez").status, 200);
            slowest = slowest.max(began.elapsed());
            answered.iter().all(|count| count.load(Ordering::Relaxed) >= 8)
        });
        let peak = node.process().peak_mib();
        eprintln!("peak {peak} MiB, slowest /livez {slowest:?}");
        assert!(peak < 512);
        drop(node);
    });
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "`cargo xtask trials` runs it"]
async fn the_largest_requests_on_the_nodes_own_port_take_turns() {
    let node = NodeProcess::launch("n1@localhost", &[]);
    tabularaft_processes::create_table(&node);
    let record = Bytes::from(vec![0; 21 << 20]);
    let send = async |_| {
        let client = AdminClient::connect(&node.address, None, 6 * PATIENCE).await.unwrap();
        let info = client.table(&"item".parse().unwrap()).await.unwrap();
        let table = TableRef { name: info.def.name.clone(), id: info.id };
        let error = client.put_many(&table, vec![record.clone()]).await.unwrap_err();
        assert!(error.kind == AdminErrorKind::Refused && error.message.contains("split"), "{error}");
    };
    futures::future::join_all((0..16).map(send)).await;
    assert!(node.process().peak_mib() < 256);
}

#[tokio::test(flavor = "multi_thread")]
async fn an_operator_calls_a_service_with_as_much_as_that_service_takes() {
    const LENGTH: Method<String, usize> = Method::new("length");
    let (node, _) = one_node().await;
    let service = Service::builder().message_bytes_max(32 << 20).on(LENGTH, async |text, _| Ok(text.len()));
    let _served = node.serve("text", service.build()).await.unwrap();
    let request = format!("\"{}\"", "x".repeat(22 << 20));
    let call = JsonCall {
        service: "text".into(),
        on: None,
        method: "length".into(),
        version: None,
        request,
        waits: true,
    };
    assert_eq!(admin(&node).await.call(call).await.unwrap().unwrap(), 22 << 20);
}
