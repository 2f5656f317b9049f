//! The client's requests about services, needs, locks and singletons.

use serde_json::Value;
use tabularaft_schema::NodeName;

use super::admin_client::AdminClient;
use super::replies::FromReply;
use crate::admin::protocol::AdminRequest;
use crate::admin::protocol::coordination_request::{
    CoordinationReply as Reply, CoordinationRequest as Ask, JsonCall, Listing, NameFilter, NeedsListing,
    ProviderStatus,
};
use crate::admin::protocol::error::AdminError;
use crate::coordination::locks::info::LockInfo;
use crate::coordination::services::provider::Provider;
use crate::coordination::singletons::placement::SingletonInfo;

impl AdminClient {
    /// The providers of services and offers, as far as the node has applied the log.
    ///
    /// # Cancel safety
    ///
    /// Safe: dropping the future changes nothing.
    pub async fn services(&self, filter: NameFilter) -> Result<Listing<Provider>, AdminError> {
        self.coordinate(Ask::Services(filter)).await
    }

    /// The providers of one name, with their methods and their load.
    ///
    /// # Cancel safety
    ///
    /// Safe: dropping the future changes nothing.
    pub async fn service(&self, name: &str) -> Result<Vec<ProviderStatus>, AdminError> {
        self.coordinate(Ask::Service(name.into(), self.timeout / 4)).await
    }

    /// Has the node call a service, at most once. Returns the handler's reply or its error. The call has nine tenths of
    /// the client's timeout, so that the node's error arrives.
    ///
    /// # Errors
    ///
    /// After [`Unknown`](crate::admin::AdminErrorKind::Unknown) and [`Internal`](crate::admin::AdminErrorKind::Internal) the call may
    /// have run. After any other kind it has not.
    ///
    /// # Cancel safety
    ///
    /// If the future is dropped the node may carry the request out all the same.
    pub async fn call(&self, call: JsonCall) -> Result<Result<Value, Value>, AdminError> {
        match self.coordinate(Ask::Call(call, self.timeout / 10 * 9)).await? {
            Reply::Call(Ok(reply)) => parsed(&reply).map(Ok),
            Reply::Call(Err(error)) => parsed(&error).map(Err),
            _ => Err(self.unexpected()),
        }
    }

    /// Checks the name, and creates the table of services if there is none. Then it can be [watched](Self::watch).
    ///
    /// # Cancel safety
    ///
    /// Safe: at most the table is created.
    pub async fn prepare_service_watch(&self, name: Option<&str>) -> Result<(), AdminError> {
        match self.coordinate(Ask::PrepareWatch(name.map(Into::into))).await? {
            Reply::PrepareWatch => Ok(()),
            _ => Err(self.unexpected()),
        }
    }

    /// The components, with their offers and needs.
    ///
    /// # Cancel safety
    ///
    /// Safe: dropping the future changes nothing.
    pub async fn needs(&self, filter: NameFilter) -> Result<NeedsListing, AdminError> {
        self.coordinate(Ask::Needs(filter)).await
    }

    /// The locks that are held, including those of singletons.
    ///
    /// # Cancel safety
    ///
    /// Safe: dropping the future changes nothing.
    pub async fn locks(&self, filter: NameFilter) -> Result<Listing<LockInfo>, AdminError> {
        self.coordinate(Ask::Locks(filter)).await
    }

    /// Who holds a lock and who waits; `None` if it is free.
    ///
    /// # Cancel safety
    ///
    /// Safe: dropping the future changes nothing.
    pub async fn lock(&self, name: &str) -> Result<Option<LockInfo>, AdminError> {
        self.coordinate(Ask::Lock(name.into())).await
    }

    /// As [`Lock::revoke`](crate::locks::Lock::revoke).
    ///
    /// # Cancel safety
    ///
    /// If the future is dropped the node may carry the request out all the same.
    pub async fn break_lock(&self, name: &str, token: u64) -> Result<bool, AdminError> {
        self.coordinate(Ask::BreakLock(name.into(), token)).await
    }

    /// The singletons and jobs that have a candidate.
    ///
    /// # Cancel safety
    ///
    /// Safe: dropping the future changes nothing.
    pub async fn singletons(&self, filter: NameFilter) -> Result<Listing<SingletonInfo>, AdminError> {
        self.coordinate(Ask::Singletons(filter)).await
    }

    /// One singleton. If no node has its task, it has no candidates.
    ///
    /// # Cancel safety
    ///
    /// Safe: dropping the future changes nothing.
    pub async fn singleton(&self, name: &str) -> Result<SingletonInfo, AdminError> {
        self.coordinate(Ask::Singleton(name.into())).await
    }

    /// As [`Node::move_singleton`](crate::Node::move_singleton), and waits until the new node holds the singleton's lock.
    ///
    /// # Errors
    ///
    /// [`Unknown`](crate::admin::AdminErrorKind::Unknown) if that takes more than two leases and a write timeout.
    ///
    /// # Cancel safety
    ///
    /// If the future is dropped after the request has reached the node, the node completes the operation.
    pub async fn move_singleton(&self, name: &str, to: Option<&NodeName>) -> Result<(), AdminError> {
        let request = AdminRequest::Coordination(Ask::MoveSingleton(name.into(), to.cloned()));
        self.operate(&request, |_| {}).await.map(drop)
    }

    /// As [`Node::reset_job`](crate::Node::reset_job).
    ///
    /// # Errors
    ///
    /// [`NotFound`](crate::admin::AdminErrorKind::NotFound) if no run of such a job is recorded.
    ///
    /// # Cancel safety
    ///
    /// If the future is dropped, the job may or may not be reset.
    pub async fn reset_job(&self, name: &str) -> Result<(), AdminError> {
        match self.coordinate(Ask::ResetJob(name.into())).await? {
            Reply::ResetJob => Ok(()),
            _ => Err(self.unexpected()),
        }
    }

    async fn coordinate<T: FromReply>(&self, request: Ask) -> Result<T, AdminError> {
        self.ask_for(&AdminRequest::Coordination(request)).await
    }
}

fn parsed(result: &str) -> Result<Value, AdminError> {
    serde_json::from_str(result)
        .map_err(|error| AdminError::unknown(format!("the call ran, and its result cannot be read: {error}")))
}
