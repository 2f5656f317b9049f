//! The settings that all strategies share.

use serde::{Deserialize, Serialize};

use super::form::Form;
use super::strategy::Strategy;
use super::sub_tables::{
    CommandConfig, DnsConfig, EtcdConfig, FileConfig, KubernetesConfig, MulticastConfig,
};

/// The `[discovery]` table of the configuration file. It holds no passwords, only the paths of their files.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct DiscoveryConfig {
    /// Where to look for other nodes. Default: `manual`.
    pub strategy: Strategy,
    /// When to form a new cluster. Default: `alone` without discovery, `never` with it.
    pub form: Option<Form>,
    /// The first pause between two attempts. It doubles, with jitter. Default 500; 10 to `retry_max_ms`.
    pub retry_ms: u64,
    /// The longest pause between two attempts. Default 5,000; 10 to one day.
    pub retry_max_ms: u64,
    /// The pause between two rounds of a connected member. Default 30,000; 10 to one day.
    pub refresh_ms: u64,
    /// The node stops if it is in no cluster after this time. Default: it never gives up; 1 to one day.
    pub give_up_ms: Option<u64>,
    /// How long to wait for the application to be ready. Default 10,000; at most one day.
    pub app_ready_ms: u64,
    /// Whether to stop if the application is not ready by then. Default: continue with a warning.
    pub require_app_ready: bool,
    /// The list of the strategy `static`: 1 to 4,096 addresses, in the same order on every node.
    pub seeds: Vec<String>,
    /// The table `[discovery.multicast]`.
    pub multicast: MulticastConfig,
    /// The table `[discovery.dns]`.
    pub dns: DnsConfig,
    /// The table `[discovery.etcd]`.
    pub etcd: EtcdConfig,
    /// The table `[discovery.kubernetes]`.
    pub kubernetes: KubernetesConfig,
    /// The table `[discovery.file]`.
    pub file: FileConfig,
    /// The table `[discovery.command]`.
    pub command: CommandConfig,
}

impl Default for DiscoveryConfig {
    fn default() -> Self {
        Self {
            strategy: Strategy::Manual,
            form: None,
            retry_ms: 500,
            retry_max_ms: 5_000,
            refresh_ms: 30_000,
            give_up_ms: None,
            app_ready_ms: 10_000,
            require_app_ready: false,
            seeds: Vec::new(),
            multicast: MulticastConfig::default(),
            dns: DnsConfig::default(),
            etcd: EtcdConfig::default(),
            kubernetes: KubernetesConfig::default(),
            file: FileConfig::default(),
            command: CommandConfig::default(),
        }
    }
}
