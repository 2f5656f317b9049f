//! Copying a table from one node to another: chunks on the way, a builder where they arrive.

mod builder;
mod catch_up;
mod chunk;
mod disk_writer;
mod error;
mod row_sorter;

pub(crate) use builder::LoadedRecords;
pub use builder::{LoadedTable, Received, TableBuilder, UncheckedTable};
pub use catch_up::CatchUp;
pub use chunk::CopyChunk;
#[cfg(feature = "test-hooks")]
pub(crate) use chunk::WireChunk;
pub use error::ChunkError;
