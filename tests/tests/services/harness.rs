//! A cluster with short times, and a service that records its calls.

use std::sync::{Arc, Mutex};
use std::time::Duration;

use bytes::Bytes;
use tabularaft::NodeConfig;
use tabularaft::membership::LabelOverride;
use tabularaft::services::{Method, Offer, Registration, Service, ServiceBuilder};
use tabularaft_testing::Cluster;

pub(crate) const LEASE: Duration = Duration::from_secs(5);
pub(crate) const MINUTE: Duration = Duration::from_secs(60);

/// Records the number, and returns the bytes.
pub(crate) const ECHO: Method<(u64, Bytes), Bytes> = Method::new("echo");
/// Records the number, waits for this many milliseconds, and returns the number of its node.
pub(crate) const SLEEP: Method<u64, usize> = Method::new("sleep");

pub(crate) fn ms(ms: u64) -> Duration {
    Duration::from_millis(ms)
}

pub(crate) fn config() -> NodeConfig {
    NodeConfig { owner_grace_ms: 6_000, lock_lease_ms: Some(5_000), ..NodeConfig::default() }
}

/// Node 0 leads.
pub(crate) fn cluster(nodes: usize) -> Cluster {
    Cluster::with_config(nodes, 1, config())
}

/// Returns how long it took.
#[track_caller]
pub(crate) fn timed(cluster: &mut Cluster, what: &str, holds: impl FnMut(&Cluster) -> bool) -> Duration {
    let began = cluster.elapsed();
    cluster.wait_until(what, holds);
    cluster.elapsed() - began
}

pub(crate) fn set_role(cluster: &mut Cluster, at: usize, role: &str) {
    let roles = LabelOverride::Roles(Some([role.to_owned()].into()));
    cluster.run(at, async |node| node.set_label(roles).await).unwrap();
}

/// What has happened, in order.
#[derive(Clone, Default)]
pub(crate) struct Ledger<T = u64>(Arc<Mutex<Vec<T>>>);

impl<T: Clone> Ledger<T> {
    pub(crate) fn push(&self, entry: T) {
        self.0.lock().unwrap().push(entry);
    }

    pub(crate) fn all(&self) -> Vec<T> {
        self.0.lock().unwrap().clone()
    }
}

impl Ledger {
    pub(crate) fn service(&self, at: usize) -> ServiceBuilder {
        let (echoes, sleeps) = (self.clone(), self.clone());
        Service::builder()
            .on(ECHO, move |(number, bytes), _| {
                echoes.push(number);
                async { Ok(bytes) }
            })
            .on(SLEEP, move |for_ms, _| {
                sleeps.push(for_ms);
                async move {
                    tokio::time::sleep(ms(for_ms)).await;
                    Ok(at)
                }
            })
    }

    pub(crate) fn serve(&self, cluster: &mut Cluster, at: usize, offer: impl Into<Offer>) -> Registration {
        serve(cluster, at, offer, self.service(at))
    }
}

/// Returns once the other nodes have had the time to apply it.
pub(crate) fn serve(
    cluster: &mut Cluster,
    at: usize,
    offer: impl Into<Offer>,
    service: ServiceBuilder,
) -> Registration {
    let offer = offer.into();
    let registration = cluster.run(at, async |node| node.serve(offer, service.build()).await).unwrap();
    cluster.advance(ms(20));
    registration
}
