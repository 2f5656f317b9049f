//! The `[discovery]` table of the configuration, its flags and its checks.

mod flag;
mod form;
mod strategy;
mod sub_tables;
mod table;
mod url;
mod validate;

pub use form::Form;
pub use strategy::Strategy;
pub use sub_tables::{
    CommandConfig, DnsConfig, DnsRecords, EtcdConfig, FileConfig, KubernetesConfig, MulticastConfig,
};
pub use table::DiscoveryConfig;
#[cfg(feature = "_http")]
pub(crate) use url::ServerUrl;
