//! Converts the reply to a request into the type that the caller expects.

use serde::de::DeserializeOwned;
use tabularaft_schema::{RecordShape, TableId};
use tabularaft_store::ContentDigest;

use super::admin_client::{AdminClient, Written};
use crate::admin::protocol::coordination_request::{Listing, NeedsListing, ProviderStatus};
use crate::admin::protocol::document::{IndexSummary, TableInfo, TableSummary};
use crate::admin::protocol::error::reshaped;
use crate::admin::protocol::watch_request::WatchPage;
use crate::admin::protocol::{
    AdminReply, AdminRequest, CoordinationReply, OperationId, OperationStatus, Page, PartialCount, ScanPlan,
    Slice, TableLayout, TokenInfo,
};
use crate::admin::{AdminError, ClusterStatus};
use crate::coordination::locks::info::LockInfo;
use crate::coordination::services::provider::Provider;
use crate::coordination::singletons::placement::SingletonInfo;
use crate::data::ddl::versions::MemberVersions;
use crate::data::member_view::snapshot::Membership;
use crate::membership::failure_detector::reachability::Reachability;
use crate::membership::formation::DiscoveryStatus;

impl AdminClient {
    pub(crate) async fn ask_for<T: FromReply>(&self, request: &AdminRequest) -> Result<T, AdminError> {
        match self.ask(request).await? {
            AdminReply::Reshaped(table) => Err(AdminError::not_ready(reshaped(&table))),
            reply => T::from_reply(reply).map_err(|_| self.unexpected()),
        }
    }

    /// For a reply in JSON.
    pub(crate) async fn ask_for_json<T: DeserializeOwned>(
        &self,
        request: &AdminRequest,
    ) -> Result<T, AdminError> {
        let JsonText(json) = self.ask_for(request).await?;
        serde_json::from_str(&json).map_err(|_| self.unexpected())
    }
}

/// The content of one kind of reply.
pub(crate) trait FromReply: Sized {
    /// The error is the reply, if it is of another kind.
    fn from_reply(reply: AdminReply) -> Result<Self, Box<AdminReply>>;
}

struct JsonText(String);

macro_rules! replies {
    ($($pattern:pat => $value:expr, $content:ty;)*) => {$(
        impl FromReply for $content {
            fn from_reply(reply: AdminReply) -> Result<Self, Box<AdminReply>> {
                match reply {
                    $pattern => Ok($value),
                    other => Err(Box::new(other)),
                }
            }
        }
    )*};
}

replies! {
    AdminReply::Json(text) => JsonText(text), JsonText;
    AdminReply::TableCreated { id, new } => (id, new), (TableId, bool);
    AdminReply::Written { records, log_index } => Written { records, log_index }, Written;
    AdminReply::Started(operation) => operation, OperationId;
    AdminReply::Progress(status) => status, OperationStatus;
    AdminReply::ContentDigest(digest) => digest, ContentDigest;
    AdminReply::Layout(layout) => layout, TableLayout;
    AdminReply::Versions(members) => members, Vec<MemberVersions>;
    AdminReply::Status(status) => *status, ClusterStatus;
    AdminReply::Tokens(tokens) => tokens, Vec<TokenInfo>;
    AdminReply::Page(page) => page, Page;
    AdminReply::Counted(count) => count, PartialCount;
    AdminReply::Slice(slice) => slice, Slice;
    AdminReply::Indexes(indexes) => indexes, Vec<IndexSummary>;
    AdminReply::Plan(plan) => plan, ScanPlan;
    AdminReply::Membership(membership) => membership, Membership;
    AdminReply::Reachability(reachability) => reachability, Reachability;
    AdminReply::DiscoveryStatus(status) => status, DiscoveryStatus;
    AdminReply::Tables(tables) => tables, Vec<TableSummary>;
    AdminReply::Table(info) => info, TableInfo;
    AdminReply::FormerShapes(shapes) => shapes, Vec<RecordShape>;
    AdminReply::Watched(page) => page, WatchPage;
    AdminReply::Coordination(CoordinationReply::Services(listing)) => listing, Listing<Provider>;
    AdminReply::Coordination(CoordinationReply::Service(providers)) => providers, Vec<ProviderStatus>;
    AdminReply::Coordination(CoordinationReply::Needs(listing)) => listing, NeedsListing;
    AdminReply::Coordination(CoordinationReply::Locks(listing)) => listing, Listing<LockInfo>;
    AdminReply::Coordination(CoordinationReply::Lock(lock)) => lock, Option<LockInfo>;
    AdminReply::Coordination(CoordinationReply::BreakLock(broken)) => broken, bool;
    AdminReply::Coordination(CoordinationReply::Singletons(listing)) => listing, Listing<SingletonInfo>;
    AdminReply::Coordination(CoordinationReply::Singleton(singleton)) => singleton, SingletonInfo;
    AdminReply::Coordination(reply) => reply, CoordinationReply;
}
