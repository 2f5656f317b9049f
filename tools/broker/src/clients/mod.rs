//! The clients of this node as other tasks see them. None of this is in the store.

pub(crate) mod client;
pub(crate) mod mailbox;
pub(crate) mod registry;
