//! Checks the settings, without I/O.

use std::ops::RangeInclusive;

use super::form::Form;
use super::strategy::Strategy;
use super::sub_tables::{DnsConfig, EtcdConfig, KubernetesConfig, MulticastConfig};
use super::table::DiscoveryConfig;
use super::url::ServerUrl;
use crate::address::{checked_list, is_host_name};
use crate::discovery::DiscoveryError;

const DAY_MS: u64 = 86_400_000;
/// The node gives a call 30 s. A strategy fails earlier, with a better message.
const TIMEOUT_MS: RangeInclusive<u64> = 10..=25_000;

impl DiscoveryConfig {
    /// Checks the shared settings and those of the chosen strategy.
    ///
    /// # Errors
    ///
    /// A setting is missing or out of range, or `first-seed` is used with a list that has no order.
    pub fn validate(&self) -> Result<(), DiscoveryError> {
        in_range("retry_max_ms", self.retry_max_ms, 10..=DAY_MS)?;
        in_range("retry_ms", self.retry_ms, 10..=DAY_MS)?;
        require(self.retry_ms <= self.retry_max_ms, "retry_ms must not exceed retry_max_ms")?;
        in_range("refresh_ms", self.refresh_ms, 10..=DAY_MS)?;
        in_range("give_up_ms", self.give_up_ms.unwrap_or(DAY_MS), 1..=DAY_MS)?;
        in_range("app_ready_ms", self.app_ready_ms, 0..=DAY_MS)?;
        self.validate_form()?;
        match self.strategy {
            Strategy::Manual | Strategy::Singleton => Ok(()),
            Strategy::Static => {
                require(!self.seeds.is_empty(), "seeds must have at least one HOST:PORT")?;
                checked_list("discovery.seeds", self.seeds.iter().cloned()).map(drop)
            }
            Strategy::Multicast => self.multicast.validate(),
            Strategy::Dns | Strategy::DnsSrv => self.dns.validate(),
            Strategy::Etcd => self.etcd.validate(),
            Strategy::Kubernetes => self.kubernetes.validate(),
            Strategy::File => require(!self.file.path.as_os_str().is_empty(), "file.path must be set"),
            Strategy::Command => {
                require(!self.command.line.trim().is_empty(), "command.line must be set")?;
                in_range("command.timeout_ms", self.command.timeout_ms, TIMEOUT_MS)
            }
        }
    }

    fn validate_form(&self) -> Result<(), DiscoveryError> {
        use Strategy::{Dns, DnsSrv, Etcd, Kubernetes, Multicast};
        match (self.form, self.strategy) {
            (Some(Form::FirstSeed), Multicast | Dns | DnsSrv | Etcd | Kubernetes) => {
                Err(DiscoveryError(format!(
                    "discovery.form is first-seed, but the list of `{}` has no order; use expect(N) or ordinal",
                    self.strategy
                )))
            }
            // A value from code has not passed the parser's check of the range.
            (Some(form), _) => form.to_string().parse::<Form>().map(drop),
            (None, _) => Ok(()),
        }
    }
}

impl MulticastConfig {
    fn validate(&self) -> Result<(), DiscoveryError> {
        require(self.group.is_multicast(), "multicast.group must be in 224.0.0.0/4")?;
        require(self.port != 0, "multicast.port must not be 0")?;
        in_range("multicast.wait_ms", self.wait_ms, TIMEOUT_MS)
    }
}

impl DnsConfig {
    fn validate(&self) -> Result<(), DiscoveryError> {
        require(is_host_name(&self.name), "dns.name must be set to a DNS name in ASCII")?;
        require(self.port != Some(0), "dns.port must not be 0")?;
        in_range("dns.timeout_ms", self.timeout_ms, TIMEOUT_MS)
    }
}

impl EtcdConfig {
    pub(crate) fn validate(&self) -> Result<(), DiscoveryError> {
        require((1..=16).contains(&self.endpoints.len()), "etcd.endpoints must have 1 to 16 URLs")?;
        for endpoint in &self.endpoints {
            if ServerUrl::parse("etcd.endpoints", endpoint)?.tls {
                require(self.ca_file.is_some(), "etcd.ca_file must be set for https")?;
            } else {
                let plain = self.ca_file.is_none() && self.cert_file.is_none();
                require(plain, "etcd.endpoints must be https if ca_file or cert_file is set")?;
            }
        }
        require(
            self.user.is_some() == self.password_file.is_some(),
            "etcd.user and password_file must be set together",
        )?;
        require(
            self.cert_file.is_some() == self.key_file.is_some(),
            "etcd.cert_file and key_file must be set together",
        )?;
        require(self.prefix.len() <= 256, "etcd.prefix must have at most 256 bytes")?;
        in_range("etcd.ttl_ms", self.ttl_ms, 1_000..=DAY_MS)?;
        in_range("etcd.timeout_ms", self.timeout_ms, TIMEOUT_MS)
    }
}

impl KubernetesConfig {
    fn validate(&self) -> Result<(), DiscoveryError> {
        require(is_host_name(&self.service), "kubernetes.service must be set to the name of a service")?;
        require(self.namespace.as_deref().is_none_or(is_host_name), "kubernetes.namespace must be a name")?;
        require(self.port != Some(0), "kubernetes.port must not be 0")?;
        require(
            self.port.is_none() || self.port_name.is_none(),
            "kubernetes.port and port_name exclude each other",
        )?;
        if let Some(url) = &self.api_server {
            require(
                ServerUrl::parse("kubernetes.api_server", url)?.tls,
                "kubernetes.api_server must be https",
            )?;
        }
        in_range("kubernetes.timeout_ms", self.timeout_ms, TIMEOUT_MS)
    }
}

fn require(holds: bool, rule: &str) -> Result<(), DiscoveryError> {
    if holds { Ok(()) } else { Err(DiscoveryError(format!("discovery.{rule}"))) }
}

fn in_range(setting: &str, value: u64, range: RangeInclusive<u64>) -> Result<(), DiscoveryError> {
    require(
        range.contains(&value),
        &format!("{setting} is {value}; use {} to {}", range.start(), range.end()),
    )
}
