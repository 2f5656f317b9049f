//! From the settings to a strategy.

use std::sync::Arc;

use crate::config::{DiscoveryConfig, Strategy};
use crate::discovery::{Discovery, DiscoveryError, Lease};
use crate::lists::{CommandList, FileList, Seeds};

impl DiscoveryConfig {
    /// The chosen strategy, for one node; `None` for `manual` and `singleton`. This does no I/O.
    ///
    /// # Errors
    ///
    /// The settings are invalid, or the strategy needs a cargo feature that is off.
    pub fn open(&self) -> Result<Option<Arc<dyn Discovery>>, DiscoveryError> {
        self.validate()?;
        Ok(Some(match self.strategy {
            Strategy::Manual | Strategy::Singleton => return Ok(None),
            Strategy::Static => Arc::new(Seeds::new(&self.seeds)?),
            Strategy::File => Arc::new(FileList::new(self.file.path.clone())),
            Strategy::Command => Arc::new(CommandList(self.command.clone())),
            Strategy::Multicast => Arc::new(crate::multicast::Multicast::new(self.multicast.clone())),
            #[cfg(feature = "dns")]
            Strategy::Dns | Strategy::DnsSrv => {
                Arc::new(crate::dns::Dns::new(self.dns.clone(), self.strategy == Strategy::DnsSrv))
            }
            #[cfg(not(feature = "dns"))]
            Strategy::Dns | Strategy::DnsSrv => return Err(missing_feature("dns")),
            #[cfg(feature = "etcd")]
            Strategy::Etcd => Arc::new(crate::etcd::Etcd::new(&self.etcd)?),
            #[cfg(not(feature = "etcd"))]
            Strategy::Etcd => return Err(missing_feature("etcd")),
            #[cfg(feature = "kubernetes")]
            Strategy::Kubernetes => Arc::new(crate::kubernetes::Kubernetes(self.kubernetes.clone())),
            #[cfg(not(feature = "kubernetes"))]
            Strategy::Kubernetes => return Err(missing_feature("kubernetes")),
        }))
    }

    /// The lease in etcd, from the table `etcd`, whatever the strategy is. This does no I/O.
    ///
    /// # Errors
    ///
    /// The settings of `etcd` are invalid, or the cargo feature `etcd` is off.
    pub fn open_lease(&self) -> Result<Arc<dyn Lease>, DiscoveryError> {
        self.etcd.validate()?;
        #[cfg(feature = "etcd")]
        return Ok(Arc::new(crate::etcd::Client::new(&self.etcd)?));
        #[cfg(not(feature = "etcd"))]
        Err(missing_feature("etcd"))
    }
}

#[cfg(not(all(feature = "dns", feature = "etcd", feature = "kubernetes")))]
fn missing_feature(feature: &str) -> DiscoveryError {
    DiscoveryError(format!(
        "this program has no support for {feature}; build it with the cargo feature `{feature}`"
    ))
}
