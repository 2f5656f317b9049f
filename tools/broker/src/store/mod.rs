//! The state that brokers share: the tables, and the reads and writes with which clients are served.

pub(crate) mod access;
pub(crate) mod messages;
pub(crate) mod owed;
pub(crate) mod retained;
pub(crate) mod routes;
pub(crate) mod session_tables;
pub(crate) mod sessions;
pub(crate) mod tables;
