//! Addresses that pass from one machine to the next, and a name server with a cache.

use std::collections::BTreeMap;
use std::io;
use std::net::SocketAddr;

use super::{Host, Wires};

/// The machine of the addresses that nobody has. That machine has no power, so a dial gets no answer.
const NOBODY: Host = Host::MAX - 1;

/// By `HOST:PORT`: each address, with the time from which the cache gives that address.
pub(super) type NameRecords = BTreeMap<String, Vec<(u64, SocketAddr)>>;

impl Wires {
    /// The machine has only this address from now on, or none. Its process must have ended.
    pub fn assign_address(&mut self, host: Host, address: Option<SocketAddr>) {
        self.dark.insert(NOBODY);
        self.addresses.values_mut().filter(|of| **of == host).for_each(|of| *of = NOBODY);
        self.addresses.extend(address.map(|address| (address, host)));
    }

    /// The name leads to this address once the cache has expired, after `cached_ms`.
    pub fn set_name(&mut self, name: &str, address: SocketAddr, cached_ms: u64) {
        self.names.entry(name.to_owned()).or_default().push((self.now_ms + cached_ms, address));
    }

    /// `None` for a name that was never set.
    pub(in crate::sim) fn resolve(&self, name: &str) -> Option<io::Result<Vec<SocketAddr>>> {
        let known = self.names.get(name)?.iter().rfind(|(from_ms, _)| *from_ms <= self.now_ms);
        Some(
            known
                .map(|(_, address)| vec![*address])
                .ok_or_else(|| io::Error::other("no such name (simulated)")),
        )
    }
}
