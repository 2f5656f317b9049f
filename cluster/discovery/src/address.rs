//! Addresses as text, `host:port`, and lists of them.

use std::collections::BTreeSet;
use std::net::SocketAddr;

use crate::discovery::DiscoveryError;

/// The most addresses in one answer.
pub(crate) const MAX_ADDRESSES: usize = 4096;
const MAX_HOST_BYTES: usize = 254;

/// The port, if `address` is valid.
pub(crate) fn port_of(address: &str) -> Option<u16> {
    let (host, port) = address.rsplit_once(':')?;
    let valid = port.len() <= 5 && (is_host_name(host) || address.parse::<SocketAddr>().is_ok());
    port.parse().ok().filter(|port| valid && *port != 0)
}

/// As [`port_of`], with an error that names the `source` of the address.
pub(crate) fn checked_port(source: &str, address: &str) -> Result<u16, DiscoveryError> {
    port_of(address)
        .ok_or_else(|| DiscoveryError(format!("{source}: `{}` is not HOST:PORT", excerpt(address))))
}

pub(crate) fn is_host_name(host: &str) -> bool {
    (1..=MAX_HOST_BYTES).contains(&host.len())
        && host.bytes().all(|byte| byte.is_ascii_alphanumeric() || b".-_".contains(&byte))
}

/// The valid list without duplicates, in its order. A list that is too long or has a bad entry is refused as a
/// whole: a node that asks only a part of it could miss the cluster, and form a second one.
pub(crate) fn checked_list(
    source: &str,
    addresses: impl IntoIterator<Item = String>,
) -> Result<Vec<String>, DiscoveryError> {
    let (mut seen, mut list) = (BTreeSet::new(), Vec::new());
    for address in addresses.into_iter().filter(|address| seen.insert(address.clone())) {
        checked_port(source, &address)?;
        if list.len() == MAX_ADDRESSES {
            return Err(DiscoveryError(format!(
                "{source}: more than {MAX_ADDRESSES} addresses; list only the nodes of this cluster"
            )));
        }
        list.push(address);
    }
    Ok(list)
}

/// With dual stack, a list has each machine in both families. A node whose own address is IPv6 uses the IPv6 addresses, and any
/// other node the IPv4 addresses. A list without that family stays whole.
#[cfg(any(feature = "dns", feature = "kubernetes"))]
pub(crate) fn of_own_family(mut addresses: Vec<String>, own: &str) -> Vec<String> {
    let is_own = |address: &String| address.starts_with('[') == own.starts_with('[');
    if addresses.iter().any(is_own) {
        addresses.retain(is_own);
    }
    addresses
}

/// One address a line. `#` starts a comment.
pub(crate) fn parse_lines(source: &str, text: &str) -> Result<Vec<String>, DiscoveryError> {
    let lines = text.lines().filter_map(|line| line.split('#').next()).map(str::trim);
    checked_list(source, lines.filter(|line| !line.is_empty()).map(str::to_owned))
}

/// The start of a foreign text, fit for a one-line message.
pub(crate) fn excerpt(text: &str) -> String {
    text.trim().chars().take(200).map(|c| if c.is_control() { ' ' } else { c }).collect()
}
