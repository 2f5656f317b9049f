//! The clients of this node as other tasks see them. None of this is in the store.

pub(crate) mod arrivals;
pub(crate) mod client;
pub(crate) mod full_queues;
pub(crate) mod jobs;
pub(crate) mod mailbox;
pub(crate) mod own_changes;
pub(crate) mod pending_wills;
pub(crate) mod quota_breaches;
pub(crate) mod registry;
