//! The registration, the lock and the lease against a real etcd.

use std::time::Duration;

use base64::prelude::{BASE64_STANDARD as BASE64, Engine as _};
use rustix::process::Signal;
use serde_json::json;
use tabularaft_processes::has_program;
use tokio::time::timeout;

use crate::certificates;
use crate::etcd_server::{EtcdServer, PATIENT};
use crate::harness::{
    Process, assert_fails, config, discover, free_address, node, open, wait_for_list, wait_until,
};

const SHORT_LEASE: &str = "etcd = {ttl_ms = 2000, timeout_ms = 25000}";

/// EK-46
#[tokio::test]
async fn etcd_lists_the_registered_nodes_of_one_cluster() {
    let Some(server) = EtcdServer::started().await else { return };
    let (etcd, other) = (open(&server.flag(), PATIENT), open(&server.flag(), PATIENT));
    other.register(&node("red/nodes", "foreign:1")).await.unwrap();
    let mut node = node("red", "a:1");
    for address in ["a:1", "b:1"] {
        node.address = address.into();
        etcd.register(&node).await.unwrap();
        assert_eq!(discover(&other).await.unwrap(), [address]);
    }
    let revision =
        || server.call("kv/range", json!({"key": "AA=="}))["header"]["revision"].as_str().unwrap().to_owned();
    let before = revision();
    for _ in 0..100 {
        etcd.register(&node).await.unwrap();
    }
    assert_eq!(revision(), before, "registering again writes nothing");
    etcd.unregister(&node).await.and(etcd.unregister(&node).await).unwrap();
    assert_eq!(discover(&other).await, Ok(vec![]));

    let garbage =
        |n: u32| json!({"key": BASE64.encode(format!("/tabularaft/red/nodes/{n}")), "value": "/wA="});
    for batch in 0..32 {
        let puts: Vec<_> = (0..128).map(|n| json!({"request_put": garbage(batch * 128 + n)})).collect();
        server.call("kv/txn", json!({"success": puts}));
    }
    assert_eq!(discover(&other).await, Ok(vec![]));
    server.call("kv/put", garbage(4096));
    assert_fails(discover(&other).await, "more than 4096 keys");
}

/// EK-46, DI-5
#[tokio::test]
async fn the_lock_has_one_holder_and_is_freed_when_that_is_killed() {
    let Some(server) = EtcdServer::started().await else { return };
    let mut holder = Process::node("env", [&server.flag(), SHORT_LEASE, "red", "holder:1"]);
    holder.wait_for_list(&["holder:1"]);
    drop(holder);
    let [a, b, c] = [(); 3].map(|()| open(&server.flag(), "etcd = {ttl_ms = 600000, timeout_ms = 25000}"));
    let (node, deadline) = (node("red", "a:1"), Duration::from_secs(60));
    for _ in 0..2 {
        timeout(deadline, a.lock(&node)).await.unwrap().unwrap();
    }
    wait_for_list(&a, &[]).await;
    assert!(timeout(Duration::from_millis(600), b.lock(&node)).await.is_err());
    b.unlock(&node).await.and(a.unlock(&node).await).unwrap();
    timeout(deadline, c.lock(&node)).await.unwrap().unwrap();
    server.revoke_leases();
    c.unlock(&node).await.unwrap();
}

/// EK-46, DI-5
#[tokio::test]
async fn a_registration_returns_after_a_lost_lease_and_a_restart_of_etcd() {
    let Some(mut server) = EtcdServer::started().await else { return };
    let etcd = open(&server.flag(), SHORT_LEASE);
    wait_until("the node is registered", async || etcd.register(&node("red", "a:1")).await.is_ok()).await;
    server.revoke_leases();
    wait_for_list(&etcd, &["a:1"]).await;
    server.process = None;
    assert_fails(discover(&etcd).await, "refused");
    std::fs::remove_dir_all(server.dir.path().join("data")).unwrap();
    server.start("http", "");
    wait_for_list(&etcd, &["a:1"]).await;
    drop(etcd);
    wait_for_list(&open(&server.flag(), ""), &[]).await;
}

/// EK-46
#[tokio::test]
async fn an_endpoint_that_is_away_or_slow_is_passed_over() {
    let (Some(slow), Some(good)) = tokio::join!(EtcdServer::started(), EtcdServer::started()) else { return };
    slow.signal(Signal::STOP);
    let alone = open(&slow.flag(), "etcd.timeout_ms = 50");
    wait_until("the request times out", async || {
        discover(&alone).await.is_err_and(|error| error.0.contains("no answer in 50 ms"))
    })
    .await;
    let flag = format!("{},http://{},http://{}", slow.flag(), free_address(), good.address);
    wait_for_list(&open(&flag, "etcd.timeout_ms = 300"), &[]).await;
}

#[tokio::test]
async fn silent_endpoints_do_not_use_up_their_timeouts_before_the_next_one_is_asked() {
    let Some(good) = EtcdServer::started().await else { return };
    let silent = [(); 2].map(|()| std::net::TcpListener::bind("127.0.0.1:0").unwrap());
    let [first, second] = silent.each_ref().map(|listener| listener.local_addr().unwrap());
    let etcd = open(
        &format!("etcd:http://{first},http://{second},http://{}", good.address),
        "etcd.timeout_ms = 25000",
    );
    let listed = tokio::time::timeout(std::time::Duration::from_secs(24), discover(&etcd)).await;
    assert!(listed.unwrap().unwrap().is_empty());
}

/// EK-46
#[tokio::test]
async fn wrong_credentials_are_named_and_a_lost_token_is_replaced() {
    let Some(mut server) = EtcdServer::started().await else { return };
    server.call("auth/user/add", json!({"name": "root", "password": "right"}));
    server.call("auth/user/grant", json!({"user": "root", "role": "root"}));
    server.call("auth/enable", json!({}));
    assert_fails(discover(&open(&server.flag(), PATIENT)).await, "user name is empty");
    let file = server.dir.path().join("password");
    let etcd = open(&server.flag(), &format!("{PATIENT}\netcd.user = 'root'\netcd.password_file = {file:?}"));
    std::fs::write(&file, "wrong").unwrap();
    assert_fails(discover(&etcd).await, "invalid user ID or password");
    std::fs::write(&file, "right\n").unwrap();
    etcd.register(&node("red", "a:1")).await.unwrap();
    server.process = None;
    // With another kind of token the old one is invalid.
    server.start("http", "--auth-token jwt,sign-method=HS256,priv-key=password");
    wait_for_list(&etcd, &["a:1"]).await;
}

/// EK-46
#[tokio::test]
async fn etcd_is_reached_with_a_client_certificate() {
    let Some(mut server) = EtcdServer::new().filter(|_| has_program("openssl")) else { return };
    certificates::issue(server.dir.path(), server.address.ip());
    server.start(
        "https",
        "--cert-file leaf.crt --key-file leaf.key --trusted-ca-file ca.crt --client-cert-auth",
    );
    let [ca, cert, key] = ["ca.crt", "leaf.crt", "leaf.key"].map(|name| server.dir.path().join(name));
    let (flag, trust) =
        (format!("etcd:https://{}", server.address), format!("{PATIENT}\netcd.ca_file = {ca:?}"));
    let etcd = open(&flag, &format!("{trust}\netcd.cert_file = {cert:?}\netcd.key_file = {key:?}"));
    wait_for_list(&etcd, &[]).await;
    etcd.register(&node("red", "a:1")).await.unwrap();
    assert_fails(discover(&open(&flag, &trust)).await, "etcd at https");
    assert_fails(discover(&open(&flag, &format!("etcd.ca_file = {key:?}"))).await, "no certificate");
}

/// SB-5
#[tokio::test]
async fn one_side_gets_the_lease_for_forty_seconds() {
    let Some(mut server) = EtcdServer::started().await else { return };
    let settings = config("manual", &format!("{PATIENT}\netcd.endpoints = ['http://{}']", server.address));
    let acquire = async |cluster, holder| settings.open_lease()?.acquire(&node(cluster, "a:1"), holder).await;
    let sides = ["left", "right", "left", "right"];
    let won = futures::future::try_join_all(sides.map(|side| acquire("red", side))).await.unwrap();
    assert_eq!(won, [won[0], !won[0], won[0], !won[0]]);
    assert_eq!(server.call("lease/timetolive", server.leases().remove(0))["grantedTTL"], "40");
    let loser = sides[usize::from(won[0])];
    assert_eq!((acquire("red", loser).await, acquire("blue", loser).await), (Ok(false), Ok(true)));
    server.revoke_leases();
    assert_eq!(acquire("red", loser).await, Ok(true));
    for (holder, is_free) in [("another", false), (loser, true)] {
        settings.open_lease().unwrap().release(&node("red", "a:1"), holder).await.unwrap();
        assert_eq!(acquire("red", "next").await, Ok(is_free));
    }
    server.process = None;
    assert_fails(acquire("red", loser).await, "refused");
}

#[tokio::test]
async fn a_user_works_before_authentication_is_enabled() {
    let Some(server) = EtcdServer::started().await else { return };
    let password = server.dir.path().join("password");
    std::fs::write(&password, "word\n").unwrap();
    let settings = format!("{PATIENT}\netcd.user = 'app'\netcd.password_file = '{}'", password.display());
    assert_eq!(discover(&open(&server.flag(), &settings)).await, Ok(vec![]));
}

#[tokio::test]
async fn an_etcd_without_its_gateway_is_named_as_such() {
    let Some(mut server) = EtcdServer::new() else { return };
    server.start("http", "--enable-grpc-gateway=false");
    let etcd = open(&server.flag(), PATIENT);
    let is_named = async || discover(&etcd).await.is_err_and(|error| error.0.contains("enable-grpc-gateway"));
    wait_until("the gateway is named", is_named).await;
}

#[tokio::test]
async fn a_token_that_a_reinstalled_etcd_never_answers_is_given_up() {
    let Some(mut server) = EtcdServer::started().await else { return };
    let add_user = |server: &EtcdServer| {
        server.call("auth/user/add", json!({"name": "root", "password": "right"}));
        server.call("auth/user/grant", json!({"user": "root", "role": "root"}));
        server.call("auth/enable", json!({}));
    };
    // A token names the log index of its login, and etcd waits for that index.
    (0..100).for_each(|_| drop(server.call("kv/put", json!({"key": "YQ=="}))));
    add_user(&server);
    let file = server.dir.path().join("password");
    std::fs::write(&file, "right").unwrap();
    let etcd = open(&server.flag(), &format!("etcd.user = 'root'\netcd.password_file = {file:?}"));
    wait_for_list(&etcd, &[]).await;

    server.process = None;
    std::fs::remove_dir_all(server.dir.path().join("data")).unwrap();
    server.start("http", "");
    wait_for_list(&open(&server.flag(), ""), &[]).await;
    add_user(&server);
    wait_for_list(&etcd, &[]).await;
}
