//! Clients that use a test cluster while its nodes fail, and record what they were promised.

pub(crate) mod callers;
pub mod list_append;
pub mod workload;
