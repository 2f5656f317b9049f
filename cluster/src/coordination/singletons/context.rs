//! What the task of a singleton is given.

use std::sync::Arc;

use tabularaft_engine::base::debug::impl_debug;
use tabularaft_engine::system::lock_token::FencingToken;
use tokio::sync::watch;

use crate::coordination::error::RegisterError;
use crate::coordination::services::registration::{Offer, Registration};
use crate::coordination::services::running_calls::RunningCalls;
use crate::coordination::services::service::Service;
use crate::node::handle::Node;

/// What the task of a singleton is given each time it starts.
#[derive(Clone)]
pub struct SingletonContext {
    pub(super) node: Node,
    pub(super) name: String,
    pub(super) token: FencingToken,
    pub(super) calls: Arc<RunningCalls>,
    /// A job holds it during each run.
    pub(super) run: Arc<tokio::sync::Mutex<()>>,
    pub(super) stopping: watch::Receiver<bool>,
}

impl_debug!(SingletonContext, name);

impl SingletonContext {
    /// The node on which it runs.
    pub fn node(&self) -> &Node {
        &self.node
    }

    /// The token for its writes. No two instances have a valid one at once.
    pub fn token(&self) -> &FencingToken {
        &self.token
    }

    /// Waits until the task should return, so that another node can take over. It has `lock_lease_ms` for that.
    ///
    /// # Cancel safety
    ///
    /// Safe: dropping the future changes nothing.
    pub async fn stopping(&self) {
        let _ = self.stopping.clone().wait_for(|stopping| *stopping).await;
    }

    /// Serves calls under the singleton's name, which it takes from the instance before. [`Node::proxy`] reaches it from any
    /// node. The service ends with the task: at a hand-over its calls get 4 s to finish under the token.
    ///
    /// # Errors
    ///
    /// As [`Node::serve`].
    ///
    /// # Cancel safety
    ///
    /// As [`Node::serve`].
    pub async fn serve(&self, service: Service) -> Result<(), RegisterError> {
        let singleton = Some((self.token.number(), Arc::clone(&self.calls)));
        self.node
            .serve(Offer { singleton, ..Offer::unique(&self.name) }, service)
            .await
            .map(Registration::keep)
    }
}
