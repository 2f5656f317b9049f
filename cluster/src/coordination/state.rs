//! What a node keeps for its services, locks and singletons. It outlives the incarnations.

use std::sync::{Arc, Once};
use std::time::Duration;

use futures::FutureExt;
use parking_lot::Mutex;
use tabularaft_engine::base::runtime;
use tabularaft_engine::base::runtimes::Tasks;
use tabularaft_engine::config::node::NodeConfig;
use tabularaft_engine::transport::TransportConfig;
use tabularaft_schema::NodeName;

use crate::coordination::calls::connections::ServiceConnections;
use crate::coordination::locks::session::LockSession;
use crate::coordination::registry::owned::OwnedRecords;
use crate::coordination::registry::watchers::{Topic, Watchers};
use crate::coordination::services::local::LocalServices;
use crate::coordination::singletons::local::LocalSingletons;
use crate::node::shutdown_hooks::{ShutdownHook, ShutdownPhase};

pub(crate) struct Coordination {
    pub(crate) owned: Arc<OwnedRecords>,
    pub(crate) services: Arc<LocalServices>,
    pub(crate) connections: Arc<ServiceConnections>,
    pub(crate) session: Mutex<Option<Arc<LockSession>>>,
    pub(crate) singletons: Arc<LocalSingletons>,
    pub(crate) watchers: Watchers,
    pub(crate) started: Once,
    pub(crate) session_started: Once,
    /// They run until the node stops.
    pub(crate) tasks: Tasks,
}

impl Coordination {
    pub(crate) fn new(name: &NodeName, config: &NodeConfig, transport: &TransportConfig) -> Self {
        Self {
            owned: Arc::new(OwnedRecords::new(config.registrations_max as usize)),
            services: Arc::default(),
            connections: Arc::new(ServiceConnections::new(Some(name.clone()), transport.clone())),
            session: Mutex::default(),
            singletons: Arc::default(),
            watchers: Watchers::default(),
            started: Once::new(),
            session_started: Once::new(),
            tasks: Tasks::new(&transport.runtimes),
        }
    }

    /// The node's own part of a drain.
    pub(crate) fn shutdown_hooks(&self, config: &NodeConfig) -> [ShutdownHook; 2] {
        let (services, singletons) = (Arc::clone(&self.services), Arc::clone(&self.singletons));
        let calls = ShutdownHook::new("tabularaft_calls", ShutdownPhase::FinishWork, move |_| {
            services.calls.finish().map(Ok)
        });
        let tasks = ShutdownHook::new("tabularaft_singletons", ShutdownPhase::HandOver, move |_| {
            singletons.stopped()
        });
        [calls, tasks.timeout(runtime::ms(config.lease_ms()) + Duration::from_secs(2))]
    }

    pub(crate) fn is_closed(&self) -> bool {
        self.tasks.have_ended()
    }

    pub(crate) fn wake_all(&self) {
        self.watchers.wake(Topic::All);
    }

    /// Ends all calls, tasks and registrations.
    pub(crate) async fn close(&self) {
        self.services.close();
        self.services.calls.finish().await;
        self.tasks.end().await;
        self.owned.clear();

        self.wake_all();
    }
}
