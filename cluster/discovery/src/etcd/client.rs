//! The calls of etcd that we use. The gateway writes bytes in base64 and 64-bit numbers as text, and leaves out zeros.

use base64::prelude::{BASE64_STANDARD as BASE64, Engine as _};
use serde_json::{Value, json};

use super::gateway::Gateway;
use crate::config::EtcdConfig;
use crate::discovery::{DiscoveryError, LocalNode};

pub(crate) struct Client {
    gateway: Gateway,
    prefix: String,
}

#[derive(Clone, PartialEq)]
pub(super) struct Entry {
    pub(super) key: String,
    pub(super) value: String,
    pub(super) lease: i64,
}

impl Client {
    pub(crate) fn new(config: &EtcdConfig) -> Result<Self, DiscoveryError> {
        Ok(Self { gateway: Gateway::new(config)?, prefix: config.prefix.trim_end_matches('/').to_owned() })
    }

    pub(super) fn key(&self, node: &LocalNode, name: &str) -> String {
        format!("{}/{}/{name}", self.prefix, node.cluster_name.replace('%', "%25").replace('/', "%2F"))
    }

    pub(super) async fn get(&self, key: &str) -> Result<Option<Entry>, DiscoveryError> {
        Ok(self.range(json!({"key": BASE64.encode(key)})).await?.pop())
    }

    /// The entries below `folder/`, the oldest first.
    pub(super) async fn list(&self, folder: &str, limit: usize) -> Result<Vec<Entry>, DiscoveryError> {
        // In ASCII `0` follows `/`.
        let [key, end] = ['/', '0'].map(|last| BASE64.encode(format!("{folder}{last}")));
        self.range(json!({
            "key": key, "range_end": end, "limit": limit, "sort_target": "CREATE", "sort_order": "ASCEND",
        }))
        .await
    }

    pub(super) async fn put(&self, entry: &Entry) -> Result<(), DiscoveryError> {
        self.gateway.call("kv/put", entry.to_json()).await.map(drop)
    }

    pub(super) async fn put_if_absent(&self, entry: &Entry) -> Result<(), DiscoveryError> {
        let absent = json!({"key": BASE64.encode(&entry.key), "target": "CREATE", "create_revision": "0"});
        let body = json!({"compare": [absent], "success": [{"request_put": entry.to_json()}]});
        self.gateway.call("kv/txn", body).await.map(drop)
    }

    pub(super) async fn grant(&self, lease: i64, ttl_seconds: u64) -> Result<(), DiscoveryError> {
        self.gateway.call("lease/grant", json!({"ID": lease.to_string(), "TTL": ttl_seconds})).await.map(drop)
    }

    /// False: the lease does not exist.
    pub(super) async fn keep_alive(&self, lease: i64) -> Result<bool, DiscoveryError> {
        let answer = self.gateway.call("lease/keepalive", json!({"ID": lease.to_string()})).await?;
        Ok(number(&answer, "TTL") > 0)
    }

    pub(super) async fn revoke(&self, lease: i64) -> Result<(), DiscoveryError> {
        self.gateway.call("lease/revoke", json!({"ID": lease.to_string()})).await.map(drop)
    }

    async fn range(&self, body: Value) -> Result<Vec<Entry>, DiscoveryError> {
        let answer = self.gateway.call("kv/range", body).await?;
        Ok(answer.get("kvs").and_then(Value::as_array).into_iter().flatten().map(Entry::from_json).collect())
    }
}

impl Entry {
    /// We choose the id of the lease, so that a grant can be repeated, and revoked even if its answer was lost.
    pub(super) fn with_new_lease(key: String, value: &str) -> Self {
        Self { key, value: value.to_owned(), lease: rand::random_range(1..i64::MAX) }
    }

    fn from_json(pair: &Value) -> Self {
        Self { key: text(pair, "key"), value: text(pair, "value"), lease: number(pair, "lease") }
    }

    fn to_json(&self) -> Value {
        let [key, value] = [&self.key, &self.value].map(|text| BASE64.encode(text));
        json!({"key": key, "value": value, "lease": self.lease.to_string()})
    }
}

fn number(object: &Value, field: &str) -> i64 {
    object.get(field).and_then(|value| value.as_str()?.parse().ok()).unwrap_or(0)
}

fn text(object: &Value, field: &str) -> String {
    let bytes = object.get(field).and_then(|value| BASE64.decode(value.as_str()?).ok());
    String::from_utf8_lossy(&bytes.unwrap_or_default()).into_owned()
}
