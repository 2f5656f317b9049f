//! The registration and the lock.

use std::sync::Arc;
use std::time::Duration;

use super::client::Client;
use super::leased_key::LeasedKey;
use crate::address::{MAX_ADDRESSES, port_of};
use crate::config::EtcdConfig;
use crate::discovery::{Discovery, DiscoveryError, DiscoveryFuture, LocalNode};

/// A node that waits for the lock asks at most five times a second.
const LOCK_POLL_MS: std::ops::Range<u64> = 200..300;

pub(crate) struct Etcd {
    client: Arc<Client>,
    registration: LeasedKey,
    /// The oldest key below `lock/` holds the lock, and the others wait in order.
    lock: LeasedKey,
}

impl Etcd {
    pub(crate) fn new(config: &EtcdConfig) -> Result<Self, DiscoveryError> {
        let client = Arc::new(Client::new(config)?);
        let key = || LeasedKey::new(client.clone(), config.ttl_ms.div_ceil(1000));
        Ok(Self { registration: key(), lock: key(), client })
    }
}

impl Discovery for Etcd {
    fn discover<'a>(&'a self, node: &'a LocalNode) -> DiscoveryFuture<'a, Vec<String>> {
        Box::pin(async {
            let folder = self.client.key(node, "nodes");
            let entries = self.client.list(&folder, MAX_ADDRESSES + 1).await?;
            if entries.len() > MAX_ADDRESSES {
                return Err(DiscoveryError(format!(
                    "etcd has more than {MAX_ADDRESSES} keys below {folder}; use another discovery.etcd.prefix"
                )));
            }
            // A value that is no address was not written by a node.
            let values = entries.into_iter().map(|entry| entry.value);
            let mut addresses: Vec<String> = values.filter(|value| port_of(value).is_some()).collect();
            addresses.sort();
            addresses.dedup();
            Ok(addresses)
        })
    }

    fn lock<'a>(&'a self, node: &'a LocalNode) -> DiscoveryFuture<'a, ()> {
        Box::pin(async {
            let folder = self.client.key(node, "lock");
            let key = format!("{folder}/{:016x}", rand::random::<u64>());
            let own = self.lock.keep(key, &node.name).await?;
            while self.client.list(&folder, 1).await?.first() != Some(&own) {
                tokio::time::sleep(Duration::from_millis(rand::random_range(LOCK_POLL_MS))).await;
            }
            Ok(())
        })
    }

    fn unlock<'a>(&'a self, _node: &'a LocalNode) -> DiscoveryFuture<'a, ()> {
        Box::pin(self.lock.release())
    }

    fn register<'a>(&'a self, node: &'a LocalNode) -> DiscoveryFuture<'a, ()> {
        let key = self.client.key(node, &format!("nodes/{}", node.name));
        Box::pin(async { self.registration.keep(key, &node.address).await.map(drop) })
    }

    fn unregister<'a>(&'a self, _node: &'a LocalNode) -> DiscoveryFuture<'a, ()> {
        Box::pin(self.registration.release())
    }
}
