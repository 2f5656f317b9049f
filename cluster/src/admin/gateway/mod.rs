//! What `tabularaft-http` and `store-admin` need of a node beyond its public interface. Nothing of it is stable.

mod documents;
mod records;
mod session;

pub use super::client::link::Link;
pub use documents::{change_json, status_json};
pub use records::{Changed, KeyRange, RecordPage, RecordQuery, VersionedRecord};
pub use session::Session;
