//! The store's own tables: services, components, locks, their sessions, singletons and jobs.
//!
//! Each is created when it is first needed. Applications and `store-admin` read and watch them like any other table,
//! and cannot change them. Backups of all tables leave them out, and they do not count as local data at a join.

pub(crate) mod access;
pub(crate) mod changes;
pub(crate) mod limits;
pub(crate) mod owned;
mod registrar;
pub(crate) mod start;
pub(crate) mod watchers;
