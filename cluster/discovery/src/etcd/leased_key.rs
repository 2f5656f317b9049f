//! A key that exists as long as this process keeps it.

use std::sync::Arc;
use std::time::Duration;

use parking_lot::{Mutex, MutexGuard};
use tokio::task::JoinSet;

use super::client::{Client, Entry};
use crate::discovery::DiscoveryError;

/// Each key has a lease of its own, which is not used again after `release`. So a put that arrives late fails, and a
/// key whose release has failed expires.
pub(super) struct LeasedKey {
    client: Arc<Client>,
    ttl_seconds: u64,
    /// The entry, and the task that renews it until it is dropped.
    kept: Mutex<Option<(Entry, JoinSet<()>)>>,
}

impl LeasedKey {
    pub(super) fn new(client: Arc<Client>, ttl_seconds: u64) -> Self {
        Self { client, ttl_seconds, kept: Mutex::default() }
    }

    /// Writes the key, and keeps it in the background even if this call fails. An entry with the same value that is
    /// already kept stays as it is.
    pub(super) async fn keep(&self, key: String, value: &str) -> Result<Entry, DiscoveryError> {
        let entry = {
            let mut kept = self.kept();
            kept.take_if(|(entry, _)| entry.value != value);
            kept.get_or_insert_with(|| self.start(Entry::with_new_lease(key, value))).0.clone()
        };
        renew(&self.client, &entry, self.ttl_seconds).await?;
        Ok(entry)
    }

    pub(super) async fn release(&self) -> Result<(), DiscoveryError> {
        let Some((entry, mut task)) = self.kept().take() else {
            return Ok(());
        };
        task.shutdown().await;
        self.client.revoke(entry.lease).await
    }

    fn start(&self, entry: Entry) -> (Entry, JoinSet<()>) {
        let mut task = JoinSet::new();
        task.spawn(renew_for_ever(self.client.clone(), entry.clone(), self.ttl_seconds));
        (entry, task)
    }

    fn kept(&self) -> MutexGuard<'_, Option<(Entry, JoinSet<()>)>> {
        self.kept.lock()
    }
}

async fn renew_for_ever(client: Arc<Client>, entry: Entry, ttl_seconds: u64) {
    let mut failing = false;
    loop {
        tokio::time::sleep(Duration::from_secs(ttl_seconds).mul_f64(rand::random_range(0.25..0.33))).await;
        let result = renew(&client, &entry, ttl_seconds).await;
        match &result {
            Err(error) if !failing => tracing::warn!(key = entry.key, %error, "cannot renew a key in etcd"),
            Ok(()) if failing => tracing::info!(key = entry.key, "renewed a key in etcd again"),
            _ => {}
        }
        failing = result.is_err();
    }
}

/// Writes only what is missing, so that an idle cluster adds no revisions to etcd.
async fn renew(client: &Client, entry: &Entry, ttl_seconds: u64) -> Result<(), DiscoveryError> {
    if !client.keep_alive(entry.lease).await? {
        client.grant(entry.lease, ttl_seconds).await?;
    } else if client.get(&entry.key).await?.as_ref() == Some(entry) {
        return Ok(());
    }
    client.put(entry).await
}
