//! Reads addresses from an EndpointSliceList. The API writes an empty array as `null`, or leaves it out.

use serde_json::Value;

use crate::address::{MAX_ADDRESSES, checked_list, of_own_family};
use crate::discovery::DiscoveryError;

#[derive(Clone, Copy)]
pub(super) enum Port<'a> {
    Number(u16),
    Named(&'a str),
}

/// What the pages of a list hold.
#[derive(Default)]
pub(super) struct Slices {
    count: usize,
    addresses: Vec<String>,
    /// Whether a pod lacks the named port. The controller puts such pods into slices of their own.
    lacks_port: bool,
}

impl Slices {
    /// Pods that are not ready are included: they may be waiting for the cluster.
    pub(super) fn add(&mut self, list: &Value, port: Port<'_>) -> Result<(), DiscoveryError> {
        for slice in array(list, "items") {
            self.count += 1;
            let mut hosts = array(slice, "endpoints")
                .filter(|endpoint| endpoint.pointer("/conditions/terminating") != Some(&Value::Bool(true)))
                .filter_map(|endpoint| array(endpoint, "addresses").next()?.as_str());
            let Some(port) = port_in(slice, port) else {
                self.lacks_port |= hosts.next().is_some();
                continue;
            };
            self.addresses.extend(hosts.map(|host| address_of(host, port)));
            if self.addresses.len() > 2 * MAX_ADDRESSES {
                self.addresses = checked_list("Kubernetes", self.addresses.drain(..))?;
            }
        }
        Ok(())
    }

    /// One address for each pod.
    pub(super) fn addresses(
        self,
        service: &str,
        port: Port<'_>,
        own: &str,
    ) -> Result<Vec<String>, DiscoveryError> {
        if self.count == 0 {
            return Err(DiscoveryError(format!(
                "Kubernetes has no EndpointSlice of the service `{service}`; check discovery.kubernetes.service and namespace"
            )));
        }
        if let (Port::Named(name), true) = (port, self.lacks_port && self.addresses.is_empty()) {
            return Err(DiscoveryError(format!(
                "the service has no port `{name}`; check discovery.kubernetes.port_name"
            )));
        }
        checked_list("Kubernetes", of_own_family(self.addresses, own))
    }
}

/// `host:port`, with an IPv6 address in brackets.
pub(super) fn address_of(host: &str, port: impl std::fmt::Display) -> String {
    if host.contains(':') { format!("[{host}]:{port}") } else { format!("{host}:{port}") }
}

fn port_in(slice: &Value, port: Port<'_>) -> Option<u64> {
    match port {
        Port::Number(number) => Some(number.into()),
        Port::Named(name) => array(slice, "ports")
            .find(|port| port.get("name").is_some_and(|listed| listed == name))?
            .get("port")?
            .as_u64(),
    }
}

fn array<'a>(object: &'a Value, field: &str) -> impl Iterator<Item = &'a Value> {
    object.get(field).and_then(Value::as_array).into_iter().flatten()
}
