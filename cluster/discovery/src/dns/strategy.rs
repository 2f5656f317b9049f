//! Addresses from A, AAAA and SRV records.

use std::net::{IpAddr, SocketAddr};
use std::time::Duration;

use futures::{StreamExt as _, stream};

use super::name_servers::NameServers;
use crate::address::{checked_list, checked_port, of_own_family};
use crate::config::{DnsConfig, DnsRecords};
use crate::discovery::{Discovery, DiscoveryError, DiscoveryFuture, LocalNode};

const CONCURRENT_LOOKUPS: usize = 8;

pub(crate) struct Dns {
    pub(crate) config: DnsConfig,
    pub(crate) srv: bool,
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
    /// `own` is the node's address. A problem reads as the end of a sentence about the name.
    async fn look_up(&self, port: u16, own: &str) -> Result<Vec<String>, String> {
        let name = &self.config.name;
        if let Ok(ip) = name.parse() {
            return Ok(vec![SocketAddr::new(ip, port).to_string()]);
        }

        // The system's resolver knows neither other servers nor SRV records.
        let has_own_servers = !self.config.servers.is_empty();
        let servers = (has_own_servers || self.srv).then(|| NameServers::new(&self.config)).transpose()?;
        let servers_of_hosts = servers.as_ref().filter(|_| has_own_servers);
        let Some(servers) = servers.as_ref().filter(|_| self.srv) else {
            return self.addresses_of(name, port, own, servers_of_hosts).await;
        };

        let lookups = stream::iter(servers.srv_targets(name).await?).map(|(host, port)| async move {
            // A host that does not resolve stays in the list: it has not answered "no cluster".
            let found = self.addresses_of(&host, port, own, servers_of_hosts).await;
            found.unwrap_or_else(|_| vec![format!("{host}:{port}")])
        });
        Ok(lookups.buffer_unordered(CONCURRENT_LOOKUPS).concat().await)
    }

    /// Without `servers` it asks the system's resolver.
    async fn addresses_of(
        &self,
        host: &str,
        port: u16,
        own: &str,
        servers: Option<&NameServers>,
    ) -> Result<Vec<String>, String> {
        let mut ips: Vec<IpAddr> = match servers {
            Some(servers) => servers.ips(host).await?,
            None => {
                let found = tokio::net::lookup_host((host, port)).await;
                found.map_err(|error| format!("cannot be resolved: {error}"))?.map(|it| it.ip()).collect()
            }
        };

        ips.retain(|ip| match self.config.records {
            DnsRecords::A => ip.is_ipv4(),
            DnsRecords::Aaaa => ip.is_ipv6(),
            DnsRecords::Both => true,
        });
        if ips.is_empty() {
            return Err(super::name_servers::NO_RECORDS.to_owned());
        }
        Ok(of_own_family(ips.into_iter().map(|ip| SocketAddr::new(ip, port).to_string()).collect(), own))
    }
}
