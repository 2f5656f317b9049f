//! Kubernetes against a server shaped like its API.

use serde_json::{Value, json};

use crate::api_server::ApiServer;
use crate::certificates;
use crate::harness::{assert_fails, discover};

const PATIENT: &str = "timeout_ms = 25000";

fn page(endpoints: Value, next: &str) -> String {
    let ports = json!([{"name": "web", "port": 80}, {"name": "raft", "port": 9}]);
    let slice = json!({"endpoints": endpoints, "ports": ports});
    json!({"kind": "EndpointSliceList", "metadata": {"continue": next}, "items": [slice]}).to_string()
}

/// EK-47
#[tokio::test]
async fn pods_are_listed_when_not_ready_but_not_when_terminating() {
    let Some(mut api) = ApiServer::start(&format!("{PATIENT}\nport_name = 'raft'")).await else { return };
    assert_eq!(api.round(&[(200, &page(Value::Null, ""))]).await, Ok(vec![]));
    let query = "labelSelector=kubernetes.io%2Fservice-name%3Ddb&limit=50";
    assert_eq!(api.paths, [format!("/apis/discovery.k8s.io/v1/namespaces/prod/endpointslices?{query}")]);
    let pods = json!([
        {"addresses": ["10.0.0.1"], "conditions": {"ready": true, "terminating": false}},
        {"addresses": ["10.0.0.2"], "conditions": {"ready": false}},
        {"addresses": ["10.0.0.3"], "conditions": {"terminating": true}},
        {"addresses": ["10.0.0.1"]},
    ]);
    let pods = page(pods, "");
    assert_eq!(api.round(&[(200, &pods)]).await.unwrap(), ["10.0.0.1:9", "10.0.0.2:9"]);
    assert_fails(api.round(&[(200, &pods.replace("raft", "other"))]).await, "no port `raft`");
}

/// EK-47
#[tokio::test]
async fn a_rotated_token_and_ca_are_read_again_and_tls_is_always_checked() {
    let Some(mut api) = ApiServer::start(PATIENT).await else { return };
    let answers = [(200, &*page(Value::Null, ""))];
    api.round(&answers).await.unwrap();
    api.token = "two";
    assert_fails(api.round(&answers).await, "401");
    certificates::issue(api.keys.path(), [127, 0, 0, 1].into());
    assert_fails(api.round(&answers).await, "invalid peer certificate");
    api.mount_account();
    api.round(&answers).await.unwrap();
    certificates::issue(api.keys.path(), [10, 0, 0, 1].into());
    api.mount_account();
    assert_fails(api.round(&answers).await, "not valid for name");
    std::fs::remove_file(api.account.path().join("ca.crt")).unwrap();
    assert_fails(api.round(&answers).await, "cannot read");
    assert!(api.paths.is_empty());
}

/// EK-47
#[tokio::test]
async fn refusals_are_explained_and_cause_no_storm() {
    let Some(mut api) = ApiServer::start(PATIENT).await else { return };
    for (status, body, text, requests) in [
        (403, r#"{"message": "forbidden"}"#, "(forbidden); allow the service account", 1),
        (410, "{}", "410", 2),
        (500, "", "500", 1),
        (503, "<p>\ndown", "503 (<p> down)", 1),
        (302, "", "302", 1),
        (200, "{}", "unexpected answer", 1),
        (200, &page(Value::Null, "more"), "more than 16 pages", 16),
    ] {
        assert_fails(api.round(&[(status, body)]).await, text);
        assert_eq!(api.paths.len(), requests);
    }
    let mut largest = page(Value::Null, "");
    largest += &" ".repeat((4 << 20) - largest.len());
    api.round(&[(200, &largest)]).await.unwrap();
    assert_fails(api.round(&[(200, &(largest + " "))]).await, "more than 4194304 bytes");
    let silent = ApiServer::start("timeout_ms = 50").await.unwrap();
    assert_fails(discover(&silent.client).await, "no answer in 50 ms");
}

/// EK-47
#[tokio::test]
async fn pages_are_followed_and_an_expired_list_starts_again() {
    let Some(mut api) = ApiServer::start(PATIENT).await else { return };
    let [old, first, last] = [("10.0.0.9", "x"), ("10.0.0.1", "a+b="), ("10.0.0.2", "")]
        .map(|(ip, next)| page(json!([{"addresses": [ip]}]), next));
    let list = api.round(&[(200, &old), (410, "{}"), (200, &first), (200, &last)]).await;
    assert_eq!(list.unwrap(), ["10.0.0.1:7000", "10.0.0.2:7000"]);
    assert_eq!(api.paths[2], api.paths[0]);
    assert!(api.paths[3].ends_with("&continue=a%2Bb%3D"));
}

#[tokio::test]
async fn each_pod_with_the_port_is_listed_once_and_a_service_without_slices_is_named() {
    let Some(mut api) = ApiServer::start(&format!("{PATIENT}\nport_name = 'raft'")).await else { return };
    let slice = |family, host, port| json!({"addressType": family, "endpoints": [{"addresses": [host]}], "ports": [{"name": port, "port": 9}]});
    let list = |items: &[Value]| json!({"kind": "EndpointSliceList", "items": items}).to_string();
    let slices = [
        slice("IPv6", "fd00::1", "raft"),
        slice("IPv4", "10.0.0.2", "web"),
        slice("IPv4", "10.0.0.1", "raft"),
    ];
    assert_eq!(api.round(&[(200, &list(&slices))]).await.unwrap(), ["10.0.0.1:9"]);
    assert_eq!(api.round(&[(200, &list(&slices[..2]))]).await.unwrap(), ["[fd00::1]:9"]);
    assert_fails(api.round(&[(200, &list(&[]))]).await, "no EndpointSlice of the service `db`");
}
