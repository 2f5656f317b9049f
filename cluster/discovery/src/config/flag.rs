//! The flag `--discovery KIND[:ARG]`.

use std::net::SocketAddrV4;

use serde::Deserialize as _;
use serde::de::value::{Error, StrDeserializer};

use super::strategy::Strategy;
use super::table::DiscoveryConfig;
use crate::address::excerpt;
use crate::discovery::DiscoveryError;

impl DiscoveryConfig {
    /// Sets the strategy and its main setting from `KIND[:ARG]`. Settings that the flag does not give are kept.
    ///
    /// The forms are `manual`, `singleton`, `static:HOST:PORT[,HOST:PORT]`, `multicast[:GROUP:PORT]`,
    /// `dns:NAME[:PORT]`, `dns-srv:NAME`, `etcd:URL[,URL]`, `kubernetes:[NAMESPACE/]SERVICE`, `file:PATH` and
    /// `command:SHELL LINE`.
    ///
    /// # Errors
    ///
    /// The flag has none of these forms. Nothing is changed then. [`Self::validate`] checks the values.
    pub fn set_strategy(&mut self, flag: &str) -> Result<(), DiscoveryError> {
        let (kind, argument) = flag.split_once(':').map_or((flag, None), |(kind, rest)| (kind, Some(rest)));
        let kind = excerpt(kind);
        let strategy = Strategy::deserialize(StrDeserializer::<Error>::new(&kind))
            .map_err(|error| DiscoveryError(format!("discovery strategy: {error}")))?;
        if let Some(argument) = argument {
            self.set_argument(strategy, argument).map_err(|expected| {
                DiscoveryError(format!("discovery `{kind}` takes {expected}, not `{}`", excerpt(argument)))
            })?;
        }
        self.strategy = strategy;
        Ok(())
    }

    fn set_argument(&mut self, strategy: Strategy, argument: &str) -> Result<(), &'static str> {
        let list = || argument.split(',').map(|item| item.trim().to_owned()).collect();
        match strategy {
            Strategy::Manual | Strategy::Singleton => return Err("no argument"),
            Strategy::Static => self.seeds = list(),
            Strategy::Multicast => {
                let group: SocketAddrV4 = argument.parse().map_err(|_| "GROUP:PORT")?;
                (self.multicast.group, self.multicast.port) = (*group.ip(), group.port());
            }
            Strategy::Dns => match argument.split_once(':') {
                Some((name, port)) => {
                    self.dns.port = Some(port.parse().map_err(|_| "NAME[:PORT]")?);
                    self.dns.name = name.to_owned();
                }
                None => self.dns.name = argument.to_owned(),
            },
            Strategy::DnsSrv => self.dns.name = argument.to_owned(),
            Strategy::Etcd => self.etcd.endpoints = list(),
            Strategy::Kubernetes => match argument.split_once('/') {
                Some((namespace, service)) => {
                    self.kubernetes.namespace = Some(namespace.to_owned());
                    self.kubernetes.service = service.to_owned();
                }
                None => self.kubernetes.service = argument.to_owned(),
            },
            Strategy::File => self.file.path = argument.into(),
            Strategy::Command => self.command.line = argument.to_owned(),
        }
        Ok(())
    }
}
