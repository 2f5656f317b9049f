//! Reads addresses from an EndpointSliceList. The API writes an empty array as `null`, or leaves it out.

use serde_json::Value;

use crate::discovery::DiscoveryError;

#[derive(Clone, Copy)]
pub(super) enum Port<'a> {
    Number(u16),
    Named(&'a str),
}

/// Pods that are not ready are included: they may be waiting for the cluster.
pub(super) fn addresses_in(list: &Value, port: Port<'_>) -> Result<Vec<String>, DiscoveryError> {
    let mut addresses = Vec::new();
    for slice in array(list, "items") {
        let hosts = array(slice, "endpoints")
            .filter(|endpoint| endpoint.pointer("/conditions/terminating") != Some(&Value::Bool(true)))
            .filter_map(|endpoint| array(endpoint, "addresses").next()?.as_str());
        for host in hosts {
            addresses.push(address_of(host, port_in(slice, port)?));
        }
    }
    Ok(addresses)
}

/// `host:port`, with an IPv6 address in brackets.
pub(super) fn address_of(host: &str, port: impl std::fmt::Display) -> String {
    if host.contains(':') { format!("[{host}]:{port}") } else { format!("{host}:{port}") }
}

fn port_in(slice: &Value, port: Port<'_>) -> Result<u64, DiscoveryError> {
    match port {
        Port::Number(number) => Ok(number.into()),
        Port::Named(name) => array(slice, "ports")
            .find(|port| port.get("name").is_some_and(|listed| listed == name))
            .and_then(|port| port.get("port")?.as_u64())
            .ok_or_else(|| {
                DiscoveryError(format!(
                    "the service has no port `{name}`; check discovery.kubernetes.port_name"
                ))
            }),
    }
}

fn array<'a>(object: &'a Value, field: &str) -> impl Iterator<Item = &'a Value> {
    object.get(field).and_then(Value::as_array).into_iter().flatten()
}
