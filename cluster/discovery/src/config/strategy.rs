//! The names of the built-in strategies.

use std::fmt;

use serde::{Deserialize, Serialize};

/// Where a node looks for the addresses of other nodes.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Strategy {
    /// Nowhere: the node joins when it is given an address.
    #[default]
    Manual,
    /// Nowhere: the node joins no cluster, and no node joins it.
    Singleton,
    /// In the setting `seeds`.
    Static,
    /// In the answers to a signed UDP multicast.
    Multicast,
    /// In the A and AAAA records of a name. Needs the feature `dns`.
    Dns,
    /// In the SRV records of a name. Needs the feature `dns`.
    DnsSrv,
    /// In etcd, where each node registers. Needs the feature `etcd`.
    Etcd,
    /// In the EndpointSlices of a service. Needs the feature `kubernetes`.
    Kubernetes,
    /// In a file.
    File,
    /// In the output of a shell command.
    Command,
}

impl fmt::Display for Strategy {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.serialize(f)
    }
}
