//! Tables in use: reads, writes, transactions, queries, subscriptions, record types and backups.
#![allow(clippy::unwrap_used, clippy::indexing_slicing, reason = "a test may panic")]

mod backup;
mod callers;
mod cautions;
mod classic_workloads;
mod durability;
mod entry_space;
mod epochs;
mod events;
mod everyday;
mod expiry;
mod founding;
mod held_tables;
mod histories;
mod hot_records;
mod indexes;
mod large_reads;
mod limits;
mod natural;
mod paging;
mod positions;
mod queries;
mod records;
mod remote;
mod reserved_names;
mod schema_changes;
mod shard_outcomes;
mod shards;
mod transactions;
mod transforms;
mod updates;
mod values;
mod walking;
mod writes;
