//! The names of the tables in which sharding keeps its own records. Persistent: never change.
//!
//! Each layer treats these tables in its own way: for example, a full volume still takes their writes, and a restore keeps them.

/// In the home cluster: the shards, their tables and the planned moves.
pub const CATALOG: &str = "shards.catalog";
/// In the home cluster: what the mover last said.
pub const REPORT: &str = "shards.report";
/// In each shard: its slots.
pub const HOLDING: &str = "shards.holding";
/// In each shard: its copy of the catalog.
pub const DIRECTORY: &str = "shards.directory";
/// In each shard: the progress of a copy to the shard.
pub const IMPORT: &str = "shards.import";

/// All five names.
pub const ALL: [&str; 5] = [CATALOG, DIRECTORY, HOLDING, IMPORT, REPORT];

/// Ends the name of a shard's part of a sharded table.
pub const PART_SUFFIX: &str = ".part";
