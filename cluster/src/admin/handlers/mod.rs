//! How a node answers administrative requests. `server.rs` names the function for each request.

mod absent_records;
pub(crate) mod backups;
pub(crate) mod coordination;
pub(crate) mod indexes;
pub(crate) mod layouts;
pub(crate) mod listings;

pub(crate) mod members;
pub(crate) mod operations;
pub(crate) mod records;
pub(crate) mod response;
mod restore_room;
mod restores;
pub(crate) mod scans;
pub(crate) mod server;
mod slices;
pub(crate) mod status;
pub(crate) mod table_changes;

mod unversioned_puts;
pub(crate) mod verify;
pub(crate) mod watch;
pub(crate) mod watch_elsewhere;
