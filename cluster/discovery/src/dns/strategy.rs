//! Addresses from A, AAAA and SRV records.

use std::net::{IpAddr, SocketAddr};
use std::time::Duration;

use futures::future::{BoxFuture, Shared};
use futures::{FutureExt as _, StreamExt as _, stream};
use parking_lot::Mutex;

use super::name_servers::{NO_RECORDS, NameServers};
use crate::address::{checked_list, checked_port, of_own_family};
use crate::config::{DnsConfig, DnsRecords};
use crate::discovery::{Discovery, DiscoveryError, DiscoveryFuture, LocalNode};

const CONCURRENT_LOOKUPS: usize = 8;

type SystemLookup = Shared<BoxFuture<'static, Result<Vec<IpAddr>, String>>>;

pub(crate) struct Dns {
    config: DnsConfig,
    srv: bool,
    /// The system waits for a silent server once for each name of the search list. A lookup that outlasts its round serves the next.
    system_lookup: Mutex<Option<SystemLookup>>,
}

impl Discovery for Dns {
    fn discover<'a>(&'a self, node: &'a LocalNode) -> DiscoveryFuture<'a, Vec<String>> {
        Box::pin(async {
            let DnsConfig { name, port, timeout_ms, .. } = &self.config;
            let port = port.map_or_else(|| checked_port("the node's address", &node.address), Ok)?;
            let lookup = self.look_up(port, &node.address);
            let problem = match tokio::time::timeout(Duration::from_millis(*timeout_ms), lookup).await {
                Ok(Ok(mut addresses)) => {
                    addresses.sort();
                    return checked_list(name, addresses);
                }
                Ok(Err(problem)) => problem,
                Err(_) => format!("cannot be resolved in {timeout_ms} ms"),
            };
            Err(DiscoveryError(format!(
                "the DNS name {name} {problem}; check discovery.dns and the name servers"
            )))
        })
    }
}

impl Dns {
    pub(crate) fn new(config: DnsConfig, srv: bool) -> Self {
        Self { config, srv, system_lookup: Mutex::default() }
    }

    /// `own` is the node's address. A problem reads as the end of a sentence about the name.
    async fn look_up(&self, port: u16, own: &str) -> Result<Vec<String>, String> {
        let name = &self.config.name;
        if let Ok(ip) = name.parse() {
            return Ok(vec![SocketAddr::new(ip, port).to_string()]);
        }
        // The system's resolver knows neither other servers nor SRV records.
        if self.config.servers.is_empty() && !self.srv {
            return self.addresses(self.ask_system().await?, port, own);
        }

        let servers = &NameServers::new(&self.config)?;
        if !self.srv {
            return self.addresses(servers.ips(name).await?, port, own);
        }
        let lookups = stream::iter(servers.srv_targets(name).await?).map(|(host, port)| async move {
            // A host that does not resolve stays in the list: it has not answered "no cluster".
            let found = servers.ips(&host).await.and_then(|ips| self.addresses(ips, port, own));
            found.unwrap_or_else(|_| vec![format!("{host}:{port}")])
        });
        Ok(lookups.buffer_unordered(CONCURRENT_LOOKUPS).concat().await)
    }

    async fn ask_system(&self) -> Result<Vec<IpAddr>, String> {
        let name = self.config.name.clone();
        let begin = async move {
            let found = tokio::net::lookup_host((name, 0)).await;
            Ok(found.map_err(|error| format!("cannot be resolved: {error}"))?.map(|it| it.ip()).collect())
        };

        let lookup = self.system_lookup.lock().get_or_insert_with(|| begin.boxed().shared()).clone();
        let found = lookup.await;
        *self.system_lookup.lock() = None;
        found
    }

    fn addresses(&self, mut ips: Vec<IpAddr>, port: u16, own: &str) -> Result<Vec<String>, String> {
        ips.retain(|ip| match self.config.records {
            DnsRecords::A => ip.is_ipv4(),
            DnsRecords::Aaaa => ip.is_ipv6(),
            DnsRecords::Both => true,
        });
        if ips.is_empty() {
            return Err(NO_RECORDS.to_owned());
        }
        Ok(of_own_family(ips.into_iter().map(|ip| SocketAddr::new(ip, port).to_string()).collect(), own))
    }
}
