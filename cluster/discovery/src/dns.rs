//! Addresses from A, AAAA and SRV records.

use std::net::SocketAddr;
use std::time::Duration;

use futures::{StreamExt as _, stream};
use hickory_resolver::TokioResolver;
use hickory_resolver::config::{LookupIpStrategy, NameServerConfig, ResolverConfig, ResolverOpts};
use hickory_resolver::net::NetError;
use hickory_resolver::proto::rr::{Name, RData};

use crate::address::{checked_list, checked_port};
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
            let problem =
                match tokio::time::timeout(Duration::from_millis(*timeout_ms), self.look_up(port)).await {
                    Ok(Ok(mut addresses)) => {
                        addresses.sort();
                        return checked_list(name, addresses);
                    }
                    Ok(Err(error)) if error.is_nx_domain() => "does not exist (NXDOMAIN)".to_owned(),
                    Ok(Err(error)) if error.is_no_records_found() => {
                        "has no records of the wanted type".to_owned()
                    }
                    Ok(Err(error)) => format!("cannot be resolved: {error}"),
                    Err(_) => format!("cannot be resolved in {timeout_ms} ms"),
                };
            Err(DiscoveryError(format!(
                "the DNS name {name} {problem}; check discovery.dns and the name servers"
            )))
        })
    }
}

impl Dns {
    /// Asks the name servers in their order, as the system does: the next one only if this one gives no answer. Asked
    /// together, a public server would be the first to say that a name of the site does not exist.
    async fn look_up(&self, port: u16) -> Result<Vec<String>, NetError> {
        let (config, options) = self.settings()?;
        let (domain, search, servers) = config.into_parts();
        let (mut outcome, last) = (Err(NetError::NoConnections), servers.len());
        let share = Duration::from_millis(self.config.timeout_ms / last.max(1) as u64);
        for (number, server) in (1..).zip(servers) {
            let config = ResolverConfig::from_parts(domain.clone(), search.clone(), vec![server]);
            let mut builder = TokioResolver::builder_with_config(config, Default::default());
            *builder.options_mut() = options.clone();
            let resolver = builder.build()?;
            let patience = if number == last { Duration::MAX } else { share };
            let answer = tokio::time::timeout(patience, self.look_up_at(&resolver, port)).await;
            outcome = answer.unwrap_or(Err(NetError::Timeout));
            if outcome.as_ref().err().is_none_or(|error| error.is_nx_domain() || error.is_no_records_found())
            {
                break;
            }
        }
        outcome
    }

    async fn look_up_at(&self, resolver: &TokioResolver, port: u16) -> Result<Vec<String>, NetError> {
        if let Ok(ip) = self.config.name.parse() {
            return Ok(vec![SocketAddr::new(ip, port).to_string()]);
        }
        // As a host name it could not have `_` in it, which Docker Swarm puts into the names of services.
        let name = Name::from_ascii(&self.config.name)?;
        if !self.srv {
            return addresses_of(resolver, name, port).await;
        }
        let mut targets = Vec::new();
        for record in resolver.srv_lookup(name).await?.answers() {
            // The target "." says that the service is not offered.
            if let RData::SRV(srv) = &record.data
                && !srv.target.is_root()
            {
                targets.push((srv.target.clone(), srv.port));
            }
        }
        let lookups = stream::iter(targets).map(|(host, port)| async move {
            // A host that does not resolve stays in the list: it has not answered "no cluster".
            let unresolved = format!("{}:{port}", host.to_ascii());
            addresses_of(resolver, host, port).await.unwrap_or_else(|_| vec![unresolved])
        });
        Ok(lookups.buffer_unordered(CONCURRENT_LOOKUPS).concat().await)
    }

    /// Each round reads them again, so that it sees changes of the system's settings.
    fn settings(&self) -> Result<(ResolverConfig, ResolverOpts), NetError> {
        let (config, mut options) = if self.config.servers.is_empty() {
            hickory_resolver::system_conf::read_system_conf()?
        } else {
            let servers = self.config.servers.iter().map(name_server).collect();
            (ResolverConfig::from_name_servers(servers), ResolverOpts::default())
        };
        options.cache_size = 0;
        options.ip_strategy = match self.config.records {
            DnsRecords::A => LookupIpStrategy::Ipv4Only,
            DnsRecords::Aaaa => LookupIpStrategy::Ipv6Only,
            DnsRecords::Both => LookupIpStrategy::Ipv4AndIpv6,
        };
        Ok((config, options))
    }
}

fn name_server(address: &SocketAddr) -> NameServerConfig {
    let mut server = NameServerConfig::udp_and_tcp(address.ip());
    for connection in &mut server.connections {
        connection.port = address.port();
    }
    server
}

async fn addresses_of(resolver: &TokioResolver, host: Name, port: u16) -> Result<Vec<String>, NetError> {
    Ok(resolver.lookup_ip(host).await?.iter().map(|ip| SocketAddr::new(ip, port).to_string()).collect())
}
