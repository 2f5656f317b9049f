//! Asks name servers in the order of glibc: all servers for one absolute name, and only then for the next name of the search list.
//!
//! hickory's own order differs. It asks the servers together, so a public server is the first to say that a name of the site does
//! not exist. And it tries the domain of the machine's name before the search list.

use std::net::{IpAddr, SocketAddr};
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use futures::future::BoxFuture;
use hickory_resolver::TokioResolver;
use hickory_resolver::config::{LookupIpStrategy, NameServerConfig, ResolverConfig, ResolverOpts};
use hickory_resolver::net::NetError;
use hickory_resolver::proto::rr::{Name, RData};

use crate::config::{DnsConfig, DnsRecords};

pub(super) const NO_RECORDS: &str = "has no records of the wanted type";

type Query<T> = for<'r> fn(&'r TokioResolver, Name) -> BoxFuture<'r, Result<T, NetError>>;

/// The servers of one round. Each round reads the system's settings again, so that it sees their changes.
pub(super) struct NameServers {
    /// Each with whether it has been silent. The round does not wait for such a server again.
    resolvers: Vec<(TokioResolver, AtomicBool)>,
    search: Vec<Name>,
    /// A name with this many dots is tried as it is before the search list.
    ndots: usize,
    /// The time for each server but the last.
    patience: Duration,
}

impl NameServers {
    pub(super) fn new(config: &DnsConfig) -> Result<Self, String> {
        Self::open(config).map_err(problem)
    }

    fn open(config: &DnsConfig) -> Result<Self, NetError> {
        let (settings, mut options) = if config.servers.is_empty() {
            hickory_resolver::system_conf::read_system_conf()?
        } else {
            let servers = config.servers.iter().map(name_server).collect();
            (ResolverConfig::from_name_servers(servers), ResolverOpts::default())
        };
        options.cache_size = 0;
        options.ip_strategy = match config.records {
            DnsRecords::A => LookupIpStrategy::Ipv4Only,
            DnsRecords::Aaaa => LookupIpStrategy::Ipv6Only,
            DnsRecords::Both => LookupIpStrategy::Ipv4AndIpv6,
        };

        let (domain, search, servers) = settings.into_parts();
        let mut resolvers = Vec::new();
        for server in servers {
            let only = ResolverConfig::from_name_servers(vec![server]);
            let mut builder = TokioResolver::builder_with_config(only, Default::default());
            *builder.options_mut() = options.clone();
            resolvers.push((builder.build()?, AtomicBool::new(false)));
        }

        let patience = Duration::from_millis(config.timeout_ms / resolvers.len().max(1) as u64);
        let search = if search.is_empty() { Vec::from_iter(domain) } else { search };
        Ok(Self { resolvers, search, ndots: options.ndots, patience })
    }

    pub(super) async fn ips(&self, name: &str) -> Result<Vec<IpAddr>, String> {
        let query: Query<_> =
            |resolver, name| Box::pin(async move { Ok(resolver.lookup_ip(name).await?.iter().collect()) });
        self.search(name, query).await.map_err(problem)
    }

    /// The hosts, as absolute names, with their ports.
    pub(super) async fn srv_targets(&self, name: &str) -> Result<Vec<(String, u16)>, String> {
        let query: Query<_> = |resolver, name| Box::pin(resolver.srv_lookup(name));
        let found = self.search(name, query).await.map_err(problem)?;
        let targets = found.answers().iter().filter_map(|record| match &record.data {
            // The target "." says that the service is not offered.
            RData::SRV(srv) if !srv.target.is_root() => Some((srv.target.to_ascii(), srv.port)),
            _ => None,
        });
        Ok(targets.collect())
    }

    /// A failure of the servers outweighs the answer that another name of the search list does not exist.
    async fn search<T>(&self, name: &str, query: Query<T>) -> Result<T, NetError> {
        let mut failure: Option<NetError> = None;
        for name in absolute_names(name, &self.search, self.ndots)? {
            match self.ask_in_order(name, query).await {
                Ok(found) => return Ok(found),
                Err(error) => failure = failure.filter(|first| !first.is_nx_domain()).or(Some(error)),
            }
        }
        Err(failure.unwrap_or(NetError::NoConnections))
    }

    /// The next server is asked only if this one gives no answer.
    async fn ask_in_order<T>(&self, name: Name, query: Query<T>) -> Result<T, NetError> {
        let Some(((last, _), others)) = self.resolvers.split_last() else {
            return Err(NetError::NoConnections);
        };
        for (resolver, is_silent) in others {
            if is_silent.load(Ordering::Relaxed) {
                continue;
            }
            match tokio::time::timeout(self.patience, query(resolver, name.clone())).await {
                Ok(Err(NetError::Timeout)) | Err(_) => is_silent.store(true, Ordering::Relaxed),
                Ok(Err(error)) if !error.is_nx_domain() && !error.is_no_records_found() => {}
                Ok(answer) => return answer,
            }
        }
        query(last, name).await
    }
}

/// The names to try, as resolv.conf(5) orders them.
fn absolute_names(text: &str, search: &[Name], ndots: usize) -> Result<Vec<Name>, NetError> {
    // As a host name it could not have `_` in it, which Docker Swarm puts into the names of services.
    let name = Name::from_ascii(text)?;
    if name.is_fqdn() {
        return Ok(vec![name]);
    }

    let mut names: Vec<Name> =
        search.iter().filter_map(|domain| name.clone().append_domain(domain).ok()).collect();
    let place = if text.matches('.').count() >= ndots { 0 } else { names.len() };
    names.insert(place, name.append_domain(&Name::root())?);
    Ok(names)
}

fn name_server(address: &SocketAddr) -> NameServerConfig {
    let mut server = NameServerConfig::udp_and_tcp(address.ip());
    for connection in &mut server.connections {
        connection.port = address.port();
    }
    server
}

fn problem(error: NetError) -> String {
    match error {
        _ if error.is_nx_domain() => "does not exist (NXDOMAIN)".to_owned(),
        _ if error.is_no_records_found() => NO_RECORDS.to_owned(),
        _ => format!("cannot be resolved: {error}"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_dots_of_a_name_decide_whether_the_search_list_comes_first() {
        let search = ["a.test", "b.test"].map(|domain| Name::from_ascii(domain).unwrap());
        for (name, ndots, wanted) in [
            ("db", 1, "db.a.test. db.b.test. db."),
            ("db.site", 1, "db.site. db.site.a.test. db.site.b.test."),
            ("_n._tcp.db", 5, "_n._tcp.db.a.test. _n._tcp.db.b.test. _n._tcp.db."),
            ("db.site.", 5, "db.site."),
        ] {
            let names: Vec<_> =
                absolute_names(name, &search, ndots).unwrap().iter().map(Name::to_ascii).collect();
            assert_eq!(names.join(" "), wanted);
        }
    }
}
