//! The names that this node has registered, and the calls that it is answering.

use std::collections::{BTreeMap, HashMap};
use std::sync::atomic::AtomicU64;
use std::sync::{Arc, Weak};

use parking_lot::Mutex;
use tabularaft_engine::system::records::ServiceRecord;
use tabularaft_engine::write::Rejection;
use tokio::sync::watch;

use super::running_calls::RunningCalls;
use super::service::Service;

#[derive(Default)]
pub(crate) struct LocalServices {
    /// A service may hold registrations, whose drop takes this lock. So no entry is dropped under it.
    pub(super) names: Mutex<BTreeMap<String, LocalName>>,
    pub(crate) calls: RunningCalls,
    /// Counts the accepted connections.
    pub(super) connections: AtomicU64,
    /// The number of the newest connection of each link.
    links: Mutex<HashMap<u64, Weak<Mutex<u64>>>>,
}

/// A call ends when one of them is closed.
pub(super) type CallEnd = [watch::Receiver<()>; 2];

pub(super) struct LocalName {
    pub(super) record: ServiceRecord,
    pub(super) service: Option<Service>,
    /// The calls of the singleton that has registered it.
    pub(super) calls: Option<Arc<RunningCalls>>,
    /// Closed when the registration has ended.
    pub(super) rejection: watch::Receiver<Option<Rejection>>,
}

impl LocalName {
    pub(super) fn is_wanted(&self) -> bool {
        self.rejection.has_changed().is_ok()
    }
}

impl LocalServices {
    /// The service for one call, and what ends the call: its node, and its singleton.
    pub(super) fn begin_call(&self, name: &str, registration: u64) -> Option<(Service, CallEnd)> {
        let names = self.names.lock();
        let local =
            names.get(name).filter(|local| local.is_wanted() && local.record.registration == registration)?;
        Some((
            local.service.clone()?,
            [self.calls.begin(), local.calls.as_deref().unwrap_or(&self.calls).begin()],
        ))
    }

    pub(crate) fn is_of_singleton(&self, name: &str) -> bool {
        self.names.lock().get(name).is_some_and(|local| local.calls.is_some())
    }

    pub(super) fn has(&self, record: &ServiceRecord) -> bool {
        self.names
            .lock()
            .get(&record.name)
            .is_some_and(|local| local.is_wanted() && local.record.registration == record.registration)
    }

    /// Drops the service of a registration that has ended.
    pub(super) fn prune(&self, name: &str) {
        let mut names = self.names.lock();
        let _dropped_last =
            names.get(name).is_some_and(|local| !local.is_wanted()).then(|| names.remove(name));
        drop(names);
    }

    pub(super) fn link(&self, id: u64) -> Arc<Mutex<u64>> {
        let mut links = self.links.lock();
        links.retain(|_, link| link.strong_count() > 0);
        let link = links.get(&id).and_then(Weak::upgrade).unwrap_or_default();
        links.insert(id, Arc::downgrade(&link));
        link
    }

    /// Refuses all further calls.
    pub(crate) fn close(&self) {
        let _dropped_last = std::mem::take(&mut *self.names.lock());
    }
}
