//! The requests about services, needs, locks and singletons, and their answers.

use std::time::Duration;

use serde::{Deserialize, Serialize};
use tabularaft_schema::NodeName;

use crate::coordination::locks::info::LockInfo;
use crate::coordination::needs::report::ComponentStatus;
use crate::coordination::services::provider::Provider;
use crate::coordination::services::service::ServiceInfo;
use crate::coordination::singletons::placement::SingletonInfo;
use crate::data::events::ClusterPosition;

/// The largest [`NameFilter::limit`].
pub const LISTING_ITEMS_MAX: u32 = 10_000;

/// A request about services, needs, locks or singletons. Unless it says otherwise, it is answered with the
/// [`CoordinationReply`] of the same name.
///
/// Persistent: add, never change or reuse.
// The simulation's operator matches every variant, so that it misses no new one.
#[cfg_attr(not(feature = "test-hooks"), non_exhaustive)]
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum CoordinationRequest {
    /// The providers of some names.
    Services(NameFilter),
    /// The providers of one name, each asked for its methods within this time.
    Service(String, Duration),
    /// A service is called with this timeout.
    Call(JsonCall, Duration),
    /// The table of services is created if there is none, for a watch of one name or of all.
    PrepareWatch(Option<String>),
    /// Some components.
    Needs(NameFilter),
    /// Some locks.
    Locks(NameFilter),
    /// One lock.
    Lock(String),
    /// A lock is taken from the holder of this token.
    BreakLock(String, u64),
    /// Some singletons.
    Singletons(NameFilter),
    /// One singleton.
    Singleton(String),
    /// A singleton is pinned to a node, or to none. An operation that ends after the hand-over.
    MoveSingleton(String, Option<NodeName>),
    /// The last run of a job is forgotten.
    ResetJob(String),
}

/// The answer to the [`CoordinationRequest`] of the same name.
///
/// Persistent: add, never change or reuse.
#[non_exhaustive]
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum CoordinationReply {
    /// By name and node.
    Services(Listing<Provider>),
    /// By node.
    Service(Vec<ProviderStatus>),
    /// The handler's reply or its error, as JSON text.
    Call(Result<String, String>),
    /// The table exists.
    PrepareWatch,
    /// The components, and what they lack.
    Needs(NeedsListing),
    /// By name.
    Locks(Listing<LockInfo>),
    /// `None`: it is free.
    Lock(Option<LockInfo>),
    /// Whether the token was that of the holder.
    BreakLock(bool),
    /// By name.
    Singletons(Listing<SingletonInfo>),
    /// Where it runs.
    Singleton(SingletonInfo),
    /// The schedule begins again.
    ResetJob,
}

/// Which names a listing has.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct NameFilter {
    /// Only names that begin with this.
    pub prefix: String,
    /// Only names after this one.
    pub after: Option<String>,
    /// No further name is added to this many items; 1 to [`LISTING_ITEMS_MAX`]. The items of one name stay together.
    pub limit: u32,
}

/// Items in the order of their names, from one view of the answering node.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Listing<T> {
    /// The position of the view. A watch from there has all later changes.
    pub position: ClusterPosition,
    /// The items.
    pub items: Vec<T>,
    /// If more names follow, the [`NameFilter::after`] that lists them.
    pub more_after: Option<String>,
}

/// A provider, with what its service says about itself.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ProviderStatus {
    /// The registration.
    pub provider: Provider,
    /// `None` for an offer without a service, and after an error.
    pub service: Option<ServiceInfo>,
    /// Why the service has not answered.
    pub error: Option<String>,
}

/// A call by a tool that does not have the types of the method.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct JsonCall {
    /// The name of the service.
    pub service: String,
    /// The member, or name in the answering node's address book, that gets the call. `None`: any provider.
    pub on: Option<String>,
    /// The name of the method.
    pub method: String,
    /// Its version. `None`: the newest.
    pub version: Option<u32>,
    /// The request, as JSON text.
    pub request: String,
    /// Whether it waits for a service that is not available.
    pub waits: bool,
}

/// The part of a [`NeedsReport`](crate::needs::NeedsReport) that concerns some components.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct NeedsListing {
    /// By name and node.
    pub components: Vec<ComponentStatus>,
    /// As [`Listing::more_after`].
    pub more_after: Option<String>,
    /// A line for each of their first 100 missing needs, and one that counts the rest.
    pub missing: Vec<String>,
    /// The stages of a cold start, with only these components.
    pub start_order: Vec<Vec<String>>,
    /// The cycles that one of them is in.
    pub cycles: Vec<Vec<String>>,
}

impl CoordinationRequest {
    pub(crate) fn may_repeat(&self) -> bool {
        !matches!(self, Self::Call(..) | Self::BreakLock(..) | Self::MoveSingleton(..) | Self::ResetJob(_))
    }
}
