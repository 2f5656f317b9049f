//! The lease that decides a partition.

use super::client::{Client, Entry};
use crate::config::EtcdConfig;
use crate::discovery::{DiscoveryError, DiscoveryFuture, Lease, LocalNode};

/// The duration that [`Lease::acquire`] promises.
const TTL_SECONDS: u64 = 40;
/// Enough to see the key expire, to write it, and to read who has won.
const MAX_READS: usize = 3;

/// All state is in etcd, so every node of the holding side can renew the lease.
pub(crate) struct EtcdLease(Client);

impl EtcdLease {
    pub(crate) fn new(config: &EtcdConfig) -> Result<Self, DiscoveryError> {
        Client::new(config).map(Self)
    }
}

impl Lease for EtcdLease {
    fn acquire<'a>(&'a self, node: &'a LocalNode, holder: &'a str) -> DiscoveryFuture<'a, bool> {
        Box::pin(async move {
            let key = self.0.key(node, "lease");
            for _ in 0..MAX_READS {
                match self.0.get(&key).await? {
                    Some(entry) if entry.value != holder => return Ok(false),
                    Some(entry) if self.0.keep_alive(entry.lease).await? => return Ok(true),
                    Some(_expired) => {}
                    None => {
                        let entry = Entry::with_new_lease(key.clone(), holder);
                        self.0.grant(entry.lease, TTL_SECONDS).await?;
                        self.0.put_if_absent(&entry).await?;
                    }
                }
            }
            Err(DiscoveryError(format!("the key {key} in etcd has no live lease; delete it if this lasts")))
        })
    }

    fn release<'a>(&'a self, node: &'a LocalNode, holder: &'a str) -> DiscoveryFuture<'a, ()> {
        Box::pin(async move {
            match self.0.get(&self.0.key(node, "lease")).await? {
                Some(entry) if entry.value == holder => self.0.revoke(entry.lease).await,
                _ => Ok(()),
            }
        })
    }
}
