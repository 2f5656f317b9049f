//! Feature levels: which kinds of log entries and stored data a cluster may use.
//!
//! A level is also a format version. A log entry carries the lowest level that can read it; the replicated state and
//! the identity file carry the level of their cluster. So a build refuses by name what it does not understand.
//!
//! Only this crate knows the levels below [`OLDEST_SERVED`], because a log's tail and a lagging member still bring their entries.
//!
//! Persistent: add, never change or reuse a level. Levels stay below the tags of Raft's own entries, `0xF0`.

/// The level of a state that no entry has raised.
pub const FIRST: u8 = 1;

/// Tables have layouts, and indexes may be over several fields or nested ones.
pub const LAYOUTS: u8 = 2;

/// Layouts remember declarations, describe tagged enums, and mark fields, such as that at which a record expires.
pub const DECLARATIONS: u8 = 3;

/// The cluster has an epoch, and its versions begin at the time of its founding or recovery. A contraction or a
/// transformation logs the resulting definition, and a table remembers the record versions that it has passed without a
/// migration.
pub const EPOCHS: u8 = 4;

/// The cluster stores the `hold_only` lists of its learners. This came with the same level as [`EPOCHS`].
pub const HOLD_ONLY: u8 = EPOCHS;

/// A table may have the option `stored_indexes`. This came with the same level as [`EPOCHS`].
pub const STORED_INDEXES: u8 = EPOCHS;

/// The state keeps the former starts of each member, and members compare their histories.
pub const FORMER_STARTS: u8 = 5;

/// Members may be disposable.
pub const DISPOSABLE_MEMBERS: u8 = 6;

/// A unique index may have the option `nulls_distinct`.
pub const NULLS_DISTINCT: u8 = 7;

/// The oldest level at which a cluster serves. A leader raises a cluster that was stored at a lower level before any other work.
///
/// Release 0.1.6 has this level, so nothing is added to it: whatever is stored in a new way needs the next level.
pub const OLDEST_SERVED: u8 = DISPOSABLE_MEMBERS;

/// The newest level that this build understands. New clusters start at it.
pub const NEWEST: u8 = NULLS_DISTINCT;

/// A level that no release has, with which tests raise the level of a cluster.
#[cfg(feature = "test-hooks")]
pub const TRIAL: u8 = 200;

/// Whether this build reads data of this level.
pub(crate) fn is_known(level: u8) -> bool {
    #[cfg(feature = "test-hooks")]
    if level == TRIAL {
        return true;
    }
    (FIRST..=NEWEST).contains(&level)
}

/// Something needs a higher feature level than the cluster has.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error(
    "{what} needs feature level {needed}, and the cluster is at level {level}: upgrade all members, then run \
     `store-admin cluster upgrade`"
)]
pub struct LevelTooLow {
    pub(super) what: String,
    pub(super) needed: u8,
    pub(super) level: u8,
}
