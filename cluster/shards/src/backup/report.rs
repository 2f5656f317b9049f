//! What a backup, a restore or a refill has copied.

/// What [`Shards::backup`](crate::Shards::backup), [`Shards::restore`](crate::Shards::restore) or
/// [`Shards::refill`](crate::Shards::refill) has copied.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct ShardsBackupReport {
    /// The number of sharded tables.
    pub tables: usize,
    /// The number of records in all of these tables.
    pub records: u64,
    /// Where a restored table differs from the table in the backup.
    pub warnings: Vec<String>,
    /// The slots that a refill has given to its shard. Empty for a backup and a restore.
    pub slots: Vec<u16>,
}
