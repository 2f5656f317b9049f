//! The names that this node has registered, and the calls that it is answering.

use std::collections::BTreeMap;
use std::sync::atomic::AtomicU64;
use std::sync::{Arc, Weak};
use std::time::Duration;

use tokio::sync::watch;

use super::service::Service;
use crate::mutex::Mutex;
use crate::runtime;
use crate::system_tables::records::ServiceRecord;
use crate::write::Rejection;

/// How long a drain waits for the calls in flight. It is less than the deadline of a shutdown hook.
const FINISH_TIMEOUT: Duration = Duration::from_secs(4);

#[derive(Default)]
pub(crate) struct LocalServices {
    /// A service may hold registrations, whose drop takes this lock. So no entry is dropped under it.
    pub(super) names: Mutex<BTreeMap<String, LocalName>>,
    /// Each call in flight has a receiver, and ends when the sender is dropped.
    calls: Mutex<watch::Sender<()>>,
    /// Counts the accepted connections.
    pub(super) connections: AtomicU64,
    /// The number of the newest connection of each link.
    links: Mutex<BTreeMap<u64, Weak<Mutex<u64>>>>,
}

pub(super) struct LocalName {
    pub(super) record: ServiceRecord,
    pub(super) service: Option<Service>,
    /// Whether the leader has granted the name.
    pub(super) is_granted: bool,
    /// Closed when the registration has ended.
    pub(super) rejection: watch::Receiver<Option<Rejection>>,
}

impl LocalName {
    pub(super) fn is_wanted(&self) -> bool {
        self.rejection.has_changed().is_ok()
    }
}

impl LocalServices {
    /// A caller that names the registration has seen its grant, perhaps before this node.
    pub(super) fn find(&self, name: &str, registration: Option<u64>) -> Option<Service> {
        let is_it = |local: &&LocalName| {
            local.is_wanted() && registration.map_or(local.is_granted, |id| id == local.record.registration)
        };
        self.names.lock().get(name).filter(is_it)?.service.clone()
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

    pub(super) fn begin_call(&self) -> watch::Receiver<()> {
        self.calls.lock().subscribe()
    }

    /// Waits for the calls that are in flight now, and ends those that take too long.
    pub(crate) fn finish_calls(&self) -> impl Future<Output = Result<(), String>> + use<> {
        let calls = std::mem::take(&mut *self.calls.lock());
        async move {
            if runtime::within(FINISH_TIMEOUT, calls.closed()).await.is_none() {
                tracing::warn!(
                    calls = calls.receiver_count(),
                    "calls have not finished in time, and are ended"
                );
            }
            Ok(())
        }
    }

    pub(crate) fn close(&self) {
        let _dropped_last = std::mem::take(&mut *self.names.lock());
        *self.calls.lock() = watch::Sender::default();
    }
}
