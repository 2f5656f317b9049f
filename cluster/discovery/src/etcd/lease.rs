//! The lease that decides a partition.

use super::client::{Client, Entry};
use crate::discovery::{DiscoveryError, DiscoveryFuture, Lease, LocalNode};

/// The duration that [`Lease::acquire`] promises.
const TTL_SECONDS: u64 = 40;
/// Enough to see the key expire, to write it, and to read who has won.
const MAX_READS: usize = 3;

/// All state is in etcd, so every node of the holding side can renew the lease.
impl Lease for Client {
    fn acquire<'a>(&'a self, node: &'a LocalNode, holder: &'a str) -> DiscoveryFuture<'a, bool> {
        Box::pin(async move {
            let key = self.key(node, "lease");
            for _ in 0..MAX_READS {
                match self.get(&key).await? {
                    Some(entry) if entry.value != holder => return Ok(false),
                    Some(entry) if self.keep_alive(entry.lease).await? => return Ok(true),
                    Some(_expired) => {}
                    None => {
                        let entry = Entry::with_new_lease(key.clone(), holder);
                        self.grant(entry.lease, TTL_SECONDS).await?;
                        self.put_if_absent(&entry).await?;
                    }
                }
            }
            Err(DiscoveryError(format!(
                "the key {key} in etcd has no live lease; delete the key if this persists"
            )))
        })
    }

    fn release<'a>(&'a self, node: &'a LocalNode, holder: &'a str) -> DiscoveryFuture<'a, ()> {
        Box::pin(async move {
            match self.get(&self.key(node, "lease")).await? {
                Some(entry) if entry.value == holder => self.revoke(entry.lease).await,
                _ => Ok(()),
            }
        })
    }
}
