//! How a message finds the connections that want it, on this node and on others.

pub(crate) mod backlog;
#[cfg(test)]
mod backlog_tests;
pub(crate) mod broadcasts;
mod call_size;
pub(crate) mod forwarder;
pub(crate) mod inbox;
pub(crate) mod incoming;
pub(crate) mod order;
pub(crate) mod registration;
pub(crate) mod route_writer;
pub(crate) mod router;
pub(crate) mod service;
pub(crate) mod subscribers;
