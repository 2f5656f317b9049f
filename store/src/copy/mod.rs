//! Copying a table from one node to another: chunks on the way, a builder where they arrive.

mod builder;
mod catch_up;
mod chunk;
pub(crate) mod chunk_writer;
mod disk_writer;
mod error;
mod loaded_table;
mod row_sorter;

pub use builder::{Received, TableBuilder, UncheckedTable};
pub use catch_up::CatchUp;
pub use chunk::CopyChunk;
#[cfg(feature = "test-hooks")]
pub(crate) use chunk::WireChunk;
pub(crate) use disk_writer::write_table;
pub use error::ChunkError;
pub(crate) use loaded_table::LoadedRecords;
pub use loaded_table::LoadedTable;
