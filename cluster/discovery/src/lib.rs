//! How the nodes of a Tabularaft cluster find each other.
//!
//! A [`Discovery`] returns addresses to ask. Only the nodes at those addresses know whether there is a cluster.
//! [`DiscoveryConfig`] opens one of the built-in strategies. DNS, etcd and Kubernetes need the cargo features `dns`,
//! `etcd` and `kubernetes`.
//!
//! ```
//! let mut config = tabularaft_discovery::DiscoveryConfig::default();
//! config.set_strategy("static:db-0:7000,db-1:7000")?;
//! config.form = Some("first-seed".parse()?);
//! assert!(config.open()?.is_some());
//! # Ok::<(), tabularaft_discovery::DiscoveryError>(())
//! ```

mod address;
mod config;
#[doc(hidden)]
pub mod dial;
mod discovery;
#[cfg(feature = "dns")]
mod dns;
#[cfg(feature = "etcd")]
mod etcd;
#[cfg(feature = "_http")]
mod http;
#[cfg(feature = "kubernetes")]
mod kubernetes;
mod lists;
mod multicast;
mod open;
mod system;
#[doc(hidden)]
pub mod text_file;

pub use config::{
    CommandConfig, DiscoveryConfig, DnsConfig, DnsRecords, EtcdConfig, FileConfig, Form, KubernetesConfig,
    MulticastConfig, Strategy,
};
pub use discovery::{Discovery, DiscoveryError, DiscoveryFuture, Lease, LocalNode};
