//! The checkpoint: disc tables in one database file, which follows the log.
//!
//! Durability comes from the log. From time to time, all changes since the last checkpoint are frozen and written
//! in one transaction, together with the log position that they reach. The log may then be purged up to there;
//! recovery opens the file and applies the rest of the log again.
//!
//! # Invariants
//!
//! - A damaged page is not served, decides no write, and gets no new checksum (`backend.rs`, `verifier.rs`,
//!   `integrity.rs`; decision 0013).
//! - A scan lends its rows outside `integrity::guard`, so a panic of the application is never reported as damage
//!   (`disk_cursor.rs`, `leased_reads.rs`).
//! - A tree is swept only if the last commit does not name the tree, and no `Generation` or lease holds the
//!   tree. The sweep works in slices (`sweep.rs`, `generation_holds.rs`).
//! - A lease reads the records of one log index, and keeps each overwritten row once. When the volume fills
//!   up, the lease fails before writes fail (`store/src/lease.rs`, `leased_tree.rs`, `lease_list.rs`,
//!   `undo_writer.rs`; decision 0050).
//! - Changes of records are spread over checkpoints that fit on the volume (`space.rs`). The leader rejects a
//!   request for which no majority of the voters has room (`cluster/engine/src/write/disk_space.rs`).
//! - A failed write to the file ends no read, and no view keeps the files of a closed store open
//!   (`detachable.rs`).

mod backend;
mod background_writes;
mod compaction;
mod database;
mod detachable;
mod disk_cursor;
mod disk_table;
mod entry_fill;
mod failure;
mod first_saves;
mod gathered_writes;
mod generation_holds;
mod generation_writer;
mod header;
mod integrity;
pub(crate) mod layout;
mod lease_list;
mod leased_reads;
mod leased_tree;
mod load;
mod orphans;
mod page;
mod repack;
mod salvage;
mod schedule;
mod space;
mod spill;
mod suspect_marker;
mod sweep;
mod sync_pace;
mod thread;
mod trial;
mod undo_writer;
mod verifier;
mod write_job;

pub(crate) use compaction::open_compacted;
pub(crate) use database::{Generation, TablesFile};
pub(crate) use disk_cursor::DiskCursor;
pub(crate) use disk_table::DiskTable;
pub use failure::OnChange;
pub(crate) use failure::StoreFailure;
pub(crate) use generation_writer::{GenerationWriter, WrittenTree};
pub(crate) use lease_list::LeaseList;
pub(crate) use leased_reads::LeasedCursor;
pub(crate) use leased_tree::LeasedTree;
pub(crate) use load::{LoadedCheckpoint, load, load_memory};
pub(crate) use salvage::salvage;
pub(crate) use schedule::{CheckpointControl, NoCheckpoint};
pub use space::Volume;
pub(crate) use space::{MeasuredVolume, PAGE_BYTES};
pub(crate) use suspect_marker::SuspectMarker;
pub(crate) use thread::CheckpointThread;
#[cfg(feature = "test-hooks")]
pub use verifier::TRUSTS_PAGES;
pub(crate) use write_job::{CheckpointJob, Checkpointed, IndexJob, TableJob, TableWork};
