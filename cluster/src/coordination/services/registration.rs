//! Registering a name.

use std::sync::Arc;

use tabularaft_engine::base::runtime;
use tabularaft_engine::error::ReadError;
use tabularaft_engine::system::records::{Metadata, ServiceRecord};

use super::local::{LocalName, LocalServices};
use super::running_calls::RunningCalls;
use super::service::Service;
use crate::coordination::error::RegisterError;
use crate::coordination::registry::access::store_view;
use crate::coordination::registry::limits::{check_metadata, check_name};
use crate::coordination::registry::owned::OwnedRecord;
use crate::coordination::registry::start::{own, use_system_tables};
use crate::node::handle::Node;
use crate::node::shared::NodeShared;

/// A name of 1 to 255 bytes to register, with its metadata. A `&str` is a unique name.
#[derive(Debug, Clone)]
#[must_use]
pub struct Offer {
    pub(crate) name: String,
    pub(crate) unique: bool,
    pub(crate) metadata: Metadata,

    /// The token and the calls of the singleton that registers it.
    pub(crate) singleton: Option<(u64, Arc<RunningCalls>)>,
}

impl Offer {
    /// A name that one node has at a time. A node that dies keeps it until it restarts or `owner_grace_ms` has passed; a
    /// [singleton](Node::singleton) moves sooner, and by itself.
    pub fn unique(name: impl Into<String>) -> Self {
        Self { unique: true, ..Self::group(name) }
    }

    /// A name that each node may register once.
    pub fn group(name: impl Into<String>) -> Self {
        Self { name: name.into(), unique: false, metadata: Metadata::new(), singleton: None }
    }

    /// Adds an entry to its [`Metadata`].
    pub fn with(mut self, key: impl Into<String>, value: impl Into<String>) -> Self {
        self.metadata.insert(key.into(), value.into());
        self
    }
}

impl From<&str> for Offer {
    fn from(name: &str) -> Self {
        Self::unique(name)
    }
}

/// A name that this node has. When the last handle on it is dropped, new calls are refused at once, and the name is
/// unregistered in the background.
///
/// The node registers the name again if the leader has purged it, and in each new incarnation or cluster.
#[must_use = "dropping the registration unregisters the name; `keep` prevents that"]
pub struct Registration {
    record: OwnedRecord,
    /// Dropped after the record.
    local: LocalEntry,
}

struct LocalEntry {
    services: Arc<LocalServices>,
    name: String,
}

impl Drop for LocalEntry {
    fn drop(&mut self) {
        self.services.prune(&self.name);
    }
}

impl Registration {
    /// The name stays until [`Node::unregister`], or until the node stops.
    pub fn keep(self) {
        self.record.keep();
    }

    /// Waits until the node no longer has the name. [`RegisterError::NameTaken`]: another node took it while this one was
    /// away. `None`: it was unregistered, or the node has stopped. A node that was removed answers no calls, and learns
    /// whether it has lost the name when it joins again.
    ///
    /// # Cancel safety
    ///
    /// Safe: dropping the future changes nothing.
    pub async fn lost(&self) -> Option<RegisterError> {
        self.record.rejection.clone().wait_for(Option::is_some).await.ok()?.clone().map(Into::into)
    }
}

impl std::fmt::Debug for Registration {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_tuple("Registration").field(&self.local.name).finish()
    }
}

/// # Providing services
impl Node {
    /// Registers a name at the leader, and answers calls to it. Doing so again with the same service replaces the metadata,
    /// and returns another handle on the same registration.
    ///
    /// # Errors
    ///
    /// See [`RegisterError`]. The service has received no call if the name is taken.
    ///
    /// # Durability
    ///
    /// The name is an owned record in a ram table: it ends with the process.
    ///
    /// # Cancel safety
    ///
    /// Safe: a name that was granted meanwhile is unregistered again.
    ///
    /// ```
    /// # tokio::runtime::Runtime::new().unwrap().block_on(async {
    /// # let node = tabularaft::Node::builder("n1@localhost").diskless().listen("127.0.0.1:0").start().await?;
    /// use tabularaft::services::{Method, Service};
    ///
    /// const GREET: Method<String, String> = Method::new("greet");
    ///
    /// let greeter = Service::builder().on(GREET, async |name, _| Ok(format!("Hello, {name}"))).build();
    /// let _registration = node.serve("greeter", greeter).await?;
    /// assert_eq!(node.proxy("greeter").call(GREET, &"Ann".into()).await?, "Hello, Ann");
    /// # node.shutdown().await; Ok::<(), tabularaft::Error>(()) }).unwrap();
    /// ```
    pub async fn serve(
        &self,
        name: impl Into<Offer>,
        service: Service,
    ) -> Result<Registration, RegisterError> {
        service.check().map_err(RegisterError::Invalid)?;
        register(&self.inner, name.into(), Some(service)).await
    }

    /// As [`Node::serve`], for something that is not called through the store, such as a port of the application.
    ///
    /// # Errors
    ///
    /// As [`Node::serve`].
    ///
    /// # Cancel safety
    ///
    /// As [`Node::serve`].
    pub async fn offer(&self, offer: Offer) -> Result<Registration, RegisterError> {
        register(&self.inner, offer, None).await
    }

    /// Ends this node's registration of a name, and waits until the name is free. It is no error if the node does not have it.
    ///
    /// # Errors
    ///
    /// [`RegisterError::NoQuorum`]: the service has stopped, and the name becomes free later.
    ///
    /// # Cancel safety
    ///
    /// Once polled, it completes in the background.
    pub async fn unregister(&self, name: &str) -> Result<(), RegisterError> {
        check_name("service", name).map_err(RegisterError::Invalid)?;
        if self.inner.coordination.is_closed() {
            return Err(RegisterError::Stopped);
        }
        use_system_tables(&self.inner);
        let deleted = withdraw_name(&self.inner, name);
        runtime::within(self.inner.config.write_timeout(), deleted)
            .await
            .ok_or(RegisterError::NoQuorum)?
            .map_err(|_| RegisterError::Stopped)
    }
}

/// The receiver resolves once the name is free.
pub(crate) fn withdraw_name(node: &NodeShared, name: &str) -> tokio::sync::oneshot::Receiver<()> {
    let deleted = node.coordination.owned.remove::<ServiceRecord>((name, &node.name));
    node.coordination.services.prune(name);
    deleted
}

async fn register(
    node: &Arc<NodeShared>,
    offer: Offer,
    service: Option<Service>,
) -> Result<Registration, RegisterError> {
    if matches!(store_view(node), Err(ReadError::NotMember { .. })) {
        return Err(RegisterError::NotMember);
    }
    let mut registration = begin(node, offer, service.as_ref())?;
    registration.record.written(node.config.write_timeout()).await?;
    Ok(registration)
}

fn begin(
    node: &Arc<NodeShared>,
    Offer { name, unique, metadata, singleton }: Offer,
    service: Option<&Service>,
) -> Result<Registration, RegisterError> {
    check_name("service", &name)
        .and_then(|()| check_metadata(&name, &metadata))
        .map_err(RegisterError::Invalid)?;
    let identity = |service: Option<&Service>| service.map(|service| Arc::as_ptr(&service.mailbox));
    let mut names = node.coordination.services.names.lock();
    let (token, calls) = singleton.unzip();
    let (registration, since_unix_ms) = match names.get(&name).filter(|local| local.is_wanted()) {
        None => (runtime::random_id(), runtime::unix_ms()),
        Some(local)
            if identity(local.service.as_ref()) == identity(service) && local.record.unique == unique =>
        {
            (local.record.registration, local.record.since_unix_ms)
        }
        Some(local) => {
            return Err(RegisterError::NameTaken {
                name,
                holder: node.name.clone(),
                since_unix_ms: local.record.since_unix_ms,
            });
        }
    };
    let mut record =
        ServiceRecord::new(name.clone(), node.name.clone(), registration, since_unix_ms, metadata);
    record.unique = unique;
    record.callable = service.is_some();
    record.token = token;

    let owned = own(node, &record)?;
    let _dropped_last = names.insert(
        name.clone(),
        LocalName { record, service: service.cloned(), calls, rejection: owned.rejection.clone() },
    );
    drop(names);
    Ok(Registration {
        record: owned,
        local: LocalEntry { services: Arc::clone(&node.coordination.services), name },
    })
}
