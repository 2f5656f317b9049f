//! Copying tables between nodes: a source that holds a view, and a receiver that pulls chunks out of it.
//!
//! The receiver pulls, so a broken connection resumes at the last chunk that arrived, and a slow receiver is never
//! overrun. Joins, snapshots for followers far behind, and the loading of ram tables all use this.
//!
//! # Invariants
//!
//! No copy begins that cannot fit on its volume (`room.rs`), and the store gives up a copy that turns out not to fit.
//! `data/ddl/copy_room.rs` checks the likely need before a command changes the schema.

mod digests;
mod message;
mod offered_table;
pub mod outage;
mod receiver;
pub mod room;
mod source;
pub mod stride;
pub mod view_leases;

pub(crate) use digests::Digests;
pub use message::{BulkAnswer, BulkCall};
pub(crate) use offered_table::OfferedTable;
pub(crate) use receiver::blocking;
pub use receiver::{CopyError, OpenedCopy, copies_on_disk, is_removal};
pub use source::BulkSession;
