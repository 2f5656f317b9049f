//! Where proxies come from: a node, or a client that is no member.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use futures::future::join_all;
use serde::Serialize;
use serde::de::DeserializeOwned;
use tabularaft_engine::base::debug::impl_debug;
use tabularaft_engine::error::ReadError;
use tabularaft_engine::transport::{Secret, SharedSecret, TransportConfig};
use tabularaft_schema::__private::LeanCollect;

use super::book::AddressBook;
use super::connections::{PeerInfo, ServiceConnections};
use super::proxy::Proxy;
use super::route::{Origin, Target};
use crate::coordination::error::CallError;
use crate::coordination::services::method::Method;
use crate::data::member_view::snapshot::MemberInfo;
use crate::node::handle::Node;

/// Calls services from outside a cluster, with its secret and an address book. Clones share both, and the connections.
///
/// ```
/// # tokio::runtime::Runtime::new().unwrap().block_on(async {
/// # let node = tabularaft::Node::builder("n1@localhost").diskless().listen("127.0.0.1:0").start().await?;
/// # let _registration = node.serve("db", tabularaft::services::Service::builder().build()).await?;
/// let client = tabularaft::calls::Client::new(None);
/// client.address_book().set("main", node.listen_address())?;
/// assert_eq!(client.proxy("main", "db").describe().await?.running, 0);
/// # node.shutdown().await; Ok::<(), tabularaft::Error>(()) }).unwrap();
/// ```
#[derive(Clone)]
pub struct Client(Origin);

impl_debug!(Client);

impl Client {
    /// A client with an empty book. Without a secret it reaches only loopback addresses.
    pub fn new(secret: Option<Secret>) -> Self {
        let config = TransportConfig { secret: SharedSecret::new(secret), ..TransportConfig::default() };
        Self(Origin { node: None, connections: Arc::new(ServiceConnections::new(None, config)) })
    }

    /// A proxy for the service on the node that the book has under this name.
    pub fn proxy(&self, node: &str, service: &str) -> Proxy {
        Proxy::new(self.0.clone(), Target::at(node, service))
    }

    /// Its names of nodes.
    pub fn address_book(&self) -> &AddressBook {
        &self.0.connections.book
    }

    /// As [`Node::peers`].
    pub fn peers(&self) -> Vec<PeerInfo> {
        self.0.connections.peers()
    }
}

/// The nodes for [`Node::call_many`].
#[derive(Debug, Clone, Copy)]
#[non_exhaustive]
pub enum Recipients<'a> {
    /// All that have registered the service, including those that drain or are down.
    Group,
    /// These members, or names in the address book.
    Nodes(&'a [&'a str]),
    /// All members that have one of these roles.
    Roles(&'a [&'a str]),
}

/// # Calling services
impl Node {
    /// A proxy for a service: see [`Target`]. Nothing is looked up or connected before its first call.
    pub fn proxy(&self, target: impl Into<Target>) -> Proxy {
        let connections = Arc::clone(&self.inner.coordination.connections);
        Proxy::new(Origin { node: Some(Arc::clone(&self.inner)), connections }, target.into())
    }

    /// Calls a service on several nodes concurrently, without waiting for any that is absent. Returns one
    /// result for each node.
    ///
    /// # Errors
    ///
    /// If the recipients cannot be read, as while the node restarts. Nothing was sent then.
    ///
    /// # Cancel safety
    ///
    /// As [`Proxy::call`], for each node.
    pub async fn call_many<Q: Serialize, R: DeserializeOwned, E: DeserializeOwned>(
        &self,
        recipients: Recipients<'_>,
        service: &str,
        method: Method<Q, R, E>,
        request: &Q,
        timeout: Duration,
    ) -> Result<BTreeMap<String, Result<R, CallError<E>>>, ReadError> {
        let calls = self.targets(recipients, service)?.into_iter().map(|(node, target)| async move {
            (node, self.proxy(target).fail_fast().timeout(timeout).call(method, request).await)
        });
        Ok(join_all(calls).await.into_iter().collect())
    }

    fn targets(
        &self,
        recipients: Recipients<'_>,
        service: &str,
    ) -> Result<BTreeMap<String, Target>, ReadError> {
        let at = |node: &str| (node.to_owned(), Target::at(node, service));
        Ok(match recipients {
            Recipients::Group => self
                .providers(service)?
                .iter()
                .map(|provider| (provider.node.to_string(), provider.into()))
                .lean_collect(),
            Recipients::Nodes(nodes) => nodes.iter().copied().map(at).lean_collect(),
            Recipients::Roles(roles) => {
                let has_role = |member: &&MemberInfo| roles.iter().any(|role| member.roles.contains(*role));
                self.membership()?
                    .members
                    .iter()
                    .filter(has_role)
                    .map(|member| at(member.name.as_str()))
                    .lean_collect()
            }
        })
    }

    /// This node's address book, which names nodes in addition to the cluster's members. It is empty at the
    /// start.
    pub fn address_book(&self) -> &AddressBook {
        &self.inner.coordination.connections.book
    }

    /// The addresses that this node has called, with their counters.
    pub fn peers(&self) -> Vec<PeerInfo> {
        self.inner.coordination.connections.peers()
    }
}
