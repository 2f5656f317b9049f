//! Administration: the protocol between `store-admin` and a node, its client, the documents it reads, and backups.

mod advice;
pub(crate) mod auth;
pub(crate) mod backup;
pub(crate) mod client;
pub(crate) mod founding;
pub(crate) mod gateway;
pub(crate) mod handlers;
mod local;
pub mod monitoring;
pub mod protocol;
mod state;
#[cfg(test)]
mod tests;

pub(crate) use auth::serve::serve;
pub use client::admin_client::{AdminClient, Written};
pub(crate) use handlers::server::answer;
pub use protocol::cluster_status::{
    ClusterStatus, NodeRole, NodeState, NodeStatus, NotReadyStatus, RecoveryStatus,
};
pub use protocol::document::{
    CopyDigest, CopyState, CopyStatus, IndexSummary, TableInfo, TableSummary, TableVerdict, VerifyReport,
};
pub use protocol::error::{AdminError, AdminErrorKind};
pub(crate) use protocol::filter::RecordFilter;
#[doc(no_inline)]
pub use protocol::scans::ScanPlan;
pub use protocol::token_role::TokenRole;
pub(crate) use state::AdminState;
pub use tabularaft_engine::replica::held_views::HeldView;

pub use crate::membership::roster::status_advice::{AdvisedAction, NextStep, StatusWarning};
