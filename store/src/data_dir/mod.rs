//! The directory that holds everything a node keeps.
//!
//! ```text
//! LOCK           held while a process uses the directory
//! identity       who this node is
//! log/           the Raft log
//! tables.redb    the checkpoint of the disc tables
//! history        the recent changes for subscribers, from a clean stop until the next start
//! *.suspect      beside a database in which a page has failed its verification
//! *.changes      beside the checkpoint, while many changed records are written to it
//! loading-<id>   while the table of this id is read from the checkpoint into memory, or is indexed there
//! sort-<n>.tmp   the runs of a sort; the name is removed as soon as the file is open
//! local/         the tables whose content is this node's own, a file for each cluster
//! exports/       what was exported before a join, and backups without a path of their own
//! forming/       a restore with which this node founds a cluster, until that restore has ended
//! retirement     a retirement that is not decided yet
//! retired-<n>/   log, checkpoint and identity of an earlier incarnation
//! discarded-<t>/ the same, with records that a join has discarded at the Unix time <t>, in milliseconds
//! .new-<p>-<n>   for a moment, what root creates for the directory's owner
//! join-peer      the `--join` of the last start
//! advertise      the `--advertise` of the last start, if it had one
//! ```

mod completeness;
mod directory;
mod discarded;
mod error;
mod given_address;
pub mod identity;
mod identity_watch;
pub(crate) mod incarnation;
mod inspection;
mod join_peer;
mod retirement;
mod staging;

pub use directory::DataDir;
pub(crate) use directory::{IDENTITY, LOCAL, TABLES, holds_data};
pub use error::DataDirError;
pub(crate) use error::REBUILD;
pub use retirement::Retired;
