//! The settings of each strategy. They exist without the cargo features, so that every build reads the same file.

use std::fmt;
use std::net::{Ipv4Addr, SocketAddr};
use std::path::PathBuf;

use serde::{Deserialize, Serialize};

/// The strategy `multicast`. Several clusters and several nodes of one host can share a group and a port.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct MulticastConfig {
    /// The multicast group. Default 239.255.84.82.
    pub group: Ipv4Addr,
    /// The UDP port. Default 7947.
    pub port: u16,
    /// The address of the interface to use. Default: the node's own address if that is a local IPv4 address;
    /// otherwise the routing table decides.
    pub interface: Option<Ipv4Addr>,
    /// The time to live of a datagram, in hops. Default 1: the local network.
    pub ttl: u8,
    /// How long to collect answers. Default 1,000; 10 to 25,000.
    pub wait_ms: u64,
}

impl Default for MulticastConfig {
    fn default() -> Self {
        Self { group: Ipv4Addr::new(239, 255, 84, 82), port: 7947, interface: None, ttl: 1, wait_ms: 1_000 }
    }
}

/// The strategies `dns` and `dns-srv`. Nothing is cached.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct DnsConfig {
    /// The name to look up, in ASCII. Required. A final dot avoids the search list.
    pub name: String,
    /// The port of the nodes, for `dns`. Default: that of the node's own address.
    pub port: Option<u16>,
    /// Which addresses to use. Default: `both`.
    pub records: DnsRecords,
    /// Name servers as `IP:PORT`. Default: those of the system.
    pub servers: Vec<SocketAddr>,
    /// The deadline of all look-ups of one round. Default 10,000; 10 to 25,000.
    pub timeout_ms: u64,
}

impl Default for DnsConfig {
    fn default() -> Self {
        Self {
            name: String::new(),
            port: None,
            records: DnsRecords::Both,
            servers: Vec::new(),
            timeout_ms: 10_000,
        }
    }
}

/// The types of address records to look up.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum DnsRecords {
    /// IPv4.
    A,
    /// IPv6.
    Aaaa,
    /// IPv4 and IPv6.
    Both,
}

/// The strategy `etcd`, and the lease. They use the JSON gateway of etcd 3.4 or newer.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct EtcdConfig {
    /// 1 to 16 servers as `http[s]://HOST:PORT`. Required. When one fails, the next is tried.
    pub endpoints: Vec<String>,
    /// Keys start with `PREFIX/CLUSTER/`. Default `/tabularaft`; at most 256 bytes.
    pub prefix: String,
    /// How long the registration and the lock outlive their node, rounded up to seconds. Default 15,000; 1,000 to one
    /// day.
    pub ttl_ms: u64,
    /// The deadline of one request to one server. Default 3,000; 10 to 25,000.
    pub timeout_ms: u64,
    /// The user to log in as. Needs `password_file`.
    pub user: Option<String>,
    /// The file with the password. It is read at each login.
    pub password_file: Option<PathBuf>,
    /// The trusted certificates, as PEM. Required for `https`. All TLS files are read for each request.
    pub ca_file: Option<PathBuf>,
    /// The client certificate, as PEM. Needs `key_file`. If etcd has users, its gateway refuses a certificate that
    /// has a common name.
    pub cert_file: Option<PathBuf>,
    /// The key of the client certificate, as PEM.
    pub key_file: Option<PathBuf>,
}

impl Default for EtcdConfig {
    fn default() -> Self {
        Self {
            endpoints: Vec::new(),
            prefix: "/tabularaft".to_owned(),
            ttl_ms: 15_000,
            timeout_ms: 3_000,
            user: None,
            password_file: None,
            ca_file: None,
            cert_file: None,
            key_file: None,
        }
    }
}

/// The strategy `kubernetes`. The service account needs `list` on `endpointslices` of the API group
/// `discovery.k8s.io`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct KubernetesConfig {
    /// The service that selects the pods. Required.
    pub service: String,
    /// The namespace of the service. Default: that of the service account.
    pub namespace: Option<String>,
    /// The port of the nodes. Default: that of the node's own address.
    pub port: Option<u16>,
    /// Takes the port with this name from the service, in place of `port`.
    pub port_name: Option<String>,
    /// `https://HOST[:PORT]`. Default: from `KUBERNETES_SERVICE_HOST` and `KUBERNETES_SERVICE_PORT`.
    pub api_server: Option<String>,
    /// The folder with the files `token`, `ca.crt` and `namespace`. They are read again in each round. Default: where
    /// Kubernetes mounts the service account.
    pub account_dir: PathBuf,
    /// The deadline of one request. Default 5,000; 10 to 25,000.
    pub timeout_ms: u64,
}

impl Default for KubernetesConfig {
    fn default() -> Self {
        Self {
            service: String::new(),
            namespace: None,
            port: None,
            port_name: None,
            api_server: None,
            account_dir: "/var/run/secrets/kubernetes.io/serviceaccount".into(),
            timeout_ms: 5_000,
        }
    }
}

/// The strategy `file`: one address a line, `#` starts a comment, at most 1 MiB. While the file is missing, empty
/// or invalid, the last good list is used. Replace it by a rename: half a list may look like a whole one.
#[derive(Debug, Default, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct FileConfig {
    /// The file. Required. It is read in each round.
    pub path: PathBuf,
}

/// The strategy `command`. The command prints a list as for [`FileConfig`] and exits with 0. Its environment has
/// `TABULARAFT_DISCOVERY_CLUSTER`, `TABULARAFT_DISCOVERY_NODE` and `TABULARAFT_DISCOVERY_ADDRESS`.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct CommandConfig {
    /// The line for `sh -c`. Required.
    pub line: String,
    /// The deadline of the command; then its process group is killed. Default 10,000; 10 to 25,000.
    pub timeout_ms: u64,
}

impl Default for CommandConfig {
    fn default() -> Self {
        Self { line: String::new(), timeout_ms: 10_000 }
    }
}

/// Leaves out the line, which may hold a password.
impl fmt::Debug for CommandConfig {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("CommandConfig").field("timeout_ms", &self.timeout_ms).finish_non_exhaustive()
    }
}
