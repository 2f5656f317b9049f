//! The typed client with a URL, behind a load balancer.

use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use axum::Router;
use axum::extract::{Request, State};
use axum::http::StatusCode;
use axum::middleware::{Next, from_fn_with_state};
use axum::response::{IntoResponse as _, Response};
use futures::StreamExt as _;
use futures::future::try_join_all;
use tabularaft::admin::TokenRole;
use tabularaft::remote::{Client, RemoteTable};
use tabularaft::{Node, ReadError, RemoteError, WriteError};
use tabularaft_http::Access;
use tabularaft_tests::tables::DiscWord;
use tabularaft_tests::{PATIENCE, TestCluster, eventually};

use super::support::{admin, one_node, token};

/// Passes each request to the next node.
#[derive(Default)]
struct Balancer {
    nodes: usize,
    passed: AtomicUsize,
    /// What happens to the next request.
    fault: Mutex<Option<Fault>>,
}

enum Fault {
    InPlaceOfNode(StatusCode),
    AfterNode(StatusCode),
}

impl Balancer {
    /// With its URL.
    async fn start(nodes: &[Node]) -> (Arc<Self>, String) {
        let balancer = Arc::new(Self { nodes: nodes.len(), ..Self::default() });
        let mut routes = Router::new();
        for (number, node) in nodes.iter().enumerate() {
            routes =
                routes.nest_service(&format!("/{number}"), tabularaft_http::router(node, Access::Tokens));
        }
        let front = Router::new().fallback_service(routes).layer(from_fn_with_state(balancer.clone(), pass));

        let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
        let url = format!("http://{}", listener.local_addr().unwrap());
        tokio::spawn(axum::serve(listener, front).into_future());
        (balancer, url)
    }

    fn fail_next(&self, fault: Fault) {
        *self.fault.lock().unwrap() = Some(fault);
    }
}

async fn pass(State(balancer): State<Arc<Balancer>>, mut request: Request, next: Next) -> Response {
    let fault = balancer.fault.lock().unwrap().take();
    if let Some(Fault::InPlaceOfNode(status)) = fault {
        return status.into_response();
    }

    let number = balancer.passed.fetch_add(1, Ordering::SeqCst) % balancer.nodes;
    *request.uri_mut() = format!("/{number}{}", request.uri()).parse().unwrap();
    let response = next.run(request).await;
    if let Some(Fault::AfterNode(status)) = fault { status.into_response() } else { response }
}

async fn balanced() -> (Node, Arc<Balancer>, Client, RemoteTable<DiscWord>) {
    let (node, _) = one_node().await;
    let token = admin(&node).await.create_token("first", TokenRole::Write).await.unwrap();
    let (balancer, url) = Balancer::start(std::slice::from_ref(&node)).await;
    let client = tabularaft_http::connect(&url, Some(&token)).await.unwrap().with_timeout(PATIENCE);
    let words = client.table().await.unwrap();
    (node, balancer, client, words)
}

#[tokio::test(flavor = "multi_thread")]
async fn a_write_that_may_have_arrived_is_not_sent_again() {
    let (_node, balancer, _, words) = balanced().await;
    for status in [StatusCode::BAD_GATEWAY, StatusCode::SERVICE_UNAVAILABLE, StatusCode::OK] {
        let before = balancer.passed.load(Ordering::SeqCst);
        balancer.fail_next(Fault::AfterNode(status));
        let written = words.insert(&DiscWord::new("k", status.as_str())).await;
        assert!(matches!(written, Err(WriteError::Unknown { .. })), "{written:?}");
        assert_eq!(balancer.passed.load(Ordering::SeqCst), before + 1);

        // The next write would settle first, and that request would meet the fault.
        words.linearize().await.unwrap();
        assert_eq!(words.get("k").await, Ok(Some(DiscWord::new("k", status.as_str()))));
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_read_and_a_write_that_was_not_run_are_sent_again() {
    let (_node, balancer, _, words) = balanced().await;
    balancer.fail_next(Fault::InPlaceOfNode(StatusCode::TOO_MANY_REQUESTS));
    words.insert(&DiscWord::new("k", "w")).await.unwrap();
    balancer.fail_next(Fault::AfterNode(StatusCode::BAD_GATEWAY));
    assert_eq!(words.count().await, Ok(1));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_client_reads_its_writes_from_a_node_that_lags() {
    let cluster = TestCluster::builder(3).diskless().start().await;
    cluster.create::<DiscWord>().await;
    let leader = cluster.wait_leader().await;
    let late = (leader + 1) % 3;
    let token = token(cluster[leader].node(), TokenRole::Write).await;
    cluster[late].node().wait_applied(cluster[leader].node().applied(), PATIENCE).await.unwrap();
    cluster.links().delay(cluster[leader].name(), cluster[late].name(), Duration::from_millis(30));

    // After two requests, the writes reach the leader and the reads the other node.
    let (_, url) = Balancer::start(&[leader, late].map(|at| cluster[at].node().clone())).await;
    let client = tabularaft_http::connect(&url, Some(&token)).await.unwrap().with_timeout(PATIENCE);
    let words = client.table::<DiscWord>().await.unwrap();
    for number in 0..5 {
        let word = DiscWord::new("k", number);
        words.insert(&word).await.unwrap();
        assert_eq!(words.get("k").await, Ok(Some(word)));
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn the_handles_of_a_running_client_take_a_new_token() {
    let (node, _, client, words) = balanced().await;
    admin(&node).await.revoke_token("first").await.unwrap();
    // More often than an address may send a wrong token.
    for _ in 0..12 {
        let counted = words.count().await;
        assert!(matches!(counted, Err(ReadError::Remote(RemoteError::Forbidden(_)))), "{counted:?}");
    }

    client.set_token(&token(&node, TokenRole::Read).await).unwrap();
    assert_eq!(words.count().await, Ok(0));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_waiting_subscription_outlives_the_revocation_of_the_former_token() {
    let (node, balancer, client, words) = balanced().await;
    let mut changes = words.changes().await.unwrap();
    let before = balancer.passed.load(Ordering::SeqCst);
    let word = DiscWord::new("k", "w");
    let rotating = async {
        eventually("the poll is sent", PATIENCE, || balancer.passed.load(Ordering::SeqCst) > before).await;
        client.set_token(&token(&node, TokenRole::Read).await).unwrap();
        admin(&node).await.revoke_token("first").await.unwrap();
        node.table::<DiscWord>().unwrap().insert(&word).await.unwrap();
    };
    let (change, ()) = tokio::join!(changes.next(), rotating);
    assert_eq!(change.unwrap().unwrap().new, Some(word));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_wrong_url_port_or_token_is_told_the_way_out() {
    let (node, http) = one_node().await;
    let token = token(&node, TokenRole::Read).await;
    let cases = [
        (format!("{}/api/v1", http.url()), token.as_str(), "drop the path"),
        (format!("http://{}", node.listen_address()), &token, "in place of its own port"),
        (format!("https://{}", http.address), &token, "does not speak TLS"),
        (http.url(), " ", "the token is empty"),
    ];
    let checks = cases.map(|(url, token, way_out)| async move {
        let error = tabularaft_http::connect(&url, Some(token)).await.unwrap_err().to_string();
        assert!(error.contains(way_out), "{error}");
    });
    futures::future::join_all(checks).await;

    let error = Client::connect([&http.address], None).await.unwrap_err().to_string();
    assert!(error.contains("a seed is a node's own port"), "{error}");
}

#[tokio::test(flavor = "multi_thread")]
async fn what_a_client_with_a_url_cannot_do_is_refused() {
    let (node, http) = one_node().await;
    let token = token(&node, TokenRole::Read).await;
    let other = tabularaft_http::connect_to_cluster("other", &http.url(), Some(&token)).await;
    assert!(matches!(other, Err(RemoteError::Refused(_))), "{other:?}");

    let client = tabularaft_http::connect(&http.url(), Some(&token)).await.unwrap();
    assert!(client.check_secret().unwrap_err().to_string().contains("sharded tables need"));
    assert!(client.set_token("").unwrap_err().to_string().contains("is empty"));
    assert!(client.set_token("two\nlines").unwrap_err().to_string().contains("one line"));
    assert!(Client::connect([http.url()], None).await.unwrap_err().to_string().contains("tabularaft_http"));
}

#[test]
fn a_client_with_a_url_needs_no_tokio_runtime_of_its_own() {
    let runtime = tokio::runtime::Runtime::new().unwrap();
    let (node, http) = runtime.block_on(one_node());
    let token = runtime.block_on(token(&node, TokenRole::Read));
    let count = async {
        tabularaft_http::connect(&http.url(), Some(&token)).await?.table::<DiscWord>().await?.count().await
    };
    assert_eq!(futures::executor::block_on(count), Ok(0));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_new_client_tries_again_after_a_node_has_refused_its_token() {
    let (node, _http) = one_node().await;
    let token = token(&node, TokenRole::Read).await;
    let (balancer, url) = Balancer::start(&[node]).await;
    balancer.fail_next(Fault::InPlaceOfNode(StatusCode::UNAUTHORIZED));
    tabularaft_http::connect(&url, Some(&token)).await.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn a_stream_that_a_revoked_token_has_ended_continues_with_a_new_token() {
    let (node, _, client, words) = balanced().await;
    let mut changes = words.changes().await.unwrap().boxed();
    admin(&node).await.revoke_token("first").await.unwrap();
    changes.next().await.unwrap().unwrap_err();
    assert!(changes.next().await.is_none());

    let word = DiscWord::new("k", "w");
    node.table::<DiscWord>().unwrap().insert(&word).await.unwrap();
    client.set_token(&token(&node, TokenRole::Read).await).unwrap();
    assert_eq!(changes.next().await.unwrap().unwrap().new, Some(word));

    let keys: Vec<_> = (0..2_000).map(|key| format!("{key:036}")).collect();
    assert_eq!(words.get_many(keys).await.unwrap().len(), 2_000);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_node_that_has_left_does_not_call_a_valid_token_invalid() {
    let cluster = TestCluster::builder(2).diskless().start().await;
    cluster.create::<DiscWord>().await;
    let token = token(cluster[0].node(), TokenRole::Read).await;
    let (_, url) = Balancer::start(&[0, 1].map(|at| cluster[at].node().clone())).await;
    cluster[1].node().leave().await.unwrap();

    let client = tabularaft_http::connect(&url, Some(&token)).await.unwrap().with_timeout(PATIENCE);
    let words = client.table::<DiscWord>().await.unwrap();
    for _ in 0..4 {
        assert_eq!(words.count().await, Ok(0));
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_burst_of_calls_shares_a_bounded_number_of_connections() {
    let (node, http) = one_node().await;
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    let url = format!("http://{}", listener.local_addr().unwrap());
    let dials = Arc::new(AtomicUsize::new(0));
    let counted = Arc::clone(&dials);
    let address = http.address.clone();
    tokio::spawn(async move {
        while let Ok((mut near, _)) = listener.accept().await {
            counted.fetch_add(1, Ordering::SeqCst);
            let mut far = tokio::net::TcpStream::connect(&address).await.unwrap();
            tokio::spawn(async move { tokio::io::copy_bidirectional(&mut near, &mut far).await });
        }
    });

    let token = admin(&node).await.create_token("burst", TokenRole::Write).await.unwrap();
    let client = tabularaft_http::connect(&url, Some(&token)).await.unwrap();
    let words = client.with_timeout(PATIENCE).table::<DiscWord>().await.unwrap();
    let burst: Vec<_> = (0..300).map(|key| DiscWord::new(key, "w")).collect();
    try_join_all(burst.iter().map(|word| words.insert(word))).await.unwrap();
    assert!(dials.load(Ordering::SeqCst) < 150, "{dials:?}");
}
