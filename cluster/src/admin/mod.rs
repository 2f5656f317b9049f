//! Administration: the protocol between `store-admin` and a node, its client, the documents it reads, and backups. It
//! imports from `coordination` and the layers below it.

mod auth;
pub(crate) mod backup;
mod backups;
mod client;
mod client_access;
mod client_coordination;
mod client_indexes;
mod client_layouts;
mod client_members;
mod client_tables;
mod client_watch;
mod control_request;
mod coordination;
mod coordination_request;
mod document;
mod error;
mod filter;
pub(crate) mod former_names;
#[doc(hidden)]
pub mod gateway;
mod indexes;
mod layout_request;
mod layouts;
mod link;
mod listings;
mod local;
mod members;
mod message;
pub mod monitoring;
pub(crate) mod operation_status;
mod operations;
pub mod protocol;
mod records;
mod response;
mod scans;
mod server;
mod state;
mod status;
mod table_changes;
mod table_ref;
#[cfg(test)]
mod tests;
mod token_request;
mod verify;
mod watch;
pub(crate) mod watch_request;

pub use crate::engine::replica::held_views::HeldView;
pub use crate::membership::roster::status_details::{NodeDetails, StatusDetails};
pub use auth::caller::TokenRole;
pub use client::{AdminClient, Written};
pub(crate) use client_layouts::is_unknown_request;
pub use document::{
    ClusterStatus, CopyDigest, CopyState, CopyStatus, IndexSummary, NodeRole, NodeState, NodeStatus,
    NotReadyStatus, RecoveryStatus, TableInfo, TableSummary, TableVerdict, VerifyReport,
};
pub use error::{AdminError, AdminErrorKind};
pub(crate) use filter::RecordFilter;
pub use scans::ScanPlan;

pub(crate) use auth::audit::serve;
pub(crate) use server::answer;
pub(crate) use state::AdminState;
